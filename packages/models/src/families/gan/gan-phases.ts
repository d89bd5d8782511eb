import type { Phase } from '@lockstep/shared';
import { discriminatorLoss, discriminatorScores, generatorLoss } from '../../layers/gan-losses.ts';

/** The phases of a GAN with the non-saturating losses. */
export const ganPhases: readonly Phase<'generator' | 'discriminator', 'z', never>[] = [
  {
    name: 'discriminator',
    updates: 'discriminator',
    inputs: ['real', 'z'],
    loss({ tf, networks, real, z }) {
      const realLogits = networks.discriminator(real);
      const fakeLogits = networks.discriminator(networks.generator(z));
      return {
        loss: discriminatorLoss(tf, realLogits, fakeLogits),
        metrics: discriminatorScores(tf, realLogits, fakeLogits),
      };
    },
  },
  {
    name: 'generator',
    updates: 'generator',
    inputs: ['z'],
    loss: ({ tf, networks, z }) => ({
      loss: generatorLoss(tf, networks.discriminator(networks.generator(z))),
    }),
  },
];
