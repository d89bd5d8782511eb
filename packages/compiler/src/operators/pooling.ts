/** Pooling of images [batch, ...sides, channels], and its gradients. Taps go in row-major order. */
import {
  along,
  constant,
  fold,
  ignoring,
  type Node,
  type Reducer,
  repeated,
  reshape,
  view,
} from '../graph/node.ts';
import { range, sizeOf } from '../graph/shape.ts';
import { apply } from './elementwise.ts';
import { reducers } from './reductions.ts';
import { fromReadingWindows, type Slide, windowsOf } from './windows.ts';

/** The windows of an image, as [batch, ...positions, channels, ...taps]. */
function unfold(x: Node, slides: readonly Slide[], padding: number): Node {
  const { padded, batch, positions, taps, channels } = windowsOf(x, slides, padding);
  return view(padded, [batch, ...positions, ...channels, ...taps]);
}

const pool = (reducer: Reducer, x: Node, slides: readonly Slide[]): Node =>
  fold(reducer, [unfold(x, slides, reducer.initial)], slides.length);

export const maxPool = (x: Node, slides: readonly Slide[]): Node => pool(reducers.max, x, slides);

export const sumPool = (x: Node, slides: readonly Slide[]): Node => pool(reducers.sum, x, slides);

/** The padding does not count. */
export const averagePool = (x: Node, slides: readonly Slide[]): Node =>
  apply('divide', sumPool(x, slides), countPixels(slides));

/** For each window, the number of its taps that lie within the image: [...positions, 1]. */
function countPixels(slides: readonly Slide[]): Node {
  const counts = slides.map(({ size, positions, taps, stride, dilation, before }) =>
    range(positions).map((position) => {
      const pixels = range(taps).map((tap) => position * stride + tap * dilation - before);
      return pixels.filter((pixel) => pixel >= 0 && pixel < size).length;
    }),
  );
  const products = counts.reduce((all, next) => all.flatMap((a) => next.map((b) => a * b)));
  return constant(Float32Array.from(products), [...slides.map(({ positions }) => positions), 1]);
}

/** Gives a tensor with an element for each window, or for each tap, an element for each pair. */
type Spread = Readonly<Record<'ofWindows' | 'ofTaps', (x: Node) => Node>>;

/** Gives each pixel the sum of its shares of the windows that contain it. */
function unpool(dy: Node, slides: readonly Slide[], shareOf: (spread: Spread) => Node): Node {
  const channels = along(1 + slides.length, dy.shape.at(-1)!);
  const shape = [dy.shape[0]!, ...slides.map(({ size }) => size), channels.size];
  const isTiled = slides.every(
    ({ size, positions, taps, stride, dilation, before }) =>
      taps === stride && size === positions * taps && dilation === 1 && before === 0,
  );
  // Each pixel has one share, so the image is [batch, position, tap, position, tap, channels].
  if (isTiled) {
    const batch = along(0, shape[0]!);
    const windowAxes = slides.flatMap((each, side) => [
      along(1 + side, each.positions),
      repeated(each.taps),
    ]);
    const tapAxes = slides.flatMap((each, side) => [
      repeated(each.positions),
      along(side, each.taps),
    ]);
    const shares = shareOf({
      ofWindows: (x) => view(x, [batch, ...windowAxes, channels]),
      ofTaps: (x) => view(x, [...ignoring(batch), ...tapAxes, ...ignoring(channels)]),
    });
    return reshape(shares, shape);
  }
  return fromReadingWindows(shape, slides, (windows) => {
    const pixels = [windows.batch, ...windows.positions, channels];
    const shares = shareOf({
      ofWindows: (x) => windows.ofWindows(x, [...pixels, ...windows.taps]),
      ofTaps: (x) => windows.ofFilter(x, [...ignoring(...pixels), ...windows.filterTaps]),
    });
    return fold(reducers.sum, [shares], slides.length);
  });
}

/** The gradient of the sum over each window. */
export const sumPoolGradient = (dy: Node, slides: readonly Slide[]): Node =>
  unpool(dy, slides, ({ ofWindows }) => ofWindows(dy));

/**
 * The first maximum of a window gets its gradient. `y` is the result of `maxPool`. If that is NaN,
 * the first NaN gets it.
 */
export function maxPoolGradient(dy: Node, x: Node, y: Node, slides: readonly Slide[]): Node {
  const sizes = slides.map(({ taps }) => taps);
  const taps = constant(Float32Array.from(range(sizeOf(sizes))), sizes);
  const windows = unfold(x, slides, -Infinity);
  const maxima = reshape(y, [...y.shape, ...sizes.map(() => 1)]);
  const candidates = apply('indexIfMaximum', windows, maxima, taps);
  const chosen = fold(reducers.min, [candidates], slides.length);
  return unpool(dy, slides, ({ ofWindows, ofTaps }) =>
    apply('whereEqual', ofWindows(chosen), ofTaps(taps), ofWindows(dy), 0),
  );
}
