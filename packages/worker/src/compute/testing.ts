/** A recipe and a backend that are small and quick, for the tests of this folder. */
import { createRequire } from 'node:module';
import {
  type Apply,
  defineRecipe,
  initialFlat,
  type Recipe,
  streams,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';
import { createCompute } from './compute.ts';
import type { LocalCompute } from './compute-interface.ts';
import type { ComputeOptions } from './compute-context.ts';

export const tf = createRequire(import.meta.url)('@tensorflow/tfjs') as Tf;
await tf.setBackend('cpu');
export const cpu: Backend = { name: 'cpu', device: 'cpu', tf, compile: (eager) => eager };

/**
 * A GAN of 4 pixels, small enough for TF.js's plain JavaScript backend. Nonlinear, so that
 * gradients depend on everything.
 */
export const tiny = defineRecipe({
  name: 'tiny',
  batchSize: 10,
  epochs: 1,
  real: { shape: [2, 2], range: [-1, 1] },
  inputs: {
    dice: { shape: [1], distribution: 'uniform' },
    z: { shape: [3], distribution: 'normal' },
  },
  networks: {
    generator: (library) =>
      library.sequential({
        layers: [
          library.layers.dense({ units: 5, activation: 'tanh', name: 'hidden', inputShape: [3] }),
          library.layers.dense({ units: 4, activation: 'tanh', name: 'output' }),
          library.layers.reshape({ targetShape: [2, 2], name: 'picture' }),
        ],
      }),
    discriminator: (library) =>
      library.sequential({
        layers: [
          library.layers.flatten({ inputShape: [2, 2], name: 'pixels' }),
          library.layers.dense({ units: 6, activation: 'sigmoid', name: 'hidden' }),
          library.layers.dense({ units: 1, name: 'output' }),
        ],
      }),
  },
  phases: [
    {
      name: 'discriminator',
      updates: 'discriminator',
      inputs: ['real', 'z', 'dice'],
      loss({ tf: library, networks, real, z, dice }) {
        const score = networks.discriminator(real);
        const fake = networks.discriminator(networks.generator(z));
        return {
          loss: library.softplus(score.neg()).mean().add(library.softplus(fake).mean()),
          metrics: { score: score.mean(), dice: dice.mean() },
        };
      },
    },
    {
      name: 'generator',
      updates: 'generator',
      inputs: ['z'],
      loss: ({ tf: library, networks, z }) => ({
        loss: library.softplus(networks.discriminator(networks.generator(z)).neg()).mean(),
      }),
    },
  ],
  optimizers: {
    generator: { kind: 'sgd', learningRate: 1 },
    discriminator: { kind: 'sgd', learningRate: 1 },
  },
  generate: ({ networks, z }) => networks.generator(z),
});

type Options = Partial<
  Pick<ComputeOptions, 'recipe' | 'backend'> & Omit<ComputeOptions['run'], 'recipe'>
>;

/** Creates a `Compute` for a test, with initial weights of version 0. */
export async function ready({
  recipe = tiny,
  backend = cpu,
  seed = 7,
  ...run
}: Options = {}): Promise<LocalCompute> {
  const compute = await createCompute({
    backend,
    recipe,
    run: { seed, batchSize: 10, shardCount: 4, ...run },
  });
  for (const [network, manifest] of Object.entries(compute.manifests)) {
    compute.setWeights(network, 0, initialFlat(manifest, seed, streams.initialWeights));
  }
  return compute;
}

/**
 * The argument of a loss function in these tests: the general types do not know one recipe's names.
 */
export type Context = {
  readonly tf: Tf;
  readonly networks: Record<string, Apply>;
  readonly z: Tensor;
  readonly real?: Tensor;
};
export type Loss = Recipe['phases'][number]['loss'];
