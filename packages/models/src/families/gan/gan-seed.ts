/**
 * A GAN of dense layers with plain ReLUs. Its training makes up for them:
 *
 * - The discriminator has the R1 gradient penalty (Mescheder, Geiger & Nowozin, ICML 2018), which
 *   keeps the variety of the images.
 * - Hidden layers have He's initial weights (He et al., ICCV 2015). With Glorot's, the noise fades
 *   from layer to layer, and the first images are nearly all the same.
 * - The learning rates warm up, and the discriminator's is the lower one. Most pixels are -1, so a
 *   large update moves a unit of its first layer below 0 for all images, where it stays.
 * - Images are generated with an exponential moving average (EMA) of the generator's weights.
 */
import { defineRecipe, elementCount, type Tensor } from '@lockstep/shared';
import { denseNetwork } from '../../layers/dense-network.ts';
import { discriminatorLoss, discriminatorScores, generatorLoss } from '../../layers/gan-losses.ts';

const noiseLength = 100;
/** Half of R1's gamma. */
const penaltyWeight = 0.5;
const kernelInitializer = 'heNormal';
const adam = {
  kind: 'adam',
  beta1: 0.5,
  beta2: 0.99,
  schedule: { kind: 'constant', warmupSteps: 100 },
} as const;

export const ganSeed = defineRecipe(({ real: { shape }, samples }) => {
  const pixels = elementCount(shape);
  return defineRecipe({
    name: 'gan-seed',
    batchSize: 64,
    topology: 'star',
    // At least as many steps as on the 60,000 images of MNIST.
    epochs: 5 * Math.max(1, 60_000 / samples),
    real: { shape: [pixels], range: [-1, 1] },
    inputs: { z: { shape: [noiseLength], distribution: 'normal' } },
    networks: {
      generator: (tf) =>
        denseNetwork(tf, 'generator', [noiseLength, 128, 256, 512, pixels], {
          kernelInitializer,
          // A bias of -1 makes the first images dark, like the background of digits.
          output: { activation: 'tanh', biasInitializer: tf.initializers.constant({ value: -1 }) },
        }),
      discriminator: (tf) =>
        denseNetwork(tf, 'discriminator', [pixels, 512, 256, 128, 1], { kernelInitializer }),
    },
    phases: [
      {
        name: 'discriminator',
        updates: 'discriminator',
        inputs: ['real', 'z'],
        loss({ tf, networks, real, z }) {
          const { value: realLogits, grad } = tf.valueAndGrad((images: Tensor): Tensor =>
            networks.discriminator(images),
          )(real);
          const fakeLogits = networks.discriminator(networks.generator(z));
          const adversarial = discriminatorLoss(tf, realLogits, fakeLogits);
          const penalty = tf.mean(tf.sum(tf.square(grad), 1));
          return {
            loss: tf.add(adversarial, tf.mul(penalty, penaltyWeight)),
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
    ],
    optimizers: {
      generator: { ...adam, learningRate: 1e-3, average: { decay: 0.999, warmup: true } },
      discriminator: { ...adam, learningRate: 5e-4 },
    },
    qualityImages: 1024,
    generate: ({ networks, z }) => networks.generator(z),
  });
});
