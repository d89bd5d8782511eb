/**
 * An adversarial autoencoder (Makhzani et al. 2015, arXiv:1511.05644). An encoder turns each image
 * into a code, and a decoder restores the image. A discriminator learns to tell codes from normal
 * noise, and the encoder to make codes that look like noise. So the decoder turns noise into new
 * images. They are smooth, since no GAN loss judges pixels.
 *
 * Unlike in the paper, the encoder's two losses are one update, codes have a standard deviation of
 * 1, not 5, and Adam is the optimizer.
 */
import { defineRecipe, elementCount, type Scalar, type Tensor, type Tf } from '@lockstep/shared';
import { denseNetwork } from '../../layers/dense-network.ts';
import { discriminatorLoss, discriminatorScores, generatorLoss } from '../../layers/gan-losses.ts';

const batchSize = 128;
const codeLength = 8;
/**
 * Weight of the encoder's GAN loss beside squared errors summed over an image. With 1, some images
 * were blends of two digits.
 */
const adversarialWeight = 4;

export const aae = defineRecipe(({ real, samples }) => {
  const pixels = elementCount(real.shape);
  // At least as many steps as on the 60,000 images of MNIST.
  const epochs = 8 * Math.max(1, 60_000 / samples);
  // A step reads two batches, one for each phase.
  const steps = Math.floor((epochs * samples) / (2 * batchSize));
  const optimizer = {
    kind: 'adam',
    learningRate: 2e-3,
    beta1: 0.5,
    schedule: { kind: 'cosine', steps, to: 0.01 },
  } as const;
  return defineRecipe({
    name: 'aae',
    batchSize,
    epochs,
    real: { shape: [pixels], range: [0, 1] },
    inputs: { z: { shape: [codeLength], distribution: 'normal' } },
    networks: {
      encoder: (tf) => denseNetwork(tf, 'encoder', [pixels, 512, 512, codeLength]),
      decoder: (tf) =>
        denseNetwork(tf, 'decoder', [codeLength, 512, 512, pixels], {
          output: { activation: 'sigmoid' },
        }),
      discriminator: (tf) => denseNetwork(tf, 'discriminator', [codeLength, 512, 512, 1]),
    },
    phases: [
      {
        name: 'discriminator',
        updates: 'discriminator',
        inputs: ['real', 'z'],
        loss({ tf, networks, real, z }) {
          // Noise takes the part of the real data, and codes that of the generated data.
          const noiseLogits = networks.discriminator(z);
          const codeLogits = networks.discriminator(networks.encoder(real));
          return {
            loss: discriminatorLoss(tf, noiseLogits, codeLogits),
            metrics: discriminatorScores(tf, noiseLogits, codeLogits),
          };
        },
      },
      {
        name: 'autoencoder',
        updates: ['encoder', 'decoder'],
        inputs: ['real'],
        loss({ tf, networks, real }) {
          const code = networks.encoder(real);
          const reconstruction = squaredError(tf, networks.decoder(code), real);
          const adversarial = generatorLoss(tf, networks.discriminator(code));
          return {
            loss: tf.add(reconstruction, tf.mul(adversarial, adversarialWeight)),
            metrics: { reconstruction, deception: adversarial },
          };
        },
      },
    ],
    evaluations: [
      {
        name: 'test',
        inputs: ['real'],
        metrics: ({ tf, networks, real }) => ({
          reconstruction: squaredError(tf, networks.decoder(networks.encoder(real)), real),
        }),
      },
    ],
    optimizers: { encoder: optimizer, decoder: optimizer, discriminator: optimizer },
    generate: ({ networks, z }) => networks.decoder(z),
  });
});

function squaredError(tf: Tf, restored: Tensor, real: Tensor): Scalar {
  return tf.mean(tf.sum(tf.square(tf.sub(restored, real)), 1));
}
