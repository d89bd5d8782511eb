import type { Tensor, Tf } from '@lockstep/shared';
import type { Conv2DBackpropFilterAttrs } from '@tensorflow/tfjs';
import type { KernelTable } from './node-op.ts';

type Image = ReturnType<Tf['tensor4d']>;
type Inputs = { readonly x: Image; readonly dy: Image };

/**
 * Replaces Conv2DBackpropFilter for a filter of 1 x 1 with a stride, by one product over the pixels
 * that the stride takes: on processors without AVX-512, oneDNN 3.7.3 writes beyond the end of its
 * memory in this gradient (`jit_1x1:avx2`, backward_weights).
 */
export const stridedPointKernels: KernelTable = {
  Conv2DBackpropFilter(
    { tf },
    { x, dy }: Inputs,
    { filterShape, strides, pad, dataFormat }: Conv2DBackpropFilterAttrs,
  ) {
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
};
