/** Generative adversarial networks. */
import type { RecipeFunction } from '@lockstep/shared';
import { type Family, madeBy } from '../family.ts';
import { conditionalGan } from './conditional-gan.ts';
import { convGan } from './conv-gan.ts';
import { dcgan } from './dcgan.ts';
import { denseGan } from './dense-gan.ts';
import { gan } from './gan.ts';
import { wganGp } from './wgan-gp.ts';

const settings = {
  // Chosen by the images after 8 epochs. With beta1 0.9, the generator stopped learning within two
  // epochs, at several rates and batch sizes. A rate of 1e-3 gave clearer digits after 4 epochs
  // than 5e-4 after 8.
  gan: {
    name: 'gan',
    slope: 0.2,
    batchSize: 256,
    epochs: 8,
    gpuFactor: 4,
    optimizer: { kind: 'adam', learningRate: 1e-3, beta1: 0.5 },
  },
  // The networks of the benchmarks. With Adam's default betas at 1e-4, the images stayed noise.
  'gan-seed': {
    name: 'gan-seed',
    slope: 0,
    batchSize: 128,
    epochs: 10,
    optimizer: { kind: 'adam', learningRate: 5e-4, beta1: 0.5 },
  },
} as const;

const dense = madeBy('gan', gan, settings);
const convolutional = madeBy('dcgan', dcgan, { dcgan: 64 });
const critic = madeBy('wgan-gp', wganGp, { 'wgan-gp': 512 });

export const gans: Family = {
  recipes: {
    ...dense.recipes,
    ...convolutional.recipes,
    ...critic.recipes,
    'conditional-gan': conditionalGan,
    'dense-gan': denseGan,
    // Its settings have fixed types, and `RecipeFunction` takes any.
    'conv-gan': convGan as unknown as RecipeFunction,
  },
  made: { ...dense.made, ...convolutional.made, ...critic.made },
};
