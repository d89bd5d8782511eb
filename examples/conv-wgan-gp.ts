/**
 * A GAN of your own in strict TypeScript: a convolutional Wasserstein GAN with a gradient penalty
 * (Gulrajani et al., "Improved Training of Wasserstein GANs", 2017). The generator has layers that
 * TensorFlow.js lacks, and the critic pools under the penalty.
 *
 *     coordinator --spawn --recipe examples/conv-wgan-gp.ts
 *     coordinator export --format onnx --to digits
 *
 * It trains on MNIST, or with --data on images whose sides are multiples of 4.
 */
import { defineRecipe, lambdaLayer, type Tensor, type Tensor4D, type Tf } from 'lockstep';

const noiseLength = 64;
const penaltyWeight = 10;
const adam = { kind: 'adam', learningRate: 1e-3, beta1: 0, beta2: 0.9 } as const;

/** Normalizes each channel of each image, and then scales and shifts it by trained weights. */
function instanceNormalization(tf: Tf, name: string) {
  return lambdaLayer(
    tf,
    (x: Tensor4D, weight) => {
      const gamma = weight('gamma', [x.shape[3]], tf.initializers.ones());
      const beta = weight('beta', [x.shape[3]], tf.initializers.zeros());
      const { mean, variance } = tf.moments(x, [1, 2], true);
      return x.sub(mean).mul(variance.add(1e-5).rsqrt()).mul(gamma).add(beta);
    },
    { name },
  );
}

/** Adds a border of one pixel that mirrors the image. */
const reflectionPadding = (tf: Tf) =>
  lambdaLayer(tf, (x) => {
    const paddings = [0, 1, 1, 0].map((size): [number, number] => [size, size]);
    return tf.mirrorPad(x, paddings, 'reflect');
  });

/** Doubles the height and the width: four channels become a square of four pixels. */
const pixelShuffle = (tf: Tf) => lambdaLayer(tf, (x: Tensor4D) => tf.depthToSpace(x, 2));

export default defineRecipe(({ real: { shape } }) => {
  const [height, width, channels] = shape as [number, number, number];
  if (height % 4 !== 0 || width % 4 !== 0)
    throw new Error(`the sides of its images must be multiples of 4, not ${height} x ${width}`);
  return defineRecipe({
    name: 'conv-wgan-gp',
    batchSize: 32,
    epochs: 5,
    real: { shape, range: [-1, 1] },
    inputs: {
      z: { shape: [noiseLength], distribution: 'normal' },
      // Where between a real and a generated image the penalty measures the critic's slope.
      share: { shape: [1, 1, 1], distribution: 'uniform' },
    },
    networks: {
      generator: (tf) =>
        tf.sequential({
          layers: [
            tf.layers.dense({
              name: 'seed',
              inputShape: [noiseLength],
              units: (height / 4) * (width / 4) * 32,
              activation: 'relu',
            }),
            tf.layers.reshape({ targetShape: [height / 4, width / 4, 32] }),
            reflectionPadding(tf),
            tf.layers.conv2d({ name: 'up1', filters: 4 * 16, kernelSize: 3 }),
            pixelShuffle(tf),
            instanceNormalization(tf, 'norm'),
            tf.layers.reLU(),
            reflectionPadding(tf),
            tf.layers.conv2d({
              name: 'up2',
              filters: 4 * channels,
              kernelSize: 3,
              activation: 'tanh',
            }),
            pixelShuffle(tf),
          ],
        }),
      // No batch normalization here: the penalty needs each image's own gradient.
      critic: (tf) =>
        tf.sequential({
          layers: [
            tf.layers.inputLayer({ inputShape: [...shape] }),
            ...[8, 16].flatMap((filters, index) => [
              tf.layers.conv2d({
                name: `down${index + 1}`,
                filters,
                kernelSize: 3,
                padding: 'same',
              }),
              tf.layers.leakyReLU({ alpha: 0.2 }),
              tf.layers.averagePooling2d({ poolSize: 2 }),
            ]),
            tf.layers.flatten(),
            tf.layers.dense({ name: 'hidden', units: 128 }),
            tf.layers.leakyReLU({ alpha: 0.2 }),
            tf.layers.dense({ name: 'score', units: 1 }),
          ],
        }),
    },
    phases: [
      {
        name: 'critic',
        updates: 'critic',
        repeat: 5,
        inputs: ['real', 'z', 'share'],
        loss({ tf, networks: { generator, critic }, real, z, share }) {
          const fake = generator(z);
          const between = real.add(fake.sub(real).mul(share));
          const slopes = tf.grad((images: Tensor) => critic(images).sum())(between);
          // The square root has no finite gradient at 0.
          const norms = slopes.square().sum([1, 2, 3]).add(1e-12).sqrt();
          const penalty = norms.sub(1).square().mean();
          const distance = critic(real).mean().sub(critic(fake).mean());
          return { loss: penalty.mul(penaltyWeight).sub(distance), metrics: { distance, penalty } };
        },
      },
      {
        name: 'generator',
        updates: 'generator',
        inputs: ['z'],
        loss: ({ networks: { generator, critic }, z }) => ({
          loss: critic(generator(z)).mean().neg(),
        }),
      },
    ],
    optimizers: { generator: adam, critic: adam },
    generate: ({ networks, z }) => networks.generator(z),
  });
});
