/** Gives each temporary buffer its place in one scratch memory. One that is read no more makes room. */
import type { Buffer, Place } from '../ir/layout.ts';
import type { Op } from '../ir/nest.ts';
import type { Address, Plan } from '../ir/plan.ts';
import { lineBytes } from './dispatch.ts';

export interface ScratchPlan {
  /** In elements. */
  readonly size: number;
  readonly offsets: ReadonlyMap<Buffer, number>;
}

interface Gap {
  start: number;
  end: number;
}

/**
 * Buffers begin at cache lines. Large ones get an odd number of lines to spare: if a load and an
 * earlier store are whole pages apart, the processor waits ("4K aliasing").
 */
const roomFor = ({ size }: Buffer): number => 16 * (Math.ceil(size / 16) + (size >= 1024 ? 5 : 0));

export function planScratch(ops: readonly Op[]): ScratchPlan {
  const buffersOf = ({ places }: Op): Set<Buffer> =>
    new Set(places.map(({ buffer }) => buffer).filter(({ kind }) => kind === 'scratch'));
  const lastOps = new Map<Buffer, Op>();
  for (const op of ops) for (const buffer of buffersOf(op)) lastOps.set(buffer, op);
  const offsets = new Map<Buffer, number>();
  /** The free memory, in ascending order. */
  const gaps: Gap[] = [{ start: 0, end: Infinity }];
  let size = 0;

  /** Takes the smallest gap that is large enough. */
  function take(room: number): number {
    const lengthOf = ({ start, end }: Gap): number => end - start;
    const gap = gaps.reduceRight((best, each) =>
      lengthOf(each) >= room && lengthOf(each) <= lengthOf(best) ? each : best,
    );
    const { start } = gap;
    gap.start += room;
    size = Math.max(size, gap.start);
    if (gap.start === gap.end) gaps.splice(gaps.indexOf(gap), 1);
    return start;
  }

  function release(gap: Gap): void {
    const next = gaps.findIndex(({ start }) => start >= gap.end);
    if (gaps[next]!.start === gap.end) gaps[next]!.start = gap.start;
    else gaps.splice(next, 0, gap);
    if (gaps[next - 1]?.end === gap.start) gaps[next - 1]!.end = gaps.splice(next, 1)[0]!.end;
  }

  for (const op of ops) {
    const buffers = buffersOf(op);
    for (const buffer of buffers)
      if (!offsets.has(buffer)) offsets.set(buffer, take(roomFor(buffer)));
    for (const buffer of buffers) {
      const start = offsets.get(buffer)!;
      if (lastOps.get(buffer) === op) release({ start, end: start + roomFor(buffer) });
    }
  }
  return { size, offsets };
}

/** Gives the places in buffers their addresses, and notes the inputs and constants that are used. */
export function createAddresses(scratch: ScratchPlan) {
  const constants = new Map<Buffer, Plan['constants'][number]>();
  const inputSizes = new Map<number, number>();
  let constantBytes = 0;

  function startOf(buffer: Buffer): Address {
    if (buffer.kind === 'input') inputSizes.set(buffer.index, buffer.size);
    if ('index' in buffer) return { region: `${buffer.kind} ${buffer.index}`, bytes: 0 };
    if (buffer.kind === 'scratch')
      return { region: 'scratch', bytes: 4 * scratch.offsets.get(buffer)! };
    if (buffer.kind !== 'constant')
      return { region: buffer.kind === 'axis' ? 'number' : 'report', bytes: 0 };
    if (!constants.has(buffer)) {
      constants.set(buffer, { words: buffer.words, bytes: constantBytes });
      constantBytes += Math.ceil((4 * buffer.size) / lineBytes) * lineBytes;
    }
    return { region: 'constants', bytes: constants.get(buffer)!.bytes };
  }
  return {
    addressOf({ buffer, offset }: Place): Address {
      const { region, bytes } = startOf(buffer);
      return { region, bytes: bytes + 4 * offset };
    },
    describe: () => ({ constants: [...constants.values()], constantBytes, inputSizes }),
  };
}
