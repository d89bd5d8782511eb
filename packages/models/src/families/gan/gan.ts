/** The textbook GAN of dense layers. */
import { defineRecipe, elementCount } from '@lockstep/shared';
import { denseNetwork } from '../../layers/dense-network.ts';
import { ganPhases } from './gan-phases.ts';

const noiseLength = 100;
const slope = 0.2;
const batchSize = 256;
/** How many times as large a batch is on GPUs, in as many steps. */
const gpuFactor = 4;
// Chosen by the images after 8 epochs. With beta1 0.9, the generator stopped learning within two
// epochs, at several rates and batch sizes. A rate of 1e-3 gave clearer digits after 4 epochs than
// 5e-4 after 8.
const optimizer = { kind: 'adam', learningRate: 1e-3, beta1: 0.5 } as const;

export const gan = defineRecipe(({ real: { shape }, samples }) => {
  const pixels = elementCount(shape);
  // At least as many steps as on the 60,000 images of MNIST.
  const epochs = 8 * Math.max(1, 60_000 / samples);
  return defineRecipe({
    name: 'gan',
    batchSize,
    topology: 'star',
    epochs,
    onGpu: { batchSize: gpuFactor * batchSize, epochs: gpuFactor * epochs },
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
