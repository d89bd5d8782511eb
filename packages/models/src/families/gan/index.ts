/** Generative adversarial networks. */
import { type Family, madeBy } from '../family.ts';
import { conditionalGan } from './conditional-gan.ts';
import { convGan } from './conv-gan.ts';
import { dcgan } from './dcgan.ts';
import { denseGan } from './dense-gan.ts';
import { gan } from './gan.ts';
import { ganSeed } from './gan-seed.ts';
import { wganGp } from './wgan-gp.ts';

const convolutional = madeBy('dcgan', dcgan, { dcgan: 64 });
const critic = madeBy('wgan-gp', wganGp, { 'wgan-gp': 512 });

export const gans: Family = {
  recipes: {
    gan,
    'gan-seed': ganSeed,
    ...convolutional.recipes,
    ...critic.recipes,
    'conditional-gan': conditionalGan,
    'dense-gan': denseGan,
    'conv-gan': convGan,
  },
  made: { ...convolutional.made, ...critic.made },
};
