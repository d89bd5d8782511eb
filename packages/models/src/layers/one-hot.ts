import type { Tensor, Tf } from '@lockstep/shared';

/** Converts labels to one-hot vectors, as `tf.oneHot` does, but also for a single class. */
export function oneHot(tf: Tf, label: Tensor, classes: number): Tensor {
  return tf.cast(tf.equal(tf.reshape(label, [-1, 1]), tf.range(0, classes, 1, 'int32')), 'float32');
}
