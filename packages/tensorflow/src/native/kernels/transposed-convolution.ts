/**
 * Transposed convolutions with a stride and few channels as forward ones, which oneDNN
 * computes faster. The result is cut into blocks of pixels. A block depends on a small window of
 * the input `dy`, so a convolution can give all its pixels as channels (a sub-pixel convolution).
 *
 * Along each side, dy has `positions` pixels and the result `size`. Pixel i of dy adds its tap u to
 * pixel i * stride + u - before.
 */
import type { Slide } from '@lockstep/compiler';
import type { Tensor, Tf } from '@lockstep/shared';
import type { Conv2DBackpropInputAttrs } from '@tensorflow/tfjs';
import { type Geometry, geometryOf, slidesOf } from '../../repairs/geometry.ts';
import type { KernelTable } from './node-op.ts';

type Image = ReturnType<Tf['tensor4d']>;
type Inputs = { readonly dy: Image; readonly filter: Image };

/** How an axis of the result is cut. */
interface Blocks {
  /** Pixels in a block. */
  readonly size: number;
  /** Pixels of the first block that lie before the result. */
  readonly offset: number;
  /** Zeros before and after dy. */
  readonly paddings: [number, number];
  /** By place in the window and pixel of the block, the tap between them, if there is one. */
  readonly taps: readonly (readonly (number | undefined)[])[];
}

/** Replaces Conv2DBackpropInput where that is faster. */
export const transposedConvolutionKernels: KernelTable = {
  Conv2DBackpropInput({ tf }, { dy, filter }: Inputs, attributes: Conv2DBackpropInputAttrs) {
    const { pad, inputShape } = attributes;
    const isPlain =
      (attributes.dataFormat ?? 'NHWC') === 'NHWC' &&
      typeof pad === 'string' &&
      dy.dtype === 'float32';
    if (!isPlain || dy.size === 0 || inputShape[3] !== filter.shape[2]) return undefined;
    const geometry = geometryOf(tf, inputShape, filter.shape, attributes);
    if (!tf.util.arraysEqual(dy.shape, geometry.outShape)) return undefined;
    const compute = fasterForm(geometry);
    return (
      compute && tf.tidy(() => compute(tf, dy, filter, ...(slidesOf(geometry) as [Slide, Slide])))
    );
  },
};

/**
 * Chooses by limits that were measured with AVX-512 and with AVX2. oneDNN computes up to 16 channels
 * at once, so its own kernel is slow only for a result with few. For a wide one, the zeros that a
 * forward form multiplies, and its copies of the filter and the result, cost more than it saves.
 */
function fasterForm(geometry: Geometry): typeof byBlocks | undefined {
  const { inChannels: channels, outChannels: dyChannels, inWidth: width } = geometry;
  const slides = slidesOf(geometry);
  if (slides.some(({ stride, taps }) => stride === 1 || taps < stride)) return undefined;
  // Gathering single numbers is slow.
  if (channels === 1) return width <= 32 && dyChannels <= 16 ? byRows : undefined;
  const hasZeroTaps = slides.some(({ stride, taps }) => taps % stride !== 0);
  return channels <= (hasZeroTaps ? 8 : 16) ? byBlocks : undefined;
}

const range = (length: number): number[] => Array.from({ length }, (_, index) => index);

/** Blocks of `stride` pixels, which begin where a filter does, so that their windows are least. */
function smallBlocks({ positions, size, taps, stride, before }: Slide): Blocks {
  const window = Math.ceil(taps / stride);
  const count = Math.ceil((size + before) / stride);
  return {
    size: stride,
    offset: before,
    paddings: [window - 1, Math.max(0, count - positions)],
    taps: range(window).map((place) =>
      range(stride).map((pixel) => tapOrNone(pixel + (window - 1 - place) * stride, taps)),
    ),
  };
}

/** One block, whose window is all of dy. */
function oneBlock({ positions, size, taps, stride, before }: Slide): Blocks {
  return {
    size,
    offset: 0,
    paddings: [0, 0],
    taps: range(positions).map((place) =>
      range(size).map((pixel) => tapOrNone(pixel + before - place * stride, taps)),
    ),
  };
}

const tapOrNone = (tap: number, taps: number): number | undefined =>
  tap >= 0 && tap < taps ? tap : undefined;

/** The forward filter: [window's rows, window's columns, dy's channels, numbers in a block]. */
function forwardFilter(tf: Tf, filter: Image, down: Blocks, across: Blocks): Image {
  const [height, width, , depth] = filter.shape;
  const zeroTap = height * width;
  const indices = down.taps.flatMap((rows) =>
    across.taps.flatMap((columns) =>
      rows.flatMap((u) =>
        columns.map((v) => (u === undefined || v === undefined ? zeroTap : u * width + v)),
      ),
    ),
  );
  const taps = tf.reshape(filter, [zeroTap, -1]);
  const all = indices.includes(zeroTap) ? tf.concat([taps, tf.zeros([1, taps.shape[1]!])]) : taps;
  const chosen = tf.gather(all, tf.tensor1d(indices, 'int32'));
  const shape: Image['shape'] = [down.taps.length, across.taps.length, -1, depth];
  return tf.transpose(tf.reshape(chosen, shape), [0, 1, 3, 2]) as Image;
}

/** One convolution computes the blocks, and one gather puts their pixels in place. */
function byBlocks(tf: Tf, dy: Image, filter: Image, rows: Slide, columns: Slide): Tensor {
  const [down, across] = [smallBlocks(rows), smallBlocks(columns)];
  const forward = forwardFilter(tf, filter, down, across);
  const blocks = tf.conv2d(dy, forward, 1, [[0, 0], down.paddings, across.paddings, [0, 0]]);
  const [count, , blocksInRow] = blocks.shape;
  const placeOf = (y: number, x: number): number => {
    const block = Math.floor(y / down.size) * blocksInRow + Math.floor(x / across.size);
    return (block * down.size + (y % down.size)) * across.size + (x % across.size);
  };
  // An eager run makes these in every call.
  const places = new Int32Array(rows.size * columns.size);
  for (let y = 0, at = 0; y < rows.size; y += 1)
    for (let x = 0; x < columns.size; x += 1)
      places[at++] = placeOf(y + down.offset, x + across.offset);
  const channels = filter.shape[2];
  const pixels = tf.gather(
    tf.reshape(blocks, [count, -1, channels]),
    tf.tensor1d(places, 'int32'),
    1,
  );
  return tf.reshape(pixels, [count, rows.size, columns.size, channels]);
}

/** A row of dy counts as one pixel, and gives whole rows of the result, which are in order. */
function byRows(tf: Tf, dy: Image, filter: Image, rows: Slide, columns: Slide): Tensor {
  const down = smallBlocks(rows);
  const count = dy.shape[0];
  const rowLength = columns.size * filter.shape[2];
  const forward = forwardFilter(tf, filter, down, oneBlock(columns));
  const blocks = tf.conv2d(
    tf.reshape<Image['rankType']>(dy, [count, 1, rows.positions, -1]),
    tf.reshape<Image['rankType']>(forward, [1, down.taps.length, -1, down.size * rowLength]),
    1,
    [[0, 0], [0, 0], down.paddings, [0, 0]],
  );
  const result = tf.slice(
    tf.reshape(blocks, [count, -1]),
    [0, down.offset * rowLength],
    [count, rows.size * rowLength],
  );
  return tf.reshape(result, [count, rows.size, columns.size, -1]);
}
