/**
 * A diffusion model, trained by flow matching (Lipman et al. 2023, arXiv:2210.02747). Images are
 * mixed with noise by an angle from 0 (noise) to pi / 2 (image):
 *
 *     mixture(angle)  =  cos(angle) * noise + sin(angle) * image
 *     velocity(angle) = -sin(angle) * noise + cos(angle) * image
 *
 * The network predicts the velocity, the derivative of the mixture, from the mixture and its angle.
 * Following it from noise draws an image.
 *
 * These mixtures are those of Albergo & Vanden-Eijnden (ICLR 2023); Salimans & Ho (ICLR 2022) call
 * the velocity v. Pixels are standardized, so mixtures and velocities have mean 0 and deviation 1
 * at every angle.
 */
import {
  type Apply,
  defineRecipe,
  iterate,
  type LayersModel,
  type Scalar,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { chain, type Features } from '../../layers/chain.ts';
import { frequencies, layersOf, mixer, wavesOf } from './u-net.ts';

const batchSize = 64;
/**
 * Number of the network's channels at half of the image's resolution. At a quarter, there are twice
 * as many.
 */
const channels = 32;
type Shape = readonly [height: number, width: number, channels: number];
/** Number of steps from noise to an image. Each calls the network twice. */
const drawingSteps = 12;

export const diffusion = defineRecipe(({ real, samples }) => {
  const shape = real.shape as Shape;
  const [height, width] = shape;
  if (height % 4 > 0 || width % 4 > 0)
    throw new Error(
      `the image sides of ${height} and ${width} pixels are not multiples of 4: give --picture-size`,
    );
  // Of pixels from 0 to 1: for MNIST, or roughly for photos.
  const [mean, deviation] = shape.join() === '28,28,1' ? [0.1307, 0.3081] : [0.5, 0.25];
  // At least as many steps as on the 60,000 images of MNIST.
  const epochs = 8 * Math.max(1, 60_000 / samples);
  const steps = Math.floor((epochs * samples) / batchSize);
  return defineRecipe({
    name: 'diffusion',
    batchSize,
    epochs,
    onGpu: { batchSize: 4 * batchSize, epochs: 4 * epochs },
    real: { shape, range: [-mean / deviation, (1 - mean) / deviation] },
    inputs: {
      noise: { shape, distribution: 'normal' },
      /** The angle at which image and noise are mixed, as a share of pi / 2. */
      place: { shape: [1], distribution: 'uniform' },
    },
    networks: { velocity: (tf) => network(tf, shape) },
    phases: [
      {
        name: 'matching',
        updates: 'velocity',
        inputs: ['real', 'noise', 'place'],
        loss: ({ tf, networks, real, noise, place }) => ({
          loss: squaredError(tf, networks.velocity, real, noise, place),
        }),
      },
    ],
    evaluations: [
      {
        name: 'test',
        inputs: ['real', 'noise', 'place'],
        metrics: ({ tf, networks, real, noise, place }) => ({
          squaredError: squaredError(tf, networks.velocity, real, noise, place),
        }),
      },
    ],
    optimizers: {
      velocity: {
        kind: 'adam',
        learningRate: 4e-3,
        clipNorm: 1,
        schedule: { kind: 'cosine', warmupSteps: 100, steps, to: 0.01 },
        average: { decay: 0.99 },
      },
    },
    generate({ tf, networks, noise }) {
      const step = Math.PI / 2 / drawingSteps;
      const ones = tf.ones([noise.shape[0], 1]);
      const velocity = (mixture: Tensor, angle: number): Tensor =>
        networks.velocity(mixture, wavesOf(tf, tf.mul(ones, angle)));
      // The midpoint method: each step has the velocity of its middle.
      return iterate(tf, drawingSteps, noise, (mixture, index) => {
        const middle = tf.add(mixture, tf.mul(velocity(mixture, index * step), step / 2));
        return tf.add(mixture, tf.mul(velocity(middle, (index + 0.5) * step), step));
      });
    },
  });
});

function squaredError(
  tf: Tf,
  network: Apply,
  images: Tensor,
  noise: Tensor,
  place: Tensor,
): Scalar {
  const angle = tf.mul(place, Math.PI / 2);
  const [cosine, sine] = [tf.cos(angle), tf.sin(angle)].map((factor) =>
    tf.reshape(factor, [-1, 1, 1, 1]),
  ) as [Tensor, Tensor];
  const mixture = tf.add(tf.mul(cosine, noise), tf.mul(sine, images));
  const velocity = tf.sub(tf.mul(cosine, images), tf.mul(sine, noise));
  return tf.mean(tf.square(tf.sub(network(mixture, wavesOf(tf, angle)), velocity)));
}

/**
 * A small U-Net (Ronneberger, Fischer & Brox 2015). The last layers of its residual blocks, and of
 * itself, begin with zeros.
 */
function network(tf: Tf, shape: Shape): LayersModel {
  const { layers } = tf;
  const { add, norm, swish } = layersOf(tf);
  const convolution = (name: string, filters: number, kernelInitializer: 'heNormal' | 'zeros') =>
    layers.conv2d({ name, filters, kernelSize: 3, padding: 'same', kernelInitializer });
  const scaling = { kernelSize: 4, strides: 2, padding: 'same' } as const;

  const mixture = tf.input({ name: 'point', shape: [...shape] });
  const angle = tf.input({ name: 'angle', shape: [2 * frequencies] });
  const condition = chain(
    angle,
    layers.dense({ name: 'angle-hidden', units: 4 * channels }),
    swish('angle-swish'),
  );

  /**
   * A residual block of two convolutions. Between them, it adds a vector that depends on the angle
   * of the mixture.
   */
  const block = (name: string, filters: number, input: Features): Features => {
    const hidden = chain(
      input,
      norm(`${name}-norm1`),
      swish(`${name}-swish1`),
      convolution(`${name}-conv1`, filters, 'heNormal'),
    );
    const shift = chain(
      condition,
      layers.dense({ name: `${name}-angle`, units: filters }),
      layers.reshape({ name: `${name}-shift`, targetShape: [1, 1, filters] }),
    );
    const shifted = add(`${name}-told`, hidden, shift);
    const change = chain(
      shifted,
      norm(`${name}-norm2`),
      swish(`${name}-swish2`),
      convolution(`${name}-conv2`, filters, 'zeros'),
    );
    return add(`${name}-sum`, input, change);
  };

  const fine = block(
    'fine1',
    channels,
    chain(mixture, layers.conv2d({ name: 'down1', filters: channels, ...scaling })),
  );
  const narrowed = chain(fine, layers.conv2d({ name: 'down2', filters: 2 * channels, ...scaling }));
  const coarse = mixer(
    tf,
    'mix2',
    block('coarse2', 2 * channels, mixer(tf, 'mix1', block('coarse1', 2 * channels, narrowed))),
  );
  const widened = chain(
    coarse,
    layers.conv2dTranspose({ name: 'up2', filters: channels, ...scaling }),
  );
  const output = chain(
    block('fine2', channels, add('skip', fine, widened)),
    swish('last-swish'),
    layers.conv2dTranspose({
      name: 'up1',
      filters: shape[2],
      kernelInitializer: 'zeros',
      ...scaling,
    }),
  );
  return tf.model({ name: 'velocity', inputs: [mixture, angle], outputs: output });
}
