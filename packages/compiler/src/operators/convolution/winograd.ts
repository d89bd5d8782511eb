/**
 * Convolutions with fewer multiplications (Lavin and Gray, "Fast algorithms for convolutional neural
 * networks", 2016). Along each side, a *patch* of m results of a filter of r taps takes m + r - 1
 * products instead of m r: both factors are taken as polynomials, and evaluated at so many points.
 * So a convolution becomes one matrix product for each point, between small transforms.
 *
 * With a stride, the pixels within it count as channels, and the filter has fewer taps. An infinity or
 * a NaN reaches all results of the patches that read it, mostly as a NaN.
 */
import {
  along,
  axesOf,
  constant,
  fold,
  ignoring,
  type Node,
  reshape,
  view,
} from '../../graph/node.ts';
import { range, type Shape, sizeOf } from '../../graph/shape.ts';
import { matMul } from '../mat-mul.ts';
import { interleave, pad, slice, transpose } from '../movement.ts';
import { reducers } from '../reductions.ts';
import type { Slide } from '../windows.ts';

/** Infinity is the last point. More points, or whole numbers, would round more. */
const finitePoints = [0, 0.75, -0.75, 1.5, -1.5];
export const mostPoints = finitePoints.length + 1;

/** How a side is cut: into `count` patches of `length` results, for a filter of `taps` strides. */
type Patches = Readonly<Record<'taps' | 'length' | 'count' | 'points', number>> &
  Pick<Slide, 'stride' | 'before'>;

/** Takes the patches with the fewest products, and of those the shortest. */
export function patchesOf({ positions, stride, before, ...slide }: Slide): Patches {
  const taps = Math.ceil(slide.taps / stride);
  return range(Math.max(1, mostPoints + 1 - taps))
    .map((less) => ({ length: less + 1, count: Math.ceil(positions / (less + 1)) }))
    .map((each) => ({ ...each, stride, before, taps, points: each.length + taps - 1 }))
    .reduce((best, each) => (each.count * each.points < best.count * best.points ? each : best));
}

/** The coefficients of the polynomial with these roots, from the constant on. */
const withRoots = (roots: readonly number[]): number[] =>
  roots.reduce(
    (all, root) => [0, ...all].map((lower, power) => lower - root * (all[power] ?? 0)),
    [1],
  );

/** The three tensors of a convolution. Here each is [outer, ...sides, inner]. */
type Role = 'image' | 'filter' | 'result';

/** A transform of Toom and Cook, with a row for each point. */
function matrixOf(role: Role, { length, taps, points }: Patches): Node {
  const finite = finitePoints.slice(0, points - 1);
  const columns = range({ image: points, filter: taps, result: length }[role]);
  const rows = finite.map((point) => {
    const others = finite.filter((other) => other !== point);
    if (role === 'image') return [...withRoots(others), 0];
    const divisor = role === 'filter' ? sizeOf(others.map((other) => point - other)) : 1;
    return columns.map((power) => sizeOf(range(power).map(() => point)) / divisor);
  });
  const last =
    role === 'image'
      ? withRoots(finite)
      : columns.map((power) => Number(power === columns.length - 1));
  return constant(Float32Array.from([...rows.flat(), ...last]), [points, columns.length]);
}

/** Multiplies each window along an axis by a matrix. The points become a new first axis. */
function toPoints(x: Node, axis: number, matrix: Node, step: number): Node {
  const [points, columns] = axesOf(matrix);
  if (points!.size === 1) return reshape(x, [1, ...x.shape]);
  const windows = axesOf(x).with(
    axis,
    along(axis, (x.shape[axis]! - columns!.size) / step + 1, step),
  );
  const factors = [
    view(matrix, [points!, ...ignoring(...windows), columns!]),
    view(x, [...ignoring(points!), ...windows, along(axis, columns!.size)]),
  ];
  return fold(reducers.dot, factors, 1);
}

/** The transpose of `toPoints`, for windows that do not overlap. `axis` is one of the result. */
function fromPoints(x: Node, axis: number, matrix: Node): Node {
  const [points, columns] = axesOf(matrix);
  const shape = x.shape.slice(1).with(axis, x.shape[axis + 1]! * columns!.size);
  if (points!.size === 1) return reshape(x, shape);
  const [ownPoints, ...rest] = axesOf(x);
  const factors = [
    view(matrix, [...ignoring(...rest).toSpliced(axis + 1, 0, columns!), points!]),
    view(x, [...rest.toSpliced(axis + 1, 0, ...ignoring(columns!)), ownPoints!]),
  ];
  return reshape(fold(reducers.dot, factors, 1), shape);
}

const crop = (x: Node, shape: Shape): Node =>
  slice(
    x,
    shape.map(() => 0),
    shape,
  );

/** `order`: that in which the sides are transformed. */
function createTransforms(slides: readonly Slide[], order: readonly number[]) {
  const sides = slides.map(patchesOf);
  const points = order.map((side) => sides[side]!.points).toReversed();
  const stridesOf = (role: Role): Shape =>
    sides.map(({ stride }) => (role === 'result' ? 1 : stride));
  return {
    /** Gives [points, patches, channels]. A filter is one patch. */
    forward(role: Role, x: Node): Node {
      const [outer, inner, strides] = [x.shape[0]!, x.shape.at(-1)!, stridesOf(role)];
      const counts = sides.map(({ taps, length, count }) =>
        role === 'filter' ? taps : count * length + (role === 'image' ? taps - 1 : 0),
      );
      const sizes = counts.map((count, side) => count * strides[side]!);
      const borders = sizes.map((size, side) => {
        const before = role === 'image' ? sides[side]!.before : 0;
        return [before, Math.max(0, size - before - x.shape[1 + side]!)] as const;
      });
      const padded = crop(pad(x, [[0, 0], ...borders]), [outer, ...sizes, inner]);
      const split = reshape(padded, [
        outer,
        ...counts.flatMap((count, side) => [count, strides[side]!]),
        inner,
      ]);
      const halves = [1, 2].flatMap((first) => counts.map((_, side) => first + 2 * side));
      const all = order.reduce(
        (each, side, done) =>
          toPoints(each, done + 1 + side, matrixOf(role, sides[side]!), sides[side]!.length),
        transpose(split, [0, ...halves, 1 + halves.length]),
      );
      const channels = sizeOf(strides) * inner;
      return reshape(all, [
        sizeOf(points),
        sizeOf(all.shape) / sizeOf(points) / channels,
        channels,
      ]);
    },
    /** From the products at all points to a tensor of this shape. */
    back(role: Role, products: Node, shape: Shape): Node {
      const counts = sides.map(({ count }) => (role === 'filter' ? 1 : count));
      const all = order.reduceRight(
        (each, side, left) => fromPoints(each, left + 1 + side, matrixOf(role, sides[side]!)),
        reshape(products, [...points, shape[0]!, ...counts, ...stridesOf(role), shape.at(-1)!]),
      );
      return crop(interleave(all), shape);
    },
  };
}

const withoutGroups = (x: Node): Node => reshape(x, x.shape.toSpliced(-2, 1));

/** For one group, as is the next. */
export function convolveByWinograd(x: Node, filter: Node, slides: readonly Slide[]): Node {
  const { forward, back } = createTransforms(slides, range(slides.length));
  const [inputs, outputs] = filter.shape.slice(-2) as [number, number];
  const image = forward('image', withoutGroups(x));
  const weights = forward(
    'filter',
    reshape(filter, [1, ...filter.shape.slice(0, -3), inputs * outputs]),
  );
  const products = matMul(image, reshape(weights, [image.shape[0]!, image.shape[2]!, outputs]));
  const shape = [x.shape[0]!, ...slides.map(({ positions }) => positions), outputs];
  return reshape(back('result', products, shape), shape.toSpliced(-1, 0, 1));
}

export function filterGradientByWinograd(x: Node, dy: Node, slides: readonly Slide[]): Node {
  // In the same order, the forward pass's transformed image would be kept, at over twice the memory.
  const { forward, back } = createTransforms(slides, range(slides.length).toReversed());
  const [inputs, outputs] = [x.shape.at(-1)!, dy.shape.at(-1)!];
  const products = matMul(
    forward('image', withoutGroups(x)),
    forward('result', withoutGroups(dy)),
    true,
  );
  const taps = slides.map((each) => each.taps);
  return reshape(back('filter', products, [1, ...taps, inputs * outputs]), [
    ...taps,
    1,
    inputs,
    outputs,
  ]);
}
