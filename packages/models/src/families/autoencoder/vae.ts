/**
 * A variational autoencoder (Kingma & Welling 2013, arXiv:1312.6114) with the paper's sizes for
 * MNIST. The encoder gives the mean and variance of each image's codes, and the decoder the
 * probability that each pixel is white. The loss is the negative lower bound on the likelihood
 * (equation 10), in nats per image: the cross-entropy of the pixels, plus the codes' KL divergence
 * from the normal distribution.
 */
import {
  type Apply,
  defineRecipe,
  elementCount,
  type Scalar,
  type Tensor,
  type Tensor4D,
  type Tf,
} from '@lockstep/shared';

const hidden = 500;
const codeLength = 20;

export const vae = defineRecipe(({ real, samples }) => {
  const shape = real.shape as readonly [height: number, width: number, channels: number];
  const pixels = elementCount(shape);
  return defineRecipe({
    name: 'vae',
    batchSize: 128,
    // At least as many steps as on the 60,000 images of MNIST.
    epochs: 20 * Math.max(1, 60_000 / samples),
    real: { shape: [pixels], range: [0, 1] },
    inputs: { noise: { shape: [codeLength], distribution: 'normal' } },
    networks: {
      encoder(tf) {
        const image = tf.input({ name: 'image', shape: [pixels] });
        const features = tf.layers
          .dense({ name: 'hidden', units: hidden, activation: 'tanh' })
          .apply(image);
        const outputs = ['mean', 'log-variance'].map(
          (name) => tf.layers.dense({ name, units: codeLength }).apply(features) as typeof image,
        );
        return tf.model({ name: 'encoder', inputs: image, outputs });
      },
      decoder: (tf) =>
        tf.sequential({
          name: 'decoder',
          layers: [
            tf.layers.dense({
              name: 'hidden',
              units: hidden,
              activation: 'tanh',
              inputShape: [codeLength],
            }),
            tf.layers.dense({ name: 'logits', units: pixels }),
          ],
        }),
    },
    phases: [
      {
        name: 'autoencoder',
        updates: ['encoder', 'decoder'],
        inputs: ['real', 'noise'],
        loss({ tf, networks, real, noise }) {
          const { reconstruction, divergence } = lossTerms(tf, networks, real, noise);
          return {
            loss: tf.add(reconstruction, divergence),
            metrics: { reconstruction, divergence },
          };
        },
      },
    ],
    evaluations: [
      {
        name: 'test',
        inputs: ['real', 'noise'],
        metrics({ tf, networks, real, noise }) {
          const { reconstruction, divergence, mean } = lossTerms(tf, networks, real, noise);
          const restored: Tensor = tf.sigmoid(networks.decoder(mean));
          const squaredError: Scalar = tf.mean(tf.square(tf.sub(restored, real)));
          return {
            elbo: tf.neg(tf.add(reconstruction, divergence)),
            squaredError,
            ssim: structuralSimilarity(tf, restored, real, shape),
          };
        },
      },
    ],
    optimizers: {
      encoder: { kind: 'adam', learningRate: 1e-3 },
      decoder: { kind: 'adam', learningRate: 1e-3 },
    },
    generate: ({ tf, networks, noise }) => tf.sigmoid(networks.decoder(noise)),
  });
});

function lossTerms(
  tf: Tf,
  networks: Readonly<Record<'encoder' | 'decoder', Apply>>,
  real: Tensor,
  noise: Tensor,
) {
  const [mean, logVariance] = networks.encoder<[Tensor, Tensor]>(real);
  const code = tf.add(mean, tf.mul(tf.exp(tf.mul(logVariance, 0.5)), noise));
  const logits = networks.decoder(code);
  // The cross-entropy -(x log p + (1 - x) log(1 - p)), with p = sigmoid(logit), is softplus(logit) -
  // x * logit.
  const reconstruction = perImage(tf, tf.sub(tf.softplus(logits), tf.mul(real, logits)));
  const terms = tf.sub(tf.sub(tf.add(tf.square(mean), tf.exp(logVariance)), logVariance), 1);
  return { reconstruction, divergence: perImage(tf, tf.mul(terms, 0.5)), mean };
}

function perImage(tf: Tf, values: Tensor): Scalar {
  return tf.mean(tf.sum(values, 1));
}

/**
 * Structural similarity (SSIM, 1 for equal images) over windows of 7 x 7 pixels: Wang, Bovik,
 * Sheikh & Simoncelli 2004, equation 13.
 */
function structuralSimilarity(
  tf: Tf,
  a: Tensor,
  b: Tensor,
  shape: readonly [number, number, number],
): Scalar {
  const c1 = 0.01 ** 2;
  const c2 = 0.03 ** 2;
  const windows = (values: Tensor): Tensor =>
    tf.avgPool<Tensor4D>(tf.reshape(values, [-1, ...shape]), 7, 1, 'valid');
  const meanA = windows(a);
  const meanB = windows(b);
  const squares = tf.add(tf.square(meanA), tf.square(meanB));
  const product = tf.mul(meanA, meanB);
  const variances = tf.sub(windows(tf.add(tf.square(a), tf.square(b))), squares);
  const covariance = tf.sub(windows(tf.mul(a, b)), product);
  const similarity = tf.mul(tf.add(tf.mul(product, 2), c1), tf.add(tf.mul(covariance, 2), c2));
  return tf.mean(tf.div(similarity, tf.mul(tf.add(squares, c1), tf.add(variances, c2))));
}
