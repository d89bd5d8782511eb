/**
 * A convolution of stride 1 to fewer channels than a vector has lanes, also known as kn2row. One
 * matrix product multiplies each pixel by all taps, which fill the lanes. A result is then the sum of
 * one such product for each tap, in row-major order.
 */
import { along, fold, type Node, reshape, view } from '../../graph/node.ts';
import { sizeOf, stridesOf } from '../../graph/shape.ts';
import { matMul } from '../mat-mul.ts';
import { transpose } from '../movement.ts';
import { reducers } from '../reductions.ts';
import { type Slide, windowsOf } from '../windows.ts';

/** For one group. */
export function convolveByShifting(x: Node, filter: Node, slides: readonly Slide[]): Node {
  const [inputs, outputs] = filter.shape.slice(-2) as [number, number];
  const taps = slides.map((each) => each.taps);
  const columns = transpose(reshape(filter, [sizeOf(taps), inputs, outputs]), [1, 0, 2]);
  const products = matMul(
    reshape(x, x.shape.toSpliced(-2, 1)),
    reshape(columns, [inputs, sizeOf(taps) * outputs]),
  );
  const { padded, batch, positions, taps: shifts } = windowsOf(products, slides);
  // The next tap is at another pixel and in another column, which is one step in flat memory.
  const strides = stridesOf(padded.shape);
  const ofTaps = stridesOf([...taps, outputs]);
  const terms = view(reshape(padded, [sizeOf(padded.shape)]), [
    ...[batch, ...positions].map(({ source, size }) => along(0, size, strides[source])),
    along(0, 1),
    along(0, outputs),
    ...shifts.map(({ source, size, step }, side) =>
      along(0, size, step * strides[source]! + ofTaps[side]!),
    ),
  ]);
  return fold(reducers.sum, [terms], slides.length);
}
