/** A GAN of dense layers: the built-in recipes `gan` and `gan-seed`. */
import {
  defineRecipe,
  elementCount,
  type OptimizerSpec,
  type RecipeFunction,
} from '@lockstep/shared';
import { denseNetwork } from '../../layers/dense-network.ts';
import { ganPhases } from './gan-phases.ts';

export interface GanSettings {
  readonly name: string;
  readonly slope: number;
  readonly batchSize: number;
  readonly epochs: number;
  /** How many times as large a batch is on GPUs, in as many steps. */
  readonly gpuFactor?: number;
  readonly optimizer: OptimizerSpec;
}

const noiseLength = 100;

export function gan({
  name,
  batchSize,
  epochs: mnistEpochs,
  gpuFactor,
  optimizer,
  slope,
}: GanSettings): RecipeFunction {
  return defineRecipe(({ real: { shape }, samples }) => {
    const pixels = elementCount(shape);
    // At least as many steps as on the 60,000 images of MNIST.
    const epochs = mnistEpochs * Math.max(1, 60_000 / samples);
    return defineRecipe({
      name,
      batchSize,
      topology: 'star',
      epochs,
      ...(gpuFactor && { onGpu: { batchSize: gpuFactor * batchSize, epochs: gpuFactor * epochs } }),
      real: { shape: [pixels], range: [-1, 1] },
      inputs: { z: { shape: [noiseLength], distribution: 'normal' } },
      networks: {
        generator: (tf) =>
          denseNetwork(tf, 'generator', [noiseLength, 128, 256, 512, pixels], {
            slope,
            output: { activation: 'tanh' },
          }),
        discriminator: (tf) =>
          denseNetwork(tf, 'discriminator', [pixels, 512, 256, 128, 1], { slope }),
      },
      phases: ganPhases,
      optimizers: { generator: optimizer, discriminator: optimizer },
      qualityImages: 1024,
      generate: ({ networks, z }) => networks.generator(z),
    });
  });
}
