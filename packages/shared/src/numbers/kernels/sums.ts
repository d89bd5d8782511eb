/** Sums over flats, wherever they lie (`workspace.ts`). */
import { atOnce, inParts, type Chunked } from '../chunked.ts';
import type { Rounded } from '../wire-format.ts';
import { squaresInMachineCode } from './machine-code.ts';
import { lanes, wholeLanes } from './module.ts';
import { roundInPlace } from './rounding.ts';
import { runSweep } from './run-sweep.ts';
import { add, defineSweep, maximumArrays, subtract, type Sweep } from './sweep.ts';
import { blockLength, reaches, scratch, workspaceOf } from './workspace.ts';

/**
 * Adds arrays of one length from element `start` to `end`, without the checks of `sumInto`:
 * target[i] = f(...f(f(sources[0][i]) + sources[1][i])...). f rounds to float32, and then as
 * `rounded` says. `start` is where a block of that format begins.
 */
export function sumPart(
  target: Float32Array,
  sources: readonly Float32Array[],
  rounded: Rounded,
  start: number,
  end: number,
): void {
  const middle = Math.max(start, Math.min(end, rounded.count));
  if (start < middle) sumRounded(target, sources, rounded, start, middle);
  for (let left = sources; ; left = [target, ...left.slice(mostAddends)]) {
    const addends = left.slice(0, mostAddends);
    runSweep(sumSweep(addends.length), [target, ...addends], noConstants, middle, end);
    if (left.length <= mostAddends) return;
  }
}

const mostAddends = maximumArrays - 1;
const noConstants = new Float32Array(0);

/** Its arrays: the sum, and the addends. */
export const sumSweep = (addends: number): Sweep =>
  defineSweep(`sum of ${addends}`, { arrays: 1 + addends }, ([, ...sources]) => [
    sources.reduce((sum, each) => add(sum, each)),
  ]);

/** Adds block by block, so that a sum stays in the cache while it is rounded. */
function sumRounded(
  target: Float32Array,
  [first, ...others]: readonly Float32Array[],
  { format }: Rounded,
  start: number,
  end: number,
): void {
  const { kernels, target: block } = scratch();
  for (let from = start; from < end; from += blockLength) {
    const count = Math.min(blockLength, end - from);
    const sum = block.subarray(0, count);
    let addend = first!.subarray(from, from + count);
    for (const flat of others) {
      const flats = [sum, addend, flat.subarray(from, from + count)];
      runSweep(sumSweep(2), flats, noConstants, 0, count);
      roundInPlace(kernels, sum, { format, count });
      addend = sum;
    }
    target.set(addend, from);
  }
}

/** Elements of a block of `squaredNorm`. */
export const normBlockLength = 8192;

/**
 * The sum of the squares of an array's elements, in float64. Each square is exact. Within a block,
 * element i is added to the sum of lane i mod 8, in index order; then
 * ((0 + 1) + (2 + 3)) + ((4 + 5) + (6 + 7)). The blocks' sums are added in their order. A GPU computes
 * all blocks at once, where eight long sums would take seconds, and so has the same bits.
 *
 * Finite exactly if every element is: an infinity or NaN stays in its lane, and no array has enough
 * elements to overflow (2^128 squared).
 */
export function squaredNorm(flat: Float32Array): number {
  return atOnce(squaredNormInParts(flat));
}

export function* squaredNormInParts(flat: Float32Array): Chunked<number> {
  let sum = 0;
  yield* inParts(flat.length, (start, end) => (sum = addBlocks(sum, flat.subarray(start, end))));
  return sum;
}

/** The `squaredNorm` of the difference of two arrays, which is rounded to float32. */
export function squaredDifference(left: Float32Array, right: Float32Array): number {
  const sweep = defineSweep('difference', { arrays: 3 }, ([, a, b]) => [subtract(a!, b!)]);
  let sum = 0;
  for (let start = 0; start < left.length; start += normBlockLength) {
    const operands = [left, right].map((flat) => flat.subarray(start, start + normBlockLength));
    const difference = scratch().target.subarray(0, operands[0]!.length);
    runSweep(sweep, [difference, ...operands], noConstants, 0, difference.length);
    sum = addBlocks(sum, difference);
  }
  return sum;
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

const laneSums = new Float64Array(lanes);

/** Adds the sum of the squares of each block of an array to `sum`. */
function addBlocks(sum: number, flat: Float32Array): number {
  const addByMachineCode = squaresInMachineCode(flat, laneSums);
  for (let start = 0; start < flat.length; start += normBlockLength) {
    const end = Math.min(flat.length, start + normBlockLength);
    for (let lane = 0; lane < lanes; lane += 1) laneSums[lane] = 0;
    const done = addByMachineCode?.(start, end) ?? start;
    if (done < end) addSquares(flat.subarray(done, end));
    sum += sumOfLanes(laneSums);
  }
  return sum;
}

/** Adds the squares of at most one block to `laneSums`, in WebAssembly, beginning with lane 0. */
function addSquares(flat: Float32Array): void {
  const workspace = workspaceOf(flat);
  const { kernels, sums, source } = workspace;
  const count = wholeLanes(flat.length);
  const isZeroCopy = reaches(workspace, flat) && count === flat.length;
  if (!isZeroCopy) source.set(flat);
  // Adding 0 to a sum of squares changes no bit.
  if (!isZeroCopy) source.fill(0, flat.length, count);
  sums.set(laneSums);
  kernels.addSquares(sums.byteOffset, (isZeroCopy ? flat : source).byteOffset, count);
  laneSums.set(sums);
}
