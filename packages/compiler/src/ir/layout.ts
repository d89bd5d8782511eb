/** Where the elements of a tensor lie in memory. Sizes, offsets and strides count elements. */
import type { NodeOf } from '../graph/node.ts';
import { type Shape, sizeOf, stridesOf, sumOf } from '../graph/shape.ts';

/** A piece of memory, which gets its address last. `report` is where a bad index is noted. */
export type Buffer = { readonly size: number } & (
  | { readonly kind: 'scratch' | 'report' }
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
 * The same elements under another shape, if strides can express that. Strides beyond those of `from`
 * are kept.
 */
export function reshapeLayout(layout: Layout, from: Shape, to: Shape): Layout | undefined {
  const strides = to.map(() => 0);
  let next = from.length - 1;
  /** The run of evenly spaced elements that is being dealt to the new axes. */
  let [left, stride] = [1, 0];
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
    [left, stride] = [left / size, stride * size];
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
