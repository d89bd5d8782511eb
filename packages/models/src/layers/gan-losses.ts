/**
 * The non-saturating losses of Goodfellow et al. (2014), section 3, computed from logits:
 * -log sigmoid(x) is softplus(-x), and -log(1 - sigmoid(x)) is softplus(x), which does not overflow.
 */
import type { Scalar, Tensor, Tf } from '@lockstep/shared';

export function discriminatorLoss(tf: Tf, realLogits: Tensor, fakeLogits: Tensor): Scalar {
  return tf.add(tf.mean(tf.softplus(tf.neg(realLogits))), tf.mean(tf.softplus(fakeLogits)));
}

export function generatorLoss(tf: Tf, fakeLogits: Tensor): Scalar {
  return tf.mean(tf.softplus(tf.neg(fakeLogits)));
}

/** The mean probability of being real that the discriminator gives to each kind of sample. */
export function discriminatorScores(tf: Tf, realLogits: Tensor, fakeLogits: Tensor) {
  return { realScore: tf.mean(tf.sigmoid(realLogits)), fakeScore: tf.mean(tf.sigmoid(fakeLogits)) };
}
