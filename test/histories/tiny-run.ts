/** A GAN of a few hundred weights with its data, whose features a history draws. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { npy } from '../../packages/data/src/testing.ts';

export interface RecipeFeatures {
  /** Source text that is added to the generator's optimizer. */
  readonly optimizer?: string;
  readonly hasBatchNorm?: boolean;
}

/** The validation loss swings, so that the best step and an early stop can be anywhere. */
const recipeWith = ({ optimizer = '', hasBatchNorm = false }: RecipeFeatures): string => `
const mlp = (inputs, units) => (tf) => tf.sequential({ layers: [
  tf.layers.dense({ name: 'hidden', units: 3, inputShape: [inputs], activation: 'tanh' }),
  ${hasBatchNorm ? "tf.layers.batchNormalization({ name: 'norm' })," : ''}
  tf.layers.dense({ name: 'out', units }),
] });
const onReal = ({ tf, networks, real }) => networks.discriminator(tf.reshape(real, [-1, 64]));
const onFake = ({ networks, z }) => networks.discriminator(networks.generator(z));
const mse = ({ tf }, scores, target) => tf.mean(tf.square(tf.sub(scores, target)));
export default {
  name: 'tiny', batchSize: 6, epochs: 1, gridRows: 1,
  real: { shape: [8, 8, 1], range: [-1, 1] },
  inputs: { z: { shape: [2], distribution: 'normal' } },
  networks: { generator: mlp(2, 64), discriminator: mlp(64, 1) },
  phases: [
    { name: 'd', updates: 'discriminator', inputs: ['real', 'z'], loss: (c) => ({ loss: c.tf.add(mse(c, onReal(c), 1), mse(c, onFake(c), 0)) }) },
    { name: 'g', updates: 'generator', inputs: ['z'], loss: (c) => ({ loss: mse(c, onFake(c), 1) }) },
  ],
  evaluations: [{ name: 'test', inputs: ['real'], metrics: (c) => ({ loss: c.tf.mean(c.tf.sin(c.tf.mul(onReal(c), 50))) }) }],
  optimizers: {
    generator: { kind: 'adam', learningRate: 0.04, ${optimizer} },
    discriminator: { kind: 'sgd', learningRate: 0.01, schedule: { kind: 'step', every: 1e6, factor: 0.5 } },
  },
  generate: ({ tf, networks, z }) => tf.reshape(tf.tanh(networks.generator(z)), [-1, 8, 8, 1]),
};`;

/** Writes the recipe and the data into a folder, and returns the flags of a run on them. */
export async function writeTinyRun(
  folder: string,
  features: RecipeFeatures = {},
): Promise<string[]> {
  const [recipe, data] = [join(folder, 'tiny.mjs'), join(folder, 'images.npy')];
  const pixels = Uint8Array.from({ length: 50 * 64 }, (_, index) => (index * index) % 251);
  await writeFile(recipe, recipeWith(features));
  await writeFile(data, npy('|u1', [50, 8, 8], pixels));
  return ['--recipe', recipe, '--data', data, '--hold-out=0.2', '--shards=2'];
}
