/**
 * Checks a backend with known results: a training step of a dense layer, and a convolution with its
 * gradients. On a GPU those are the work of cuBLAS and of cuDNN.
 */
import type { Tensor, Tf } from '@lockstep/shared';

export async function trainKnownStep(tf: Tf): Promise<void> {
  await checkDenseStep(tf);
  await checkConvolution(tf);
}

/** Every number in it is a small multiple of a half, so the result is exact. */
async function checkDenseStep(tf: Tf): Promise<void> {
  const weight = tf.variable(tf.tensor2d([1, 2], [2, 1]));
  const bias = tf.variable(tf.scalar(0.5));
  const input = tf.tensor2d([1, 2, 3, 4, 5, 6], [3, 2]);
  // The predictions are 5.5, 11.5 and 17.5, and the loss is their mean. Its gradients are the means
  // of the input's columns, and 1.
  const optimizer = tf.train.sgd(0.5);
  const loss = optimizer.minimize(() => tf.mean(tf.add(tf.matMul(input, weight), bias)), true, [
    weight,
    bias,
  ])!;
  const values: number[] = [];
  for (const tensor of [loss, weight, bias]) values.push(...(await tensor.data<'float32'>()));
  tf.dispose([weight, bias, input, loss]);
  const expected = [11.5, 1 - 0.5 * 3, 2 - 0.5 * 4, 0];
  if (values.length !== expected.length || values.some((value, index) => value !== expected[index]))
    throw new Error(
      `the self-test of one training step gave ${values.join(', ')} instead of ${expected.join(', ')}`,
    );
}

/** The filter is neither 1 x 1 nor as large as the image: TensorFlow makes products of those. */
async function checkConvolution(tf: Tf): Promise<void> {
  type Images = ReturnType<Tf['tensor4d']>;
  const convolve = (image: Tensor, filter: Tensor): Tensor =>
    tf.conv2d(image as Images, filter as Images, 1, 'valid');
  const tensors = tf.tidy(() => {
    const image = tf.tensor4d([1, 2, 3, 4, 5, 6], [1, 2, 3, 1]);
    const filter = tf.tensor4d([1, 2, 3, 4], [2, 2, 1, 1]);
    const { value, grads } = tf.valueAndGrads(convolve)([image, filter]);
    return [value, ...grads];
  });
  const values: number[] = [];
  for (const tensor of tensors) values.push(...(await tensor.data<'float32'>()));
  tf.dispose(tensors);
  // The output, and the gradients of its sum by the image and by the filter.
  const expected = [
    [37, 47],
    [1, 3, 2, 3, 7, 4],
    [3, 5, 9, 11],
  ].flat();
  // An engine that works with a Fourier transform is not exact.
  if (!expected.every((value, index) => Math.abs(values[index]! - value) < 0.05))
    throw new Error(
      `the self-test of a convolution and its gradients gave ${values.join(', ')} instead of ${expected.join(', ')}`,
    );
}
