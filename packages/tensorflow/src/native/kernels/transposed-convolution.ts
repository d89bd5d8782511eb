/**
 * Transposed convolutions with a stride and few channels as forward ones, which oneDNN
 * computes faster. The result is cut into blocks of pixels. A block depends on a small window of
 * the input `dy`, so a convolution can give all its pixels as channels (a sub-pixel convolution).
 */
import type { Tensor, Tf } from '@lockstep/shared';
import type { backend_util, Conv2DBackpropInputAttrs } from '@tensorflow/tfjs';
import { geometryOf } from '../../repairs/geometry.ts';
import type { KernelTable } from './node-op.ts';

type Image = ReturnType<Tf['tensor4d']>;
type Inputs = { readonly dy: Image; readonly filter: Image };

/** The rows or the columns: pixel i of dy adds its tap u to pixel i * stride + u - padding. */
interface Axis {
  readonly dyLength: number;
  readonly resultLength: number;
  readonly tapCount: number;
  readonly stride: number;
  readonly padding: number;
}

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
    return compute && tf.tidy(() => compute(tf, dy, filter, ...axesOf(geometry)));
  },
};

/**
 * Chooses by limits that were measured with AVX-512 and with AVX2. oneDNN computes up to 16 channels
 * at once, so its own kernel is slow only for a result with few. For a wide one, the zeros that a
 * forward form multiplies, and its copies of the filter and the result, cost more than it saves.
 */
function fasterForm(geometry: backend_util.Conv2DInfo): typeof byBlocks | undefined {
  const { inChannels: channels, outChannels: dyChannels, inWidth: width } = geometry;
  const axes = axesOf(geometry);
  if (axes.some(({ stride, tapCount }) => stride === 1 || tapCount < stride)) return undefined;
  // Gathering single numbers is slow.
  if (channels === 1) return width <= 32 && dyChannels <= 16 ? byRows : undefined;
  const hasZeroTaps = axes.some(({ stride, tapCount }) => tapCount % stride !== 0);
  return channels <= (hasZeroTaps ? 8 : 16) ? byBlocks : undefined;
}

function axesOf(geometry: backend_util.Conv2DInfo): [rows: Axis, columns: Axis] {
  return [
    {
      dyLength: geometry.outHeight,
      resultLength: geometry.inHeight,
      tapCount: geometry.filterHeight,
      stride: geometry.strideHeight,
      padding: geometry.padInfo.top,
    },
    {
      dyLength: geometry.outWidth,
      resultLength: geometry.inWidth,
      tapCount: geometry.filterWidth,
      stride: geometry.strideWidth,
      padding: geometry.padInfo.left,
    },
  ];
}

const range = (length: number): number[] => Array.from({ length }, (_, index) => index);

/** Blocks of `stride` pixels, which begin where a filter does, so that their windows are least. */
function smallBlocks({ dyLength, resultLength, tapCount, stride, padding }: Axis): Blocks {
  const window = Math.ceil(tapCount / stride);
  const count = Math.ceil((resultLength + padding) / stride);
  return {
    size: stride,
    offset: padding,
    paddings: [window - 1, Math.max(0, count - dyLength)],
    taps: range(window).map((place) =>
      range(stride).map((pixel) => tapOrNone(pixel + (window - 1 - place) * stride, tapCount)),
    ),
  };
}

/** One block, whose window is all of dy. */
function oneBlock({ dyLength, resultLength, tapCount, stride, padding }: Axis): Blocks {
  return {
    size: resultLength,
    offset: 0,
    paddings: [0, 0],
    taps: range(dyLength).map((place) =>
      range(resultLength).map((pixel) => tapOrNone(pixel + padding - place * stride, tapCount)),
    ),
  };
}

const tapOrNone = (tap: number, tapCount: number): number | undefined =>
  tap >= 0 && tap < tapCount ? tap : undefined;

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
function byBlocks(tf: Tf, dy: Image, filter: Image, rows: Axis, columns: Axis): Tensor {
  const [down, across] = [smallBlocks(rows), smallBlocks(columns)];
  const forward = forwardFilter(tf, filter, down, across);
  const blocks = tf.conv2d(dy, forward, 1, [[0, 0], down.paddings, across.paddings, [0, 0]]);
  const [count, , blocksInRow] = blocks.shape;
  const placeOf = (y: number, x: number): number => {
    const block = Math.floor(y / down.size) * blocksInRow + Math.floor(x / across.size);
    return (block * down.size + (y % down.size)) * across.size + (x % across.size);
  };
  // An eager run makes these in every call.
  const places = new Int32Array(rows.resultLength * columns.resultLength);
  for (let y = 0, at = 0; y < rows.resultLength; y += 1)
    for (let x = 0; x < columns.resultLength; x += 1)
      places[at++] = placeOf(y + down.offset, x + across.offset);
  const channels = filter.shape[2];
  const pixels = tf.gather(
    tf.reshape(blocks, [count, -1, channels]),
    tf.tensor1d(places, 'int32'),
    1,
  );
  return tf.reshape(pixels, [count, rows.resultLength, columns.resultLength, channels]);
}

/** A row of dy counts as one pixel, and gives whole rows of the result, which are in order. */
function byRows(tf: Tf, dy: Image, filter: Image, rows: Axis, columns: Axis): Tensor {
  const down = smallBlocks(rows);
  const count = dy.shape[0];
  const rowLength = columns.resultLength * filter.shape[2];
  const forward = forwardFilter(tf, filter, down, oneBlock(columns));
  const blocks = tf.conv2d(
    tf.reshape<Image['rankType']>(dy, [count, 1, rows.dyLength, -1]),
    tf.reshape<Image['rankType']>(forward, [1, down.taps.length, -1, down.size * rowLength]),
    1,
    [[0, 0], [0, 0], down.paddings, [0, 0]],
  );
  const result = tf.slice(
    tf.reshape(blocks, [count, -1]),
    [0, down.offset * rowLength],
    [count, rows.resultLength * rowLength],
  );
  return tf.reshape(result, [count, rows.resultLength, columns.resultLength, -1]);
}
