/** The geometry of a pooling's windows, from the attributes of its kernel. */

/** A size for each axis of an image or a volume, or one for all. */
export type Sizes = number | readonly number[];
export const along = (sizes: Sizes, axis: number): number =>
  typeof sizes === 'number' ? sizes : sizes[axis]!;

export interface Pooling {
  readonly filterSize: Sizes;
  readonly strides: Sizes;
  readonly pad: 'same' | 'valid' | number | number[][];
}

/** The padding before the first element of an axis that has `side` elements and `count` windows. */
export function paddingBefore(
  { filterSize, strides, pad }: Pooling,
  axis: number,
  side: number,
  count: number,
): number {
  if (Array.isArray(pad)) return pad[axis + 1]![0]!;
  if (pad !== 'same') return pad === 'valid' ? 0 : pad;
  const covered = (count - 1) * along(strides, axis) + along(filterSize, axis);
  return Math.floor(Math.max(0, covered - side) / 2);
}
