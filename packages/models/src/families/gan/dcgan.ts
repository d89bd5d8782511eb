/**
 * A convolutional GAN for small images (Radford, Metz & Chintala, ICLR 2016).
 *
 * Unlike in the paper, there are two convolutions instead of four, and the noise is normal. Filters
 * are 4 x 4, since sizes that the stride does not divide give checkerboard patterns (Odena,
 * Dumoulin & Olah 2016).
 */
import {
  defineRecipe,
  elementCount,
  type LayersModel,
  type RecipeFunction,
  type Tf,
} from '@lockstep/shared';
import { ganPhases } from './gan-phases.ts';

type Shape = readonly [height: number, width: number, channels: number];

const noiseLength = 100;
/**
 * Momentum of batch normalization's moving averages. With 0.99, TensorFlow.js's default, images are
 * pale for some hundred steps.
 */
const momentum = 0.9;
const optimizer = { kind: 'adam', learningRate: 2e-4, beta1: 0.5 } as const;

/**
 * Makes the recipe `dcgan`. `width`: number of channels at half of the image's resolution; at a
 * quarter, there are twice as many.
 */
export function dcgan(width: number): RecipeFunction {
  return defineRecipe(({ real, samples }) => {
    const shape = real.shape as Shape;
    if (shape[0] % 4 > 0 || shape[1] % 4 > 0)
      throw new Error(
        `the image sides of ${shape[0]} and ${shape[1]} pixels are not multiples of 4: give --picture-size`,
      );
    return defineRecipe({
      name: 'dcgan',
      batchSize: 128,
      topology: 'star',
      // At least as many steps as on the 60,000 images of MNIST.
      epochs: 8 * Math.max(1, 60_000 / samples),
      real: { shape, range: [-1, 1] },
      inputs: { z: { shape: [noiseLength], distribution: 'normal' } },
      networks: {
        generator: (tf) => generator(tf, width, shape),
        discriminator: (tf) => discriminator(tf, width, shape),
      },
      phases: ganPhases,
      optimizers: { generator: optimizer, discriminator: optimizer },
      qualityImages: 2048,
      generate: ({ networks, z }) => networks.generator(z),
    });
  });
}

/**
 * Turns noise into images. Its sizes for MNIST are 100 -> 7 x 7 x 128 -> 14 x 14 x 64 -> 28 x 28 x 1.
 */
function generator(tf: Tf, width: number, [rows, columns, channels]: Shape): LayersModel {
  const { layers } = tf;
  const grid = [rows / 4, columns / 4, 2 * width];
  const kernelInitializer = tf.initializers.randomNormal({ mean: 0, stddev: 0.02 });
  const convolution = { kernelSize: 4, strides: 2, padding: 'same', kernelInitializer } as const;
  return tf.sequential({
    name: 'generator',
    layers: [
      layers.dense({
        name: 'seed',
        units: elementCount(grid),
        useBias: false,
        kernelInitializer,
        inputShape: [noiseLength],
      }),
      layers.reshape({ name: 'grid', targetShape: grid }),
      layers.batchNormalization({ name: 'norm1', momentum }),
      layers.reLU({ name: 'relu1' }),
      layers.conv2dTranspose({ name: 'up1', filters: width, useBias: false, ...convolution }),
      layers.batchNormalization({ name: 'norm2', momentum }),
      layers.reLU({ name: 'relu2' }),
      layers.conv2dTranspose({
        name: 'up2',
        filters: channels,
        activation: 'tanh',
        ...convolution,
      }),
    ],
  });
}

function discriminator(tf: Tf, width: number, shape: Shape): LayersModel {
  const { layers } = tf;
  const kernelInitializer = tf.initializers.randomNormal({ mean: 0, stddev: 0.02 });
  const convolution = { kernelSize: 4, strides: 2, padding: 'same', kernelInitializer } as const;
  return tf.sequential({
    name: 'discriminator',
    layers: [
      layers.conv2d({ name: 'down1', filters: width, inputShape: [...shape], ...convolution }),
      layers.leakyReLU({ name: 'leaky1', alpha: 0.2 }),
      layers.conv2d({ name: 'down2', filters: 2 * width, useBias: false, ...convolution }),
      layers.batchNormalization({ name: 'norm', momentum }),
      layers.leakyReLU({ name: 'leaky2', alpha: 0.2 }),
      layers.flatten({ name: 'pixels' }),
      layers.dense({ name: 'logit', units: 1, kernelInitializer }),
    ],
  });
}
