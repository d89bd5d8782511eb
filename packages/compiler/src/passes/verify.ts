/**
 * Proves three things before a plan runs: that it touches nothing but its own buffers, that buffers
 * which are live together share no memory, and that threads write apart. The proofs read the finished
 * kernels and their places, and trust no pass before them.
 *
 * Loops have fixed counts and steps, and a lookup runs only for an index within its table. So the
 * elements that each pointer can reach lie between two bounds, which interval arithmetic finds.
 */
import { framePointer, frameSize, type Kernel, reportFields } from '../ir/kernel.ts';
import type { Buffer, Place } from '../ir/layout.ts';
import { mostPointers, type NestOp, type Op } from '../ir/nest.ts';
import type { ScratchPlan } from './memory.ts';

/** The least and the greatest offset from where a pointer began. */
export interface Interval {
  readonly low: number;
  readonly high: number;
}

/** The elements at `offset`, and at all multiples of each move's `step` from there, below its `count`. */
interface Pattern {
  readonly offset: number;
  readonly moves: readonly (readonly [count: number, step: number])[];
}

/** By pointer, what a kernel can reach, and where it writes. */
export type Reach = ReadonlyMap<number, Interval & { readonly stores: readonly Pattern[] }>;

function intervalOf({ offset, moves }: Pattern): Interval {
  let [low, high] = [offset, offset];
  for (const [count, step] of moves)
    if (step < 0) low += (count - 1) * step;
    else high += (count - 1) * step;
  return { low, high };
}

export function findReach(kernel: Kernel): Reach {
  const reach = new Map<number, { low: number; high: number; stores: Pattern[] }>();
  function note(pointer: number, pattern: Pattern, isWritten: boolean): void {
    const { low, high } = intervalOf(pattern);
    const known = reach.get(pointer) ?? reach.set(pointer, { low, high, stores: [] }).get(pointer)!;
    [known.low, known.high] = [Math.min(low, known.low), Math.max(high, known.high)];
    if (isWritten) known.stores.push(pattern);
  }
  function walk(statements: Kernel, movesOf: readonly (Pattern['moves'] | undefined)[]): void {
    const moved = (pointer: number, count: number, step: number): Pattern['moves'] => [
      ...(movesOf[pointer] ?? []),
      [count, step],
    ];
    for (const statement of statements) {
      if (statement.kind === 'repeatable') walk(statement.body, movesOf);
      else if (statement.kind === 'loop') {
        const { count, steps, body } = statement;
        if (!(count >= 1)) throw new Error(`a kernel has a loop of ${count} iterations`);
        walk(
          body,
          steps.map((step, pointer) => moved(pointer, count, step)),
        );
      } else if (statement.kind === 'lookup') {
        const { pointers, height, stride, body } = statement;
        const { index, report, table } = pointers;
        note(index, { offset: 0, moves: moved(index, 1, 0) }, false);
        note(report, { offset: 0, moves: moved(report, reportFields.length, 1) }, true);
        walk(body, Object.assign([...movesOf], { [table]: moved(table, height, stride) }));
      } else
        for (const instruction of statement.instructions) {
          if (!('access' in instruction) || instruction.op === 'prefetch') continue;
          const { pointer, offset, stride, count } = instruction.access;
          const moves = moved(pointer, count, stride);
          note(pointer, { offset, moves }, instruction.op === 'store');
        }
    }
  }
  walk(kernel, []);
  return reach;
}

/** The most elements of a buffer: an instruction holds distances of 2 GiB. */
const largestBuffer = 2 ** 29 - 1;

/** A graph has a tensor that has to be stored, and is larger than its target's offsets can be. */
export class TensorTooLarge extends Error {
  readonly bytes: number;
  constructor(size: number) {
    super(`a tensor has ${size} elements, which is more than a buffer can have`);
    this.bytes = 4 * size;
  }
}

const frame: Place = { buffer: { kind: 'scratch', size: frameSize }, offset: 0 };

/** Throws unless a kernel that is given these places stays within their buffers, and writes to no input. */
export function verifyCall(reach: Reach, places: readonly Place[]): void {
  if (places.length > mostPointers) throw new Error(`a kernel has ${places.length} pointers`);
  for (const [pointer, { low, high, stores }] of reach) {
    const place = pointer === framePointer ? frame : places[pointer];
    if (place === undefined) throw new Error(`a kernel has no place for its pointer ${pointer}`);
    if (place.buffer.size > largestBuffer) throw new TensorTooLarge(place.buffer.size);
    verifyPlace(place, { low, high }, stores.length > 0);
  }
}

/** The same for one pointer, which reaches these offsets from its place. */
export function verifyPlace(
  { buffer, offset }: Place,
  { low, high }: Interval,
  isWritten: boolean,
): void {
  if (!(offset + low >= 0 && offset + high < buffer.size))
    throw new Error(
      `a kernel would reach the elements ${offset + low} to ${offset + high} of a buffer of ${buffer.size}`,
    );
  if (isWritten && (buffer.kind === 'input' || buffer.kind === 'constant'))
    throw new Error(`a kernel would write to a buffer of the kind '${buffer.kind}'`);
}

/** Throws unless each temporary buffer has scratch memory to itself, from its first use to its last. */
export function verifyScratch(ops: readonly Op[], { size, offsets }: ScratchPlan): void {
  const lastUses = new Map<Buffer, number>();
  ops.forEach(({ places }, time) => places.forEach(({ buffer }) => lastUses.set(buffer, time)));
  /** In ascending order, the buffers that have had each range of memory last. */
  const owners: (Interval & { readonly lastUse: number })[] = [];
  ops.forEach(({ places }, time) => {
    for (const { buffer } of places) {
      const lastUse = lastUses.get(buffer);
      if (buffer.kind !== 'scratch' || lastUse === undefined) continue;
      lastUses.delete(buffer);
      const low = offsets.get(buffer) ?? -1;
      const high = low + buffer.size - 1;
      if (low < 0 || high >= size) throw new Error('a buffer would lie outside the scratch memory');
      const first = countLeading(owners, (each) => each.high < low);
      const end = countLeading(owners, (each) => each.low <= high);
      if (
        owners
          .splice(first, end - first, { low, high, lastUse })
          .some((each) => each.lastUse >= time)
      )
        throw new Error(`two live buffers would share the scratch memory at ${low}`);
    }
  });
}

/** By binary search, the number of elements at the beginning of a list that pass a test. */
function countLeading<T>(list: readonly T[], passes: (each: T) => boolean): number {
  let [low, high] = [0, list.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (passes(list[middle]!)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * Throws unless the parts of an op, which threads run at once, write to different elements. Parts
 * that are blocks of rows have separate intervals. Blocks of columns have them modulo the length of a
 * row. So the proof takes all offsets modulo one length after the other. The nest only proposes these.
 */
export function verifyParts(parts: readonly (NestOp & { readonly reach: Reach })[]): void {
  if (parts.length < 2) return;
  const [{ buffer, offset: start }] = parts[0]!.places as [Place];
  let written = parts.map(({ reach, places }) => {
    const writesElsewhere = [...reach].some(
      ([pointer, { stores }]) => pointer > 0 && stores.length > 0,
    );
    if (writesElsewhere || places[0]!.buffer !== buffer)
      throw new Error('a thread would write to more than its part of a result');
    const shift = places[0]!.offset - start;
    return reach
      .get(0)!
      .stores.map(({ offset, moves }): Pattern => ({ offset: offset + shift, moves }));
  });
  const lengths = parts[0]!.nest.loops.map(({ steps }) => steps[0]!).toSorted((a, b) => b - a);
  for (const length of [Infinity, ...lengths]) {
    written = written.map((stores) =>
      stores.map(({ offset, moves }) => ({
        offset: offset % length,
        moves: moves.map(([count, step]) => [count, step % length] as const),
      })),
    );
    const hulls = written
      .map((stores) => stores.map(intervalOf).reduce(hullOf))
      .toSorted((left, right) => left.low - right.low);
    // An interval that wraps around says nothing about the remainders.
    if (!hulls.every(({ low, high }) => low >= 0 && high < length)) break;
    if (hulls.every(({ low }, at) => at === 0 || low > hulls[at - 1]!.high)) return;
  }
  throw new Error('two threads could write to the same element');
}

const hullOf = (left: Interval, right: Interval): Interval => ({
  low: Math.min(left.low, right.low),
  high: Math.max(left.high, right.high),
});
