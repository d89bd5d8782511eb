/** Operators that move elements and change none. */
import {
  along,
  concat,
  filled,
  type Node,
  repeated,
  reshape,
  ShapeError,
  view,
} from '../graph/node.ts';
import { range, type Shape } from '../graph/shape.ts';

/** For each axis, the number of elements that are added before it and after it. */
export type Padding = readonly (readonly [before: number, after: number])[];

/** The shape to which two shapes broadcast, by NumPy's rule. */
export function broadcastShape(left: Shape, right: Shape): Shape {
  const rank = Math.max(left.length, right.length);
  return range(rank).map((axis) => Math.max(left.at(axis - rank) ?? 1, right.at(axis - rank) ?? 1));
}

export function broadcastTo(x: Node, shape: Shape): Node {
  const added = shape.length - x.shape.length;
  if (added < 0 || x.shape.some((size, axis) => size !== 1 && size !== shape[axis + added]))
    throw new ShapeError(`[${x.shape.join(', ')}] cannot be broadcast to [${shape.join(', ')}]`);
  if (added === 0 && x.shape.every((size, axis) => size === shape[axis])) return x;
  const axes = shape.map((size, axis) =>
    x.shape[axis - added] === size ? along(axis - added, size) : repeated(size),
  );
  return view(x, axes);
}

export function transpose(x: Node, order: readonly number[]): Node {
  const axes = order.map((axis) => along(axis, x.shape[axis]!));
  return view(x, axes);
}

export function slice(x: Node, start: Shape, shape: Shape, steps: Shape = []): Node {
  const axes = shape.map((size, axis) => along(axis, size, steps[axis]));
  return view(x, axes, start);
}

/** Takes `count` elements along one axis, and all along the others. */
export function narrow(x: Node, axis: number, start: number, count: number): Node {
  return slice(x, x.shape.map(() => 0).with(axis, start), x.shape.with(axis, count));
}

export function reverse(x: Node, axes: readonly number[]): Node {
  const start = x.shape.map((size, axis) => (axes.includes(axis) ? size - 1 : 0));
  const steps = x.shape.map((_, axis) => (axes.includes(axis) ? -1 : 1));
  return slice(x, start, x.shape, steps);
}

export function stack(parts: readonly Node[], axis: number): Node {
  const expanded = parts.map((part) => reshape(part, part.shape.toSpliced(axis, 0, 1)));
  return concat(expanded, axis);
}

/** From [batch, ...sides, ...strides, channels] to an image whose sides are so many times as long. */
export function interleave(x: Node): Node {
  const sides = range(x.shape.length / 2 - 1).map((side) => [1 + side, x.shape.length / 2 + side]);
  const sizes = sides.map(([side, stride]) => x.shape[side!]! * x.shape[stride!]!);
  return reshape(transpose(x, [0, ...sides.flat(), x.shape.length - 1]), [
    x.shape[0]!,
    ...sizes,
    x.shape.at(-1)!,
  ]);
}

/** Repeats a whole tensor along each axis. */
export function tile(x: Node, repetitions: Shape): Node {
  const axes = x.shape.flatMap((size, axis) => [repeated(repetitions[axis]!), along(axis, size)]);
  const shape = x.shape.map((size, axis) => size * repetitions[axis]!);
  return reshape(view(x, axes), shape);
}

/** Repeats each element along each axis. */
export function repeatElements(x: Node, repetitions: Shape): Node {
  const axes = x.shape.flatMap((size, axis) => [along(axis, size), repeated(repetitions[axis]!)]);
  const shape = x.shape.map((size, axis) => size * repetitions[axis]!);
  return reshape(view(x, axes), shape);
}

/** `borderOf` makes the `count` elements that are added at one end of an axis. */
function surround(
  x: Node,
  padding: Padding,
  borderOf: (inner: Node, axis: number, count: number, isBefore: boolean) => Node,
): Node {
  return padding.reduceRight((inner, [before, after], axis) => {
    const first = before > 0 ? [borderOf(inner, axis, before, true)] : [];
    const last = after > 0 ? [borderOf(inner, axis, after, false)] : [];
    return concat([...first, inner, ...last], axis);
  }, x);
}

export function pad(x: Node, padding: Padding, value = 0): Node {
  return surround(x, padding, ({ shape }, axis, count) => filled(value, shape.with(axis, count)));
}

/** `repeatsEdge`: whether the mirrored elements begin with the outermost one. */
export function mirrorPad(x: Node, padding: Padding, repeatsEdge: boolean): Node {
  const skipped = repeatsEdge ? 0 : 1;
  return surround(x, padding, (inner, axis, count, isBefore) => {
    const start = isBefore ? skipped : inner.shape[axis]! - skipped - count;
    return reverse(narrow(inner, axis, start, count), [axis]);
  });
}
