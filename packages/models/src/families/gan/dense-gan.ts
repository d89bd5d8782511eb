/**
 * A GAN of dense layers that draws cleaner digits than `gan`:
 *
 * - Its discriminator has a gradient penalty, on real and on generated images (Mescheder, Geiger &
 *   Nowozin, ICML 2018). Without it, the discriminator may reward single bright pixels, which the
 *   generator then draws as speckle.
 * - Images are drawn with a moving average of the generator's weights, which evens out the random
 *   part of its updates.
 */
import { defineRecipe, elementCount, type Scalar, type Tensor, type Tf } from '@lockstep/shared';
import { denseNetwork } from '../../layers/dense-network.ts';
import { discriminatorLoss, discriminatorScores, generatorLoss } from '../../layers/gan-losses.ts';

const noiseLength = 100;
const penaltyWeight = 0.25;
const slope = 0.2;
const optimizer = { kind: 'adam', learningRate: 1e-3, beta1: 0.5 } as const;

export const denseGan = defineRecipe(({ real: { shape }, samples }) => {
  const pixels = elementCount(shape);
  return defineRecipe({
    name: 'dense-gan',
    batchSize: 128,
    topology: 'star',
    // At least as many steps as on the 60,000 images of MNIST.
    epochs: 15 * Math.max(1, 60_000 / samples),
    real: { shape: [pixels], range: [-1, 1] },
    inputs: { z: { shape: [noiseLength], distribution: 'normal' } },
    networks: {
      generator: (tf) => {
        // A bias of -1 makes the first images dark, so that the background becomes black and not
        // grey.
        const biasInitializer = tf.initializers.constant({ value: -1 });
        const output = { activation: 'tanh', biasInitializer } as const;
        return denseNetwork(tf, 'generator', [noiseLength, 128, 256, 512, pixels], {
          slope,
          output,
        });
      },
      discriminator: (tf) =>
        denseNetwork(tf, 'discriminator', [pixels, 512, 256, 128, 1], { slope }),
    },
    phases: [
      {
        name: 'discriminator',
        updates: 'discriminator',
        inputs: ['real', 'z'],
        loss({ tf, networks, real, z }) {
          const discriminate = tf.valueAndGrad((images: Tensor): Tensor =>
            networks.discriminator(images),
          );
          const onReal = discriminate(real);
          const onFake = discriminate(networks.generator(z));
          const adversarial = discriminatorLoss(tf, onReal.value, onFake.value);
          const penalty = tf.add<Scalar>(
            squaredNorm(tf, onReal.grad),
            squaredNorm(tf, onFake.grad),
          );
          return {
            loss: tf.add(adversarial, tf.mul(penalty, penaltyWeight)),
            metrics: { penalty, ...discriminatorScores(tf, onReal.value, onFake.value) },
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
      generator: { ...optimizer, average: { decay: 0.999 } },
      discriminator: optimizer,
    },
    qualityImages: 1024,
    generate: ({ networks, z }) => networks.generator(z),
  });
});

function squaredNorm(tf: Tf, rows: Tensor): Scalar {
  return tf.mean(tf.sum(tf.square(rows), 1));
}
