/**
 * CycleGAN (Zhu, Park, Isola & Efros, ICCV 2017): learns from unpaired images to translate the
 * domain A into B, and B into A. Each translation must fool a discriminator, and the other
 * generator must be able to undo it.
 *
 * It departs from the paper, to be small and to translate images of any size:
 *
 * - It trains on crops, and so learns colours, strokes and textures, but not shapes. More `levels`
 *   and a larger `cropSize` give it more context.
 * - Its generators are U-Nets without instance normalization. They add their result to the input,
 *   and upsample by resizing.
 * - There is no pool of earlier images, which would be state outside of the weights.
 * - There is no identity loss, since the generators start as the identity. The cycle loss has the
 *   weight 3, not 10.
 * - It has larger batches and a higher learning rate, which falls after the first 1,200 steps.
 * - It predicts with an exponential moving average (EMA) of the generators' weights.
 */
import { defineRecipe, imageScores, type Recipe, type RecipeArguments } from '@lockstep/shared';
import {
  checkSize,
  discriminator,
  generator,
  imageFields,
  leastSquares,
  meanAbsoluteError,
  type Size,
} from './networks.ts';

/** `cycleWeight`: the weight of the cycle-consistency loss. More keeps more of the input. */
type Settings = Size & { readonly cycleWeight: number; readonly flip: boolean };
type CycleGan = Recipe<
  'generatorAB' | 'generatorBA' | 'discriminatorA' | 'discriminatorB',
  never,
  'A' | 'B',
  never
>;

const batchSize = 4;
const steps = 2400;

export const cyclegan = defineRecipe<Settings>(
  recipeFor,
  { width: 16, levels: 1, blocks: 3, cropSize: 32, cycleWeight: 3, flip: false },
  {
    imagePairs: 'unpaired',
    cropSize: 'cropSize',
    settingsOnGpu: { width: 32, levels: 3, blocks: 6, cropSize: 128 },
  },
);

function recipeFor(args: RecipeArguments<Settings>): Recipe {
  const { settings, samples, hasTestPairs } = args;
  const data = imageFields(args);
  checkSize(settings, data.A);
  const optimizer = {
    kind: 'adam',
    learningRate: 1e-3,
    beta1: 0.5,
    beta2: 0.99,
    schedule: { kind: 'linear', holdSteps: steps / 2, to: 0.01 },
  } as const;
  const averaged = { ...optimizer, average: { decay: 0.99, warmup: true } } as const;
  const scores: NonNullable<CycleGan['evaluations']>[number] = {
    name: 'test',
    inputs: ['A', 'B'],
    metrics: ({ tf, networks, A, B }) =>
      imageScores(tf, { input: A, output: networks.generatorAB(A), target: B }, data.B.range),
  };
  const recipe: CycleGan = {
    name: 'cyclegan',
    batchSize,
    // The half keeps the number of steps from being rounded down.
    epochs: Math.max(2, (steps * batchSize + 0.5) / samples),
    onGpu: { batchSize: 16, epochs: (30_000 * 16 + 0.5) / samples, learningRate: 2e-4 },
    data,
    inputs: {},
    networks: {
      generatorAB: (tf) => generator(tf, settings, data.A, data.B),
      generatorBA: (tf) => generator(tf, settings, data.B, data.A),
      discriminatorA: (tf) => discriminator(tf, settings, data.A.shape[2]!),
      discriminatorB: (tf) => discriminator(tf, settings, data.B.shape[2]!),
    },
    phases: phases(settings),
    optimizers: {
      generatorAB: averaged,
      generatorBA: averaged,
      discriminatorA: optimizer,
      discriminatorB: optimizer,
    },
    predict: {
      inputs: ['A'],
      target: 'B',
      output: ({ networks, A }) => networks.generatorAB(A),
      reverse: ({ networks, B }) => networks.generatorBA(B),
    },
    // Unpaired test images have no targets to be compared with.
    ...(hasTestPairs === true && { evaluations: [scores] }),
  };
  return defineRecipe(recipe);
}

function phases({ cycleWeight }: Settings): CycleGan['phases'] {
  return [
    {
      name: 'generators',
      updates: ['generatorAB', 'generatorBA'],
      inputs: ['A', 'B'],
      loss({ tf, networks, A, B }) {
        const [fakeB, fakeA] = [networks.generatorAB(A), networks.generatorBA(B)];
        const adversarial = tf.add(
          leastSquares(tf, networks.discriminatorB(fakeB), 1),
          leastSquares(tf, networks.discriminatorA(fakeA), 1),
        );
        const cycle = tf.add(
          meanAbsoluteError(tf, networks.generatorBA(fakeB), A),
          meanAbsoluteError(tf, networks.generatorAB(fakeA), B),
        );
        const loss = tf.add(adversarial, tf.mul(cycle, cycleWeight));
        return { loss, metrics: { cycle, adversarial } };
      },
    },
    {
      name: 'discriminators',
      updates: ['discriminatorA', 'discriminatorB'],
      sameBatch: true,
      inputs: ['A', 'B'],
      loss({ tf, networks, A, B }) {
        const lossA = tf.add(
          leastSquares(tf, networks.discriminatorA(A), 1),
          leastSquares(tf, networks.discriminatorA(networks.generatorBA(B)), 0),
        );
        const lossB = tf.add(
          leastSquares(tf, networks.discriminatorB(B), 1),
          leastSquares(tf, networks.discriminatorB(networks.generatorAB(A)), 0),
        );
        return { loss: tf.mul(tf.add(lossA, lossB), 0.5) };
      },
    },
  ];
}
