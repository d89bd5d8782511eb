/** Shapes of tensors, whose elements are in row-major order. */

export type Shape = readonly number[];

export const sizeOf = (shape: Shape): number => shape.reduce((size, each) => size * each, 1);

export const sumOf = (numbers: readonly number[]): number =>
  numbers.reduce((sum, each) => sum + each, 0);

export const range = (count: number): number[] =>
  Array<number>(count)
    .fill(0)
    .map((_, index) => index);

export const isSameShape = (left: Shape, right: Shape): boolean =>
  left.length === right.length && left.every((size, axis) => size === right[axis]);

/** For each axis of a contiguous tensor, the distance between neighbours, in elements. */
export function stridesOf(shape: Shape): number[] {
  const strides = shape.map(() => 1);
  for (let axis = shape.length - 1; axis > 0; axis -= 1)
    strides[axis - 1] = strides[axis]! * shape[axis]!;
  return strides;
}
