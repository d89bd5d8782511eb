import type { Phase } from '@lockstep/shared';

/**
 * The phases of a GAN with the non-saturating losses of Goodfellow et al. (2014), section 3,
 * computed from logits: -log sigmoid(x) is softplus(-x), and -log(1 - sigmoid(x)) is softplus(x),
 * which does not overflow.
 */
export const ganPhases: readonly Phase<'generator' | 'discriminator', 'z', never>[] = [
  {
    name: 'discriminator',
    updates: 'discriminator',
    inputs: ['real', 'z'],
    loss({ tf, networks, real, z }) {
      const realLogits = networks.discriminator(real);
      const fakeLogits = networks.discriminator(networks.generator(z));
      return {
        loss: tf.add(tf.mean(tf.softplus(tf.neg(realLogits))), tf.mean(tf.softplus(fakeLogits))),
        metrics: {
          realScore: tf.mean(tf.sigmoid(realLogits)),
          fakeScore: tf.mean(tf.sigmoid(fakeLogits)),
        },
      };
    },
  },
  {
    name: 'generator',
    updates: 'generator',
    inputs: ['z'],
    loss: ({ tf, networks, z }) => ({
      loss: tf.mean(tf.softplus(tf.neg(networks.discriminator(networks.generator(z))))),
    }),
  },
];
