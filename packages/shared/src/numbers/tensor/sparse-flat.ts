/**
 * A gradient that is +0 outside some ranges, as that of an embedding is outside the rows that were
 * looked up. It holds only those ranges, and every function gives the bits of the dense array.
 */
import { emptyFlat, free } from './free.ts';
import { sumInto } from './sum.ts';

/** The start and the end of each range, in a row. The numbers never decrease. */
export type Ranges = Uint32Array;

export interface SparseFlat {
  /** The length of the dense array. */
  readonly length: number;
  readonly ranges: Ranges;
  /** The elements of the ranges, one after the other. */
  readonly values: Float32Array;
  /**
   * The memory of both, which carriers send like any flat: the number of ranges and `ranges` as
   * uint32, and then `values`.
   */
  readonly packed: Float32Array;
}

export type Gradient = Float32Array | SparseFlat;

export const isSparse = (gradient: Gradient): gradient is SparseFlat => 'ranges' in gradient;

/** The array that holds a gradient. It is shorter than the gradient exactly if that is sparse. */
export const packGradient = (gradient: Gradient): Float32Array =>
  isSparse(gradient) ? gradient.packed : gradient;

/**
 * Views a packed gradient of `length` elements. The array may come from a peer: returns undefined
 * if it is not such a gradient.
 */
export function unpackGradient(packed: Float32Array, length: number): Gradient | undefined {
  if (packed.length === length) return packed;
  const words = wordsOf(packed);
  if (words.length === 0 || 1 + 2 * words[0]! > words.length) return undefined;
  const sparse = viewOf(packed, length);
  const { ranges, values } = sparse;
  for (let at = 0; at < ranges.length; at += 1)
    if (ranges[at]! > (ranges[at + 1] ?? length)) return undefined;
  return countElements(ranges) === values.length ? sparse : undefined;
}

/** With more elements in the ranges, handling each range costs more than skipping the zeros saves. */
const largestSparseShare = 1 / 4;

/** Whether a gradient with these ranges is cheaper to handle as a sparse one. */
export const isWorthPacking = (ranges: Ranges, length: number): boolean =>
  packedLengthOf(ranges) <= largestSparseShare * length;

/** Allocates a sparse gradient whose values are undefined. */
export function emptySparse(ranges: Ranges, length: number): SparseFlat {
  const packed = emptyFlat(packedLengthOf(ranges));
  wordsOf(packed)[0] = ranges.length / 2;
  wordsOf(packed).set(ranges, 1);
  return viewOf(packed, length);
}

/** Adds two sparse gradients with the bits of `sumInto`, and frees them. */
export function addSparse(left: SparseFlat, right: SparseFlat): SparseFlat {
  const sum = emptySparse(unite(left.ranges, right.ranges), left.length);
  const addend = emptyFlat(sum.values.length);
  // The zeros have to be added too, since -0 + 0 is +0.
  widen(sum.values, sum.ranges, left);
  widen(addend, sum.ranges, right);
  sumInto(sum.values, [sum.values, addend]);
  [addend, left.packed, right.packed].forEach(free);
  return sum;
}

/** Writes all elements of a sparse gradient, the zeros too. Returns `target`. */
export function writeDense(
  target: Float32Array,
  sparse: Pick<SparseFlat, 'ranges' | 'values'>,
): Float32Array {
  widen(target, Uint32Array.of(0, target.length), sparse);
  return target;
}

/** Writes the ranges of a sparse gradient into a dense array, and leaves the rest as it is. */
export function writeRanges(target: Float32Array, { ranges, values }: SparseFlat): void {
  for (let at = 0, end = 0; at < ranges.length; at += 2)
    target.set(values.subarray(end, (end += ranges[at + 1]! - ranges[at]!)), ranges[at]);
}

/** The parts of some ranges that lie from `start` to `end`, counted from `start`. */
export const rangesWithin = (ranges: Ranges, start: number, end: number): Ranges =>
  ranges.map((bound) => Math.min(Math.max(bound, start), end) - start);

/** Writes the values that a sparse gradient has in `wider` ranges, which must contain its own. */
function widen(
  target: Float32Array,
  wider: Ranges,
  { ranges, values }: Pick<SparseFlat, 'ranges' | 'values'>,
): void {
  // Filling bytes is faster than filling floats.
  new Uint8Array(target.buffer, target.byteOffset, target.byteLength).fill(0);
  let outer = 0;
  /** The number of elements before the range `outer` that `target` leaves out. */
  let skipped = wider[0]!;
  for (let at = 0, end = 0; at < ranges.length; at += 2) {
    for (; wider[outer + 1]! < ranges[at + 1]!; outer += 2)
      skipped += wider[outer + 2]! - wider[outer + 1]!;
    target.set(values.subarray(end, (end += ranges[at + 1]! - ranges[at]!)), ranges[at]! - skipped);
  }
}

/** Returns the union of two lists of ranges, in which no two ranges touch. */
function unite(left: Ranges, right: Ranges): Ranges {
  const union = new Uint32Array(left.length + right.length);
  let count = 0;
  for (let inLeft = 0, inRight = 0; inLeft < left.length || inRight < right.length;) {
    const isLeft =
      inRight === right.length || (inLeft < left.length && left[inLeft]! <= right[inRight]!);
    const start = isLeft ? left[inLeft++]! : right[inRight++]!;
    const end = isLeft ? left[inLeft++]! : right[inRight++]!;
    if (count === 0 || start > union[count - 1]!) {
      union[count] = start;
      count += 2;
    }
    union[count - 1] = Math.max(union[count - 1]!, end);
  }
  return union.subarray(0, count);
}

function countElements(ranges: Ranges): number {
  let count = 0;
  for (let at = 0; at < ranges.length; at += 2) count += ranges[at + 1]! - ranges[at]!;
  return count;
}

const packedLengthOf = (ranges: Ranges): number => 1 + ranges.length + countElements(ranges);

const wordsOf = ({ buffer, byteOffset, length }: Float32Array): Uint32Array =>
  new Uint32Array(buffer, byteOffset, length);

function viewOf(packed: Float32Array, length: number): SparseFlat {
  const words = wordsOf(packed);
  const end = 1 + 2 * words[0]!;
  return { length, ranges: words.subarray(1, end), values: packed.subarray(end), packed };
}
