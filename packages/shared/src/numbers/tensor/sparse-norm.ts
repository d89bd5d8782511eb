import { lanes } from '../kernels/module.ts';
import { normBlockLength, sumOfLanes } from '../kernels/sums.ts';
import type { Ranges } from './sparse-flat.ts';

/**
 * The `squaredNorm` of an array that is zero outside some ranges. Each
 * square goes to the lane and the block that it has there, and adding a zero would change no bit.
 */
export function squaredNormOfRanges(flat: Float32Array, ranges: Ranges): number {
  const laneSums = new Float64Array(lanes);
  let sum = 0;
  let blockEnd = 0;
  for (let at = 0; at < ranges.length; at += 2)
    for (let start = ranges[at]!; start < ranges[at + 1]!; start = blockEnd) {
      if (start >= blockEnd) {
        sum += sumOfLanes(laneSums);
        laneSums.fill(0);
        blockEnd = start - (start % normBlockLength) + normBlockLength;
      }
      addSquares(laneSums, flat, start, Math.min(blockEnd, ranges[at + 1]!));
    }
  return sum + sumOfLanes(laneSums);
}

/** A row of an embedding is too short to be worth the call of a kernel. */
function addSquares(laneSums: Float64Array, flat: Float32Array, start: number, end: number): void {
  const mask = lanes - 1;
  for (let index = start; index < end; index += 1)
    laneSums[index & mask]! += flat[index]! * flat[index]!;
}
