/** The loss and the accuracy of a classifier. */
import type { Scalar, Tensor, Tf } from '@lockstep/shared';

type Scores = Record<'loss' | 'accuracy', Scalar>;

/**
 * The cross-entropy of a class that the model does not have. The exact value is infinite, so the
 * probability is clipped at 1e-7, as in Keras.
 */
const unknownClassLoss = 16.118095;

export function classScores(tf: Tf, logits: Tensor, label: Tensor): Scores {
  return {
    loss: tf.losses.softmaxCrossEntropy(tf.oneHot(label, logits.shape[1]!), logits),
    accuracy: tf.mean(tf.cast(tf.equal(tf.argMax(logits, 1), label), 'float32')),
  };
}

/** A test split may have classes that training lacks. Their one-hot rows are all zero. */
export function heldOutClassScores(tf: Tf, logits: Tensor, label: Tensor): Scores {
  const { loss, accuracy } = classScores(tf, logits, label);
  const isKnown = tf.sum(tf.cast(tf.oneHot(label, logits.shape[1]!), 'float32'), 1);
  const unknownShare = tf.mean(tf.sub(1, isKnown));
  return { loss: tf.add(loss, tf.mul(unknownShare, unknownClassLoss)), accuracy };
}
