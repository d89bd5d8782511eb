/**
 * Batches that a thread reads while the rounds before them are computed: a step waits only if
 * reading is slower than training.
 */
import { type DataInput, sampleBlocks, sampleBytes } from '@lockstep/shared';
import { advance, type Cursor } from '../core/cursor.ts';
import type { Plan } from '../core/plan.ts';
import type { PoissonBatch, PoissonSampler } from '../privacy/mechanism.ts';
import type { Batch, Batches, Rows } from './batches.ts';

/** How many training batches are kept in memory: that of the current round, and the next two. */
export const slotCount = 3;

interface Slot {
  /** Which batch this memory holds, and with which fields. */
  key: string | undefined;
  reading: Promise<void> | undefined;
  poisson?: PoissonBatch | undefined;
}

export function createReadAhead(
  inputs: readonly (readonly DataInput[])[],
  plan: Pick<Plan, 'run' | 'phases'>,
  memories: readonly Uint8Array[],
  /** Reads the batch at a position of the training data into the memory with index `slot`. */
  read: (phase: number, position: number, slot: number, poisson?: PoissonBatch) => Promise<void>,
  sampler?: PoissonSampler,
): Batches {
  const { batchSize } = plan.run;
  const slots: Slot[] = memories.map(() => ({ key: undefined, reading: undefined }));
  const layouts = inputs.map((ofPhase) => ofPhase.map(({ name }) => name).join());
  // Phases that share a batch share its memory only if they read the same fields.
  const keyOf = ({ phase, samplePosition }: Cursor): string =>
    `${samplePosition} ${layouts[phase]}`;
  const slotAt = (cursor: Cursor): number => slots.findIndex(({ key }) => key === keyOf(cursor));

  const readFrom = (cursor: Cursor): void => {
    const wanted = nextBatches(plan, cursor, slots.length, keyOf);
    for (const [key, round] of wanted) {
      const { phase, samplePosition: position } = round;
      if (slotAt(round) >= 0) continue;
      const index = slots.findIndex(
        (slot) => !wanted.has(slot.key ?? '') && slot.reading === undefined,
      );
      // Every slot is in use. That happens after a loan, whose rounds were prefetched beyond the
      // run's position.
      if (index < 0) return;
      const slot = slots[index]!;
      slot.key = key;
      slot.poisson = sampler?.(position);
      slot.reading = read(phase, position, index, slot.poisson).then(
        () => void (slot.reading = undefined),
      );
      // An error is thrown later, to the caller that awaits this batch.
      slot.reading.catch(() => {});
    }
  };

  const until: Batches['until'] = (cursor) => {
    readFrom(cursor);
    if (!plan.phases[cursor.phase]!.readsData) return undefined;
    const slot = slots[slotAt(cursor)];
    if (slot !== undefined) return slot.reading;
    return Promise.all(slots.flatMap(({ reading }) => reading ?? [])).then(() => until(cursor));
  };

  return {
    bytes: memories[0]!.length,
    until,
    at(cursor) {
      if (!plan.phases[cursor.phase]!.readsData) return undefined;
      const index = slotAt(cursor);
      if (index < 0 || slots[index]!.reading !== undefined)
        throw new Error(`The batch at ${cursor.samplePosition} has not been read`);
      const { poisson } = slots[index]!;
      return {
        ...batchIn(memories[index]!, inputs[cursor.phase]!, poisson?.ids.length ?? batchSize),
        poisson,
      };
    },
  };
}

/**
 * The next `count` batches from the cursor on, each with a round that reads it. Fewer if the next
 * `count` steps do not read as many.
 */
function nextBatches(
  plan: Pick<Plan, 'run' | 'phases'>,
  cursor: Cursor,
  count: number,
  keyOf: (round: Cursor) => string,
): Map<string, Cursor> {
  const found = new Map<string, Cursor>();
  for (
    let at = cursor;
    found.size < count && at.step <= cursor.step + count;
    at = advance(plan, at)
  )
    if (plan.phases[at.phase]!.readsData) found.set(keyOf(at), at);
  return found;
}

/** Access to the samples of a batch in memory, which is laid out as by `sampleBlocks`. */
export function batchIn(batch: Uint8Array, inputs: readonly DataInput[], batchSize: number): Batch {
  const sources = sampleBlocks(inputs, batchSize);
  return {
    gather(ranges, memory) {
      const rows = ranges.reduce((sum, { start, end }) => sum + end - start, 0);
      const blocks = sampleBlocks(inputs, rows);
      const offset = contiguousOffset(inputs, ranges);
      if (offset !== undefined) return batch.subarray(offset, offset + sampleBytes(blocks));
      blocks.forEach(({ input: { rowBytes }, start }, index) => {
        const from = sources[index]!.start;
        let to = start;
        for (const range of ranges) {
          memory.set(
            batch.subarray(from + range.start * rowBytes, from + range.end * rowBytes),
            to,
          );
          to += (range.end - range.start) * rowBytes;
        }
      });
      return memory.subarray(0, sampleBytes(blocks));
    },
  };
}

/**
 * Where these rows begin in a batch, if they can be sent without a copy: they lie together, and are
 * aligned as float32.
 */
function contiguousOffset(
  [input, ...others]: readonly DataInput[],
  ranges: readonly Rows[],
): number | undefined {
  const areAdjacent = ranges.slice(1).every(({ start }, index) => start === ranges[index]!.end);
  if (input === undefined || others.length > 0 || !areAdjacent) return undefined;
  const offset = (ranges[0]?.start ?? 0) * input.rowBytes;
  return offset % 4 === 0 ? offset : undefined;
}
