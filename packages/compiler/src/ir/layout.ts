/** Where the elements of a tensor lie in memory. Sizes, offsets and strides count elements. */
import type { NodeOf } from '../graph/node.ts';
import { type Shape, sizeOf, stridesOf, sumOf } from '../graph/shape.ts';

/**
 * A piece of memory, which gets its address last. `report` is where a bad index is noted. `axis` is
 * no memory: an offset in it is an index along an axis that is padded (`Bound`).
 */
export type Buffer = { readonly size: number } & (
  | { readonly kind: 'scratch' | 'report' | 'axis' }
  | { readonly kind: 'input' | 'output'; readonly index: number }
  | { readonly kind: 'constant'; readonly words: Int32Array }
);

export interface Place {
  readonly buffer: Buffer;
  readonly offset: number;
}

export interface Layout extends Place {
  /** One for each axis. */
  readonly strides: readonly number[];
}

export const contiguous = (buffer: Buffer, shape: Shape): Layout => ({
  buffer,
  offset: 0,
  strides: stridesOf(shape),
});

/** A new contiguous tensor, which lasts for a part of one run. */
export const temporary = (shape: Shape): Layout =>
  contiguous({ kind: 'scratch', size: sizeOf(shape) }, shape);

export function isContiguous({ strides }: Layout, shape: Shape): boolean {
  return stridesOf(shape).every((stride, axis) => shape[axis] === 1 || stride === strides[axis]);
}

/**
 * Returns the strides with which the shape `to` reads the elements that `layout` has under the shape
 * `from`, in the same row-major order, as PyTorch's `view` does. Returns undefined if that needs a copy.
 *
 * An axis can always be split: its last part keeps the stride, and each earlier part has the stride of
 * the next times the size of the next. Neighbouring axes can be merged only if they are evenly spaced
 * in just that way: outer stride = inner stride * inner size. Axes of size 1 are ignored in `from`, and
 * get the stride 0 in `to`.
 *
 * Invariant: no element moves, so the buffer and the offset stay. If `layout` has more strides than
 * `from` has axes, the further ones are appended unchanged.
 *
 * Example: `from` is [4, 6] with the strides [10, 1], the first 6 columns of a matrix of 10.
 *
 *     to [4, 2, 3]      strides [10, 3, 1]
 *     to [2, 2, 1, 6]   strides [20, 10, 0, 1]
 *     to [24], [8, 3]   undefined: both merge rows, and 10 is not 1 * 6
 */
export function reshapeLayout(layout: Layout, from: Shape, to: Shape): Layout | undefined {
  const strides = to.map(() => 0);
  let next = from.length - 1;
  // From the last axis on, old axes are merged into a run of `left` elements that lie `stride`
  // apart, until the next new axis can be split off it.
  let left = 1;
  let stride = 0;
  for (let axis = to.length - 1; axis >= 0; axis -= 1) {
    const size = to[axis]!;
    if (size === 1) continue;
    for (; left % size !== 0; next -= 1) {
      if (from[next] === 1) continue;
      if (left === 1) stride = layout.strides[next]!;
      else if (layout.strides[next] !== stride * left) return undefined;
      left *= from[next]!;
    }
    strides[axis] = stride;
    left /= size;
    stride *= size;
  }
  return { ...layout, strides: [...strides, ...layout.strides.slice(from.length)] };
}

/** The layout of a view, from that of its source. Strides beyond the source's are kept. */
export function viewLayout(layout: Layout, { axes, start }: NodeOf<'view'>): Layout {
  const { buffer, offset, strides } = layout;
  return {
    buffer,
    offset: offset + sumOf(start.map((index, axis) => index * strides[axis]!)),
    strides: [
      ...axes.map(({ source, step, size }) => (step && size > 1 ? step * strides[source]! : 0)),
      ...strides.slice(start.length),
    ],
  };
}
