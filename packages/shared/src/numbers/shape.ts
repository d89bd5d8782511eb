/**
 * The number of elements in a tensor of this shape.
 *
 * @example
 * import { elementCount } from 'lockstep';
 *
 * const pixels = elementCount([28, 28, 1]); // 784
 */
export function elementCount(shape: readonly number[]): number {
  return shape.reduce((product, dimension) => product * dimension, 1);
}
