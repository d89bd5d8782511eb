/**
 * pix2pix (Isola, Zhu, Zhou & Efros, CVPR 2017): learns to turn the image A of each pair into its
 * target B, with an L1 loss and a discriminator that sees both images.
 *
 * It departs from the paper, to be small and to translate images of any size:
 *
 * - It trains on crops, and its U-Net is shallow, so it learns local changes. More `levels` and a
 *   larger `cropSize` give it more context.
 * - It has no batch normalization and no dropout, adds its result to the input, and upsamples by
 *   resizing.
 * - It mirrors images only with `flip`, since a target may have a direction.
 * - The adversarial loss is that of least squares.
 * - It has larger batches and a higher learning rate, which falls after the first 1,500 steps.
 * - It predicts with an exponential moving average (EMA) of the generator's weights.
 */
import {
  defineRecipe,
  imageScores,
  type Recipe,
  type RecipeArguments,
  type Tensor,
  type Tensor4D,
  type Tf,
} from '@lockstep/shared';
import {
  checkSize,
  discriminator,
  generator,
  imageFields,
  leastSquares,
  meanAbsoluteError,
  type Size,
} from './networks.ts';

/** `l1Weight`: the weight of the L1 loss. Less gives more detail, and more of it is made up. */
type Settings = Size & { readonly l1Weight: number; readonly flip: boolean };

const batchSize = 8;
const steps = 3000;

export const pix2pix = defineRecipe<Settings>(
  recipeFor,
  { width: 16, levels: 1, blocks: 3, cropSize: 32, l1Weight: 100, flip: false },
  {
    imagePairs: 'paired',
    cropSize: 'cropSize',
    settingsOnGpu: { width: 32, levels: 3, blocks: 6, cropSize: 128 },
  },
);

function recipeFor(args: RecipeArguments<Settings>): Recipe {
  const { settings, samples } = args;
  const data = imageFields(args);
  checkSize(settings, data.A);
  const optimizer = {
    kind: 'adam',
    learningRate: 2e-3,
    beta1: 0.5,
    beta2: 0.99,
    schedule: { kind: 'linear', holdSteps: steps / 2, to: 0.01 },
  } as const;
  return defineRecipe({
    name: 'pix2pix',
    batchSize,
    // The half keeps the number of steps from being rounded down.
    epochs: Math.max(5, (steps * batchSize + 0.5) / samples),
    onGpu: { batchSize: 32, epochs: (20_000 * 32 + 0.5) / samples, learningRate: 5e-4 },
    data,
    inputs: {},
    networks: {
      generator: (tf) => generator(tf, settings, data.A, data.B),
      discriminator: (tf) => discriminator(tf, settings, data.A.shape[2]! + data.B.shape[2]!),
    },
    phases: [
      {
        name: 'generator',
        updates: 'generator',
        inputs: ['A', 'B'],
        loss({ tf, networks, A, B }) {
          const output = networks.generator(A);
          const adversarial = leastSquares(tf, networks.discriminator(join(tf, A, output)), 1);
          const l1 = meanAbsoluteError(tf, output, B);
          const loss = tf.add(adversarial, tf.mul(l1, settings.l1Weight));
          return { loss, metrics: { l1, adversarial } };
        },
      },
      {
        name: 'discriminator',
        updates: 'discriminator',
        sameBatch: true,
        inputs: ['A', 'B'],
        loss({ tf, networks, A, B }) {
          const real = leastSquares(tf, networks.discriminator(join(tf, A, B)), 1);
          const output = networks.generator(A);
          const fake = leastSquares(tf, networks.discriminator(join(tf, A, output)), 0);
          return { loss: tf.mul(tf.add(real, fake), 0.5) };
        },
      },
    ],
    optimizers: {
      generator: { ...optimizer, average: { decay: 0.99, warmup: true } },
      discriminator: optimizer,
    },
    predict: { inputs: ['A'], target: 'B', output: ({ networks, A }) => networks.generator(A) },
    evaluations: [
      {
        name: 'test',
        inputs: ['A', 'B'],
        metrics: ({ tf, networks, A, B }) =>
          imageScores(tf, { input: A, output: networks.generator(A), target: B }, data.B.range),
      },
    ],
  });
}

/** Stacks the channels of an input and its result. A smaller input is enlarged first. */
function join(tf: Tf, input: Tensor, result: Tensor): Tensor {
  const size = result.shape.slice(1, 3) as [number, number];
  const enlarged =
    input.shape[1] === size[0] ? input : tf.image.resizeNearestNeighbor(input as Tensor4D, size);
  return tf.concat([enlarged, result], 3);
}
