/**
 * Draws digits of all ten classes after a minute of training on two cores: a variational
 * autoencoder whose decoder is also the generator of a GAN (Larsen et al. 2016, arXiv:1512.09300).
 * The autoencoder learns quickly, and the GAN's loss makes its blurred digits sharp.
 *
 * Unlike in the paper, the reconstruction error is that of pixels, not of the discriminator's
 * features, and all networks get the label.
 */
import {
  defineRecipe,
  elementCount,
  type Recipe,
  type RecipeArguments,
  type Scalar,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { denseNetwork } from '../../layers/dense-network.ts';
import { discriminatorLoss, discriminatorScores, generatorLoss } from '../../layers/gan-losses.ts';

const codeLength = 8;
/**
 * The one-hot label is multiplied by this. With 1, it would have little effect beside the latent
 * code.
 */
const labelScale = 8;
/**
 * Weight of the KL divergence. With a quarter of it, more drawn images show no digit; with 5, all
 * images of a digit look alike.
 */
const divergenceWeight = 3;
/**
 * Weight of the generator's GAN loss. With twice as much, images are a little sharper, and more
 * show no digit.
 */
const adversarialWeight = 6;
/**
 * The noise is multiplied by this when images are drawn. Latent codes near the mean give typical
 * digits.
 */
const noiseScale = 0.8;
const kernelInitializer = 'heUniform';
const optimizer = {
  kind: 'adam',
  learningRate: 4e-3,
  beta1: 0.5,
  schedule: { kind: 'cosine', to: 0.01 },
} as const;

export const digits = defineRecipe(recipeFor, {}, { optionalClasses: true });

function recipeFor({ data: { image, label }, samples }: RecipeArguments): Recipe {
  const pixels = elementCount(image.shape);
  // `tf.oneHot` needs two classes, and the data may have one.
  const classes = Math.max(2, label.classes);
  const withLabel = (tf: Tf, rows: Tensor, label: Tensor): Tensor =>
    tf.concat([rows, tf.mul(tf.cast(tf.oneHot(label, classes), 'float32'), labelScale)], 1);
  return defineRecipe({
    name: 'digits',
    batchSize: 64,
    // At least as many steps as on the 60,000 images of MNIST.
    epochs: 2 * Math.max(1, 60_000 / samples),
    data: { image: { shape: [pixels], range: [0, 1] }, label },
    inputs: { noise: { shape: [codeLength], distribution: 'normal' } },
    networks: {
      encoder: (tf) =>
        denseNetwork(tf, 'encoder', [pixels + classes, 256, 2 * codeLength], { kernelInitializer }),
      generator: (tf) =>
        denseNetwork(tf, 'generator', [codeLength + classes, 128, 256, pixels], {
          kernelInitializer,
          output: { activation: 'sigmoid' },
        }),
      discriminator: (tf) =>
        denseNetwork(tf, 'discriminator', [pixels + classes, 128, 1], { kernelInitializer }),
    },
    phases: [
      {
        name: 'discriminator',
        updates: 'discriminator',
        inputs: ['image', 'label', 'noise'],
        loss({ tf, networks, image, label, noise }) {
          const fake = networks.generator(withLabel(tf, noise, label));
          const realLogits = networks.discriminator(withLabel(tf, image, label));
          const fakeLogits = networks.discriminator(withLabel(tf, fake, label));
          return {
            loss: discriminatorLoss(tf, realLogits, fakeLogits),
            metrics: discriminatorScores(tf, realLogits, fakeLogits),
          };
        },
      },
      {
        name: 'generator',
        updates: ['encoder', 'generator'],
        inputs: ['image', 'label', 'noise'],
        loss({ tf, networks, image, label, noise }) {
          const [mean, logVariance] = tf.split(
            networks.encoder(withLabel(tf, image, label)),
            2,
            1,
          ) as [Tensor, Tensor];
          const code = tf.add(mean, tf.mul(tf.exp(tf.mul(logVariance, 0.5)), noise));
          const restored = networks.generator(withLabel(tf, code, label));
          const reconstruction = perImage(tf, tf.square(tf.sub(restored, image)));
          const divergence = klDivergence(tf, mean, logVariance);
          const restoredLogits = networks.discriminator(withLabel(tf, restored, label));
          const adversarial = generatorLoss(tf, restoredLogits);
          const weighted = tf.add(
            tf.mul(divergence, divergenceWeight),
            tf.mul(adversarial, adversarialWeight),
          );
          return {
            loss: tf.add(reconstruction, weighted),
            metrics: { reconstruction, divergence, deception: adversarial },
          };
        },
      },
    ],
    optimizers: { encoder: optimizer, generator: optimizer, discriminator: optimizer },
    conditionedOn: 'label',
    generate: ({ tf, networks, noise, label }) =>
      networks.generator(withLabel(tf, tf.mul(noise, noiseScale), label)),
  });
}

/**
 * Computes the KL divergence between the distribution of the codes and the normal distribution that
 * new codes are drawn from.
 */
function klDivergence(tf: Tf, mean: Tensor, logVariance: Tensor): Scalar {
  const terms = tf.sub(tf.sub(tf.add(tf.square(mean), tf.exp(logVariance)), logVariance), 1);
  return perImage(tf, tf.mul(terms, 0.5));
}

function perImage(tf: Tf, values: Tensor): Scalar {
  return tf.mean(tf.sum(values, 1));
}
