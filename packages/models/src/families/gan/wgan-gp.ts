/**
 * A Wasserstein GAN with gradient penalty (Gulrajani et al. 2017, arXiv:1704.00028, algorithm 1
 * with its settings). The critic estimates the Wasserstein distance between real and generated
 * images. This requires gradients of norm 1 at most, so the penalty draws their norms towards 1, at
 * random points between real and generated images (equation 3).
 *
 * The critic has no batch normalization, since each image has its own gradient (section 4).
 */
import { defineRecipe, elementCount, type RecipeFunction, type Scalar } from '@lockstep/shared';
import { denseNetwork } from '../../layers/dense-network.ts';

const noiseLength = 100;
const penaltyWeight = 10;
const hidden = { slope: 0.2, kernelInitializer: 'heNormal' } as const;
const optimizer = { kind: 'adam', learningRate: 1e-4, beta1: 0, beta2: 0.9 } as const;

/** Makes the recipe `wgan-gp`. `width`: number of units in each hidden layer. */
export function wganGp(width: number): RecipeFunction {
  return defineRecipe(({ real: { shape }, samples }) => {
    const pixels = elementCount(shape);
    return defineRecipe({
      name: 'wgan-gp',
      batchSize: 64,
      topology: 'star',
      // At least as many steps as on the 60,000 images of MNIST.
      epochs: 8 * Math.max(1, 60_000 / samples),
      real: { shape: [pixels], range: [-1, 1] },
      inputs: {
        z: { shape: [noiseLength], distribution: 'normal' },
        /**
         * Share of the generated image in the mixture with a real one at which the penalty is
         * computed: 1 - epsilon in the paper.
         */
        share: { shape: [1], distribution: 'uniform' },
      },
      networks: {
        generator: (tf) =>
          denseNetwork(tf, 'generator', [noiseLength, width, width, width, pixels], {
            ...hidden,
            output: { activation: 'tanh' },
          }),
        critic: (tf) => denseNetwork(tf, 'critic', [pixels, width, width, width, 1], hidden),
      },
      phases: [
        {
          name: 'critic',
          updates: 'critic',
          repeat: 5,
          inputs: ['real', 'z', 'share'],
          loss({ tf, networks, real, z, share }) {
            const fake = networks.generator(z);
            const between = tf.add(real, tf.mul(share, tf.sub(fake, real)));
            const gradients = tf.grad((images) => tf.sum(networks.critic(images)))(between);
            // 1e-12, since the square root has no finite gradient at 0.
            const norms = tf.sqrt(tf.add(tf.sum(tf.square(gradients), 1), 1e-12));
            const penalty = tf.mean<Scalar>(tf.square(tf.sub(norms, 1)));
            const distance = tf.sub<Scalar>(
              tf.mean(networks.critic(real)),
              tf.mean(networks.critic(fake)),
            );
            return {
              loss: tf.sub(tf.mul(penalty, penaltyWeight), distance),
              metrics: { distance, penalty },
            };
          },
        },
        {
          name: 'generator',
          updates: 'generator',
          inputs: ['z'],
          loss: ({ tf, networks, z }) => ({
            loss: tf.neg(tf.mean(networks.critic(networks.generator(z)))),
          }),
        },
      ],
      optimizers: { generator: optimizer, critic: optimizer },
      qualityImages: 1024,
      generate: ({ networks, z }) => networks.generator(z),
    });
  });
}
