/**
 * Two gradients of convolutions on TensorFlow's CPU, for channels last, as products of matrices.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import type {
  backend_util,
  Conv2DBackpropFilterAttrs,
  Conv2DBackpropInputAttrs,
} from '@tensorflow/tfjs';
import { geometryOf } from '../../repairs/geometry.ts';
import { replaceKernel } from './node-op.ts';

/**
 * Most channels for which the gradient of a convolution's input is replaced. With more,
 * TensorFlow's own op is as fast.
 */
const fewChannels = 3;

type Geometry = backend_util.Conv2DInfo;
type Image = ReturnType<Tf['tensor4d']>;

/**
 * Replaces Conv2DBackpropInput, the gradient of a convolution's input, for up to three channels in
 * its result, in less than half of the time: generators end and discriminators begin with such a
 * convolution.
 *
 * With dy: [batch, rows, columns, out] and a filter of [height, width, few, out], one product gives
 * what each pixel of dy adds to the pixels around it. A convolution with a filter of zeros and ones
 * sums this for the stride x stride pixels of the result that belong to one of dy, and DepthToSpace
 * puts these beside each other. The result must be exactly `stride` times as large as dy.
 */
export function tuneFewChannels(tf: Tf): void {
  type Inputs = { readonly dy: Image; readonly filter: Image };
  replaceKernel(
    tf,
    'Conv2DBackpropInput',
    (_, { dy, filter }: Inputs, attributes: Conv2DBackpropInputAttrs) => {
      if (
        (attributes.dataFormat ?? 'NHWC') !== 'NHWC' ||
        dy.dtype !== 'float32' ||
        filter.shape[2] > fewChannels
      )
        return undefined;
      const geometry = geometryOf(tf, attributes.inputShape, filter.shape, attributes);
      const {
        strideHeight: stride,
        strideWidth,
        inHeight,
        inWidth,
        outHeight,
        outWidth,
      } = geometry;
      const isWhole =
        stride > 1 &&
        stride === strideWidth &&
        inHeight === outHeight * stride &&
        inWidth === outWidth * stride;
      return isWhole ? tf.tidy(() => bySums(tf, dy, filter, geometry)) : undefined;
    },
  );
}

function bySums(tf: Tf, dy: Image, filter: Image, geometry: Geometry): Tensor {
  const {
    batchSize,
    outHeight,
    outWidth,
    outChannels,
    filterHeight,
    filterWidth,
    inChannels,
    strideHeight,
  } = geometry;
  const taps = filterHeight * filterWidth * inChannels;
  const parts = tf.matMul(
    tf.reshape(dy, [-1, outChannels]),
    tf.reshape(filter, [taps, outChannels]),
    false,
    true,
  );
  const image: Image = tf.reshape(parts, [batchSize, outHeight, outWidth, taps]);
  return tf.depthToSpace(tf.conv2d(image, summingFilter(tf, geometry), 1, 'same'), strideHeight);
}

/**
 * The filter that sums what pixels of dy add to the result. Zeros and ones, [size, size, taps,
 * stride * stride * channels]: pixel q of a block of the result gets tap u of the pixel of dy that
 * is d further on, where u = q + padding - stride * d.
 */
function summingFilter(
  tf: Tf,
  { filterHeight, filterWidth, inChannels, strideHeight: stride, padInfo }: Geometry,
): Image {
  /** How far the filter reaches along one axis: the largest |d| for which it has a tap u. */
  const reachOf = (length: number, padding: number): number =>
    Math.max(
      Math.floor((stride - 1 + padding) / stride),
      Math.floor((length - 1 - padding) / stride),
    );
  const reach = Math.max(reachOf(filterHeight, padInfo.top), reachOf(filterWidth, padInfo.left));
  const size = 2 * reach + 1;
  const filter = tf.buffer([
    size,
    size,
    filterHeight * filterWidth * inChannels,
    stride * stride * inChannels,
  ]);
  for (let row = 0; row < size; row += 1)
    for (let column = 0; column < size; column += 1)
      for (let output = 0; output < stride * stride; output += 1) {
        const u = Math.floor(output / stride) + padInfo.top - stride * (row - reach);
        const v = (output % stride) + padInfo.left - stride * (column - reach);
        if (u < 0 || u >= filterHeight || v < 0 || v >= filterWidth) continue;
        for (let channel = 0; channel < inChannels; channel += 1)
          filter.set(
            1,
            row,
            column,
            (u * filterWidth + v) * inChannels + channel,
            output * inChannels + channel,
          );
      }
  return filter.toTensor() as Image;
}

/**
 * Replaces Conv2DBackpropFilter for a filter of 1 x 1 with a stride, by one product over the pixels
 * that the stride takes: on processors without AVX-512, oneDNN 3.7.3 writes beyond the end of its
 * memory in this gradient (`jit_1x1:avx2`, backward_weights).
 */
export function avoidStridedPoints(tf: Tf): void {
  type Inputs = { readonly x: Image; readonly dy: Image };
  replaceKernel(
    tf,
    'Conv2DBackpropFilter',
    (
      _,
      { x, dy }: Inputs,
      { filterShape, strides, pad, dataFormat }: Conv2DBackpropFilterAttrs,
    ) => {
      const [height, width, inputs, outputs] = filterShape;
      const [down, right] = typeof strides === 'number' ? [strides, strides] : strides;
      // Neither `same` nor `valid` pads for a filter of one pixel.
      const isPoint = height === 1 && width === 1 && typeof pad === 'string';
      if (!isPoint || (down === 1 && right === 1) || (dataFormat ?? 'NHWC') !== 'NHWC')
        return undefined;
      return tf.tidy((): Tensor => {
        const taken = tf.stridedSlice(x, [0, 0, 0, 0], x.shape, [1, down, right, 1]);
        return tf.reshape(
          tf.matMul(tf.reshape(taken, [-1, inputs]), tf.reshape(dy, [-1, outputs]), true, false),
          filterShape,
        );
      });
    },
  );
}
