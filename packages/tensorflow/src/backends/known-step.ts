/**
 * One training step with a known result, to check a backend. Every number in it is a small multiple
 * of a half, so the result is exact.
 */
import type { Tf } from '@lockstep/shared';

export async function trainKnownStep(tf: Tf): Promise<void> {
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
      `one training step gave ${values.join(', ')} instead of ${expected.join(', ')}`,
    );
}
