/**
 * Proves that a plan touches nothing but its own buffers, before it is turned into machine code. The
 * proof reads the finished kernels, and trusts no pass before it.
 *
 * Loops have fixed counts and steps, and a lookup runs only for an index within its table. So the
 * elements that each pointer can reach lie between two bounds, which interval arithmetic finds.
 */
import { framePointer, frameSize, type Kernel, reportFields } from '../ir/kernel.ts';
import type { Place } from '../ir/layout.ts';

/** The least and the greatest offset from where a pointer began. */
interface Interval {
  readonly low: number;
  readonly high: number;
}

/** By pointer, what a kernel can reach. */
export type Reach = ReadonlyMap<number, Interval & { readonly isWritten: boolean }>;

const unmoved: Interval = { low: 0, high: 0 };

const widen = ({ low, high }: Interval, count: number, step: number): Interval => ({
  low: low + Math.min(0, (count - 1) * step),
  high: high + Math.max(0, (count - 1) * step),
});

export function findReach(kernel: Kernel): Reach {
  const reach = new Map<number, Interval & { isWritten: boolean }>();
  function note(
    pointer: number,
    { low, high }: Interval,
    offset: number,
    isWritten: boolean,
  ): void {
    const known = reach.get(pointer);
    reach.set(pointer, {
      low: Math.min(low + offset, known?.low ?? Infinity),
      high: Math.max(high + offset, known?.high ?? -Infinity),
      isWritten: isWritten || known?.isWritten === true,
    });
  }
  function walk(statements: Kernel, moves: readonly (Interval | undefined)[]): void {
    const movesOf = (pointer: number): Interval => moves[pointer] ?? unmoved;
    for (const statement of statements) {
      if (statement.kind === 'repeatable') walk(statement.body, moves);
      else if (statement.kind === 'loop') {
        const { count, steps, body } = statement;
        if (!(count >= 1)) throw new Error(`a kernel has a loop of ${count} iterations`);
        walk(
          body,
          steps.map((step, pointer) => widen(movesOf(pointer), count, step)),
        );
      } else if (statement.kind === 'lookup') {
        const { pointers, height, stride, body } = statement;
        note(pointers.index, movesOf(pointers.index), 0, false);
        note(pointers.report, widen(movesOf(pointers.report), reportFields.length, 1), 0, true);
        const inRow = [...moves];
        inRow[pointers.table] = widen(movesOf(pointers.table), height, stride);
        walk(body, inRow);
      } else
        for (const instruction of statement.instructions) {
          if (!('access' in instruction) || instruction.op === 'prefetch') continue;
          const { pointer, offset, stride, count } = instruction.access;
          note(pointer, widen(movesOf(pointer), count, stride), offset, instruction.op === 'store');
        }
    }
  }
  walk(kernel, []);
  return reach;
}

/** The most elements of a buffer: an instruction holds distances of 2 GiB. */
const largestBuffer = 2 ** 29 - 1;

/** A graph has a tensor of 2 GiB or more that has to be stored. */
export class TensorTooLarge extends Error {
  readonly bytes: number;
  constructor(size: number) {
    super(`a tensor has ${size} elements, and a buffer at most ${largestBuffer}`);
    this.bytes = 4 * size;
  }
}

const frame: Place = { buffer: { kind: 'scratch', size: frameSize }, offset: 0 };

/** Throws unless a kernel that is given these places stays within their buffers, and writes to no input. */
export function verifyCall(reach: Reach, places: readonly Place[]): void {
  for (const [pointer, { low, high, isWritten }] of reach) {
    const place = pointer === framePointer ? frame : places[pointer];
    if (place === undefined) throw new Error(`a kernel has no place for its pointer ${pointer}`);
    const { buffer, offset } = place;
    if (buffer.size > largestBuffer) throw new TensorTooLarge(buffer.size);
    if (!(offset + low >= 0 && offset + high < buffer.size))
      throw new Error(
        `a kernel would reach the elements ${offset + low} to ${offset + high} of a buffer of ${buffer.size}`,
      );
    if (isWritten && (buffer.kind === 'input' || buffer.kind === 'constant'))
      throw new Error(`a kernel would write to a buffer of the kind '${buffer.kind}'`);
  }
}
