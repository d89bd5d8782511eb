/** Sums over flats, wherever they lie (`workspace.ts`). */
import { atOnce, inParts, type Chunked } from '../chunked.ts';
import type { Rounded } from '../wire-format.ts';
import { lanes, wholeLanes } from './module.ts';
import { roundInPlace, wholeBlocks } from './rounding.ts';
import { blockLength, reaches, scratch, workspaceOf } from './workspace.ts';

/**
 * Adds arrays of one length from element `start` to `end`, without the checks of `sumInto`:
 * target[i] = f(...f(f(sources[0][i]) + sources[1][i])...). f rounds to float32, and then as
 * `rounded` says. `start` is where a block of that format begins.
 */
export function sumPart(
  input: Float32Array,
  sources: readonly Float32Array[],
  rounded: Rounded,
  start: number,
  end: number,
): void {
  const workspace = workspaceOf(input);
  const target = workspace.view(input);
  const { kernels, source } = workspace;
  const [first, ...others] = sources
    .map((flat) => (flat === input ? target : workspace.view(flat)))
    .map((flat) => ({ flat, isReached: reaches(workspace, flat) }));
  // Block by block, so that the target's block stays in the cache for all sources.
  for (let from = start, to = start; from < end; from = to) {
    const isRounded = from < rounded.count;
    to = Math.min(end, from + blockLength, isRounded ? rounded.count : end);
    // The last block may not fill its lanes. What the kernels compute beyond the end of a copy is
    // never read.
    const isInPlace = reaches(workspace, target) && wholeBlocks(to - from) === to - from;
    const sum = isInPlace ? target.subarray(from, to) : workspace.target.subarray(0, to - from);
    if (!isInPlace || first!.flat !== target) sum.set(first!.flat.subarray(from, to));
    for (const { flat, isReached } of others) {
      if (!isReached || !isInPlace) source.set(flat.subarray(from, to));
      const addend = isReached && isInPlace ? flat.byteOffset + from * 4 : source.byteOffset;
      kernels.add(sum.byteOffset, addend, wholeLanes(to - from));
      if (isRounded) roundInPlace(kernels, sum, { format: rounded.format, count: to - from });
    }
    if (!isInPlace) target.set(sum, from);
  }
}

/**
 * The sum of the squares of an array's elements, in float64. Each square is exact; element i is
 * added to the sum of lane i mod 8, in index order; then ((0 + 1) + (2 + 3)) + ((4 + 5) + (6 + 7)).
 * A function of the elements alone: blocks, addresses and machines do not matter.
 *
 * Finite exactly if every element is: an infinity or NaN stays in its lane, and no array has enough
 * elements to overflow (2^128 squared).
 */
export function squaredNorm(flat: Float32Array): number {
  return atOnce(squaredNormInParts(flat));
}

export function* squaredNormInParts(flat: Float32Array): Chunked<number> {
  const seen = scratch().view(flat);
  const laneSums = new Float64Array(lanes);
  yield* inParts(flat.length, (start, end) => addSquares(seen.subarray(start, end), laneSums));
  return sumOfLanes(laneSums);
}

/** Elements of a block of `squaredNormInBlocks`. */
export const normBlockLength = 8192;

/**
 * The sum of `squaredNorm` over an array's blocks, in their order. A GPU computes all blocks at
 * once, where eight long sums would take seconds.
 */
export function* squaredNormInBlocks(flat: Float32Array): Chunked<number> {
  const seen = scratch().view(flat);
  const laneSums = new Float64Array(lanes);
  let sum = 0;
  yield* inParts(flat.length, (from, to) => {
    for (let start = from; start < to; start += normBlockLength) {
      addSquares(seen.subarray(start, start + normBlockLength), laneSums.fill(0));
      sum += sumOfLanes(laneSums);
    }
  });
  return sum;
}

/** The `squaredNorm` of the difference of two arrays, which is rounded to float32. */
export function squaredDifference(left: Float32Array, right: Float32Array): number {
  const { kernels, sums, target, source } = scratch();
  sums.fill(0);
  for (let start = 0; start < left.length; start += blockLength) {
    const length = Math.min(blockLength, left.length - start);
    const count = wholeLanes(length);
    target.set(left.subarray(start, start + length));
    source.set(right.subarray(start, start + length));
    // A step of gradient descent at the rate 1 subtracts.
    kernels.descend(target.byteOffset, source.byteOffset, count, 1, -1);
    target.fill(0, length, count);
    kernels.addSquares(sums.byteOffset, target.byteOffset, count);
  }
  return sumOfLanes(sums);
}

/** Adds the eight sums of `squaredNorm`, which begin at index `at`. */
export function sumOfLanes(sums: Float64Array, at = 0): number {
  return (
    sums[at]! +
    sums[at + 1]! +
    (sums[at + 2]! + sums[at + 3]!) +
    (sums[at + 4]! + sums[at + 5]! + (sums[at + 6]! + sums[at + 7]!))
  );
}

/**
 * Adds the squares of an array's elements to the eight sums of `squaredNorm`. The first element
 * belongs to lane 0.
 */
function addSquares(flat: Float32Array, laneSums: Float64Array): void {
  const workspace = workspaceOf(flat);
  const { kernels, sums, source } = workspace;
  sums.set(laneSums);
  for (let start = 0; start < flat.length; start += blockLength) {
    const end = Math.min(flat.length, start + blockLength);
    const count = wholeLanes(end - start);
    const isInPlace = reaches(workspace, flat) && count === end - start;
    if (!isInPlace) source.set(flat.subarray(start, end));
    // Adding 0 to a sum of squares changes no bit.
    if (!isInPlace) source.fill(0, end - start, count);
    kernels.addSquares(
      sums.byteOffset,
      isInPlace ? flat.byteOffset + start * 4 : source.byteOffset,
      count,
    );
  }
  laneSums.set(sums);
}
