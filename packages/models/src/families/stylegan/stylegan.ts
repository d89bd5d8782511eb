/**
 * StyleGAN2's generator (Karras et al. 2020, arXiv:1912.04958) for a few hundred images and a few
 * minutes, by class or without. A GAN alone collapses in so few steps, so training has three parts,
 * which share one pass through the generator and a frozen ResNet:
 *
 * - The generator reconstructs each image from a noisy code, judged by pixels and by the ResNet's
 *   features. This is the warm start.
 * - A small prior learns which codes there are. New images come from its samples, which lie between
 *   the codes of similar images.
 * - After the warm start, the generator also learns to fool a discriminator on those features, with
 *   reconstructions and with new images.
 */
import {
  defineRecipe,
  type RecipeArguments,
  type Recipe,
  type GenerateContext,
  type Tensor,
} from '@lockstep/shared';
import { oneHot } from '../../layers/one-hot.ts';
import { resnetBase } from '../resnet/resnet.ts';
import { discriminatorNetwork } from './discriminator.ts';
import { encoderNetwork, meanNetwork } from './encoder.ts';
import { mappingNetwork, priorNetwork, sampleCodes, synthesisNetwork } from './generator.ts';
import { inputsFor, lossOf, type Networks, range } from './losses.ts';

const batchSize = 16;
const gpuBatchSize = 64;
/**
 * Steps of a run, unless there are so many images that each would be read less than `fewestEpochs`
 * times.
 */
const defaultSteps = 1800;
const fewestEpochs = 10;
const defaults = {
  /**
   * Channels at half of the resolution of the images. Coarser layers have up to three times as
   * many.
   */
  width: 32,
  /** Steps before the generator begins to learn from the discriminator. */
  warmStart: 1000,
  /**
   * Weight of the adversarial loss beside that of reconstruction. More gives more detail, and more
   * artifacts.
   */
  adversarial: 0.04,
  /** Larger images are scaled down to this side, unless `--picture-size` says otherwise. */
  largestSide: 64,
};

const adam = (learningRate: number, beta1: number) =>
  ({
    kind: 'adam',
    learningRate,
    beta1,
    beta2: 0.99,
    schedule: { kind: 'cosine', warmupSteps: 20, to: 0.05 },
  }) as const;
const average = { decay: 0.98 };
const optimizers = {
  mean: adam(0.02, 0.9),
  // At the generator's rate, codes would use only a few of their dimensions.
  encoder: adam(0.004, 0.9),
  prior: { ...adam(0.004, 0.9), average },
  mapping: { ...adam(0.04, 0.8), average },
  synthesis: { ...adam(0.04, 0.8), average },
  discriminator: adam(0.002, 0),
};

export const stylegan = defineRecipe(recipeFor, defaults, {
  optionalClasses: true,
  largestSide: 'largestSide',
});

function recipeFor({ data, samples, settings }: RecipeArguments<typeof defaults>): Recipe {
  const { shape } = data.image;
  const { classes } = data.label;
  if (Math.max(shape[0]!, shape[1]!) > 256)
    throw new Error('stylegan generates images of up to 256 x 256: give --picture-size 256');
  if (!(settings.width >= 1 && settings.warmStart >= 0 && settings.adversarial >= 0))
    throw new Error('width must be at least 1, and warmStart and adversarial at least 0');
  const map = ({ tf, networks, z, label }: GenerateContext<Networks, 'z' | 'label'>): Tensor =>
    networks.mapping(sampleCodes(tf, networks.prior, z, oneHot(tf, label, classes)));
  const synthesize = ({
    tf,
    networks,
    coarse,
    fine,
    noise,
  }: GenerateContext<Networks, 'coarse' | 'fine' | 'noise'>): Tensor =>
    tf.clipByValue(networks.synthesis(coarse, fine, noise), ...range);
  // Half an image more, so that rounding loses no step.
  const epochsFor = (batch: number): number =>
    Math.max(fewestEpochs, (defaultSteps * batch + 0.5) / samples);
  return defineRecipe({
    name: 'stylegan',
    batchSize,
    epochs: epochsFor(batchSize),
    onGpu: { batchSize: gpuBatchSize, epochs: epochsFor(gpuBatchSize) },
    data: { image: { ...data.image, range }, label: data.label },
    inputs: inputsFor(shape),
    bases: { resnet: { ...resnetBase(), onlyInTraining: true } },
    networks: {
      mean: (tf) => meanNetwork(tf, shape),
      encoder: (tf) => encoderNetwork(tf, shape),
      prior: (tf) => priorNetwork(tf, classes),
      mapping: mappingNetwork,
      synthesis: (tf) => synthesisNetwork(tf, shape, settings.width),
      discriminator: discriminatorNetwork,
    },
    spectralNormalization: ['discriminator'],
    phases: [
      {
        name: 'all',
        updates: ['mean', 'encoder', 'prior', 'mapping', 'synthesis', 'discriminator'],
        inputs: [
          'image',
          'label',
          'step',
          'z',
          'noise',
          'jitter',
          'starts',
          'times',
          'role',
          'tint',
          'dice',
        ],
        loss: (context) => lossOf(context, classes, settings),
      },
    ],
    optimizers,
    conditionedOn: 'label',
    generate(context) {
      const style = map(context);
      return synthesize({ ...context, coarse: style, fine: style });
    },
    styles: { inputs: ['z'], map, synthesize },
    warnsOfCopies: true,
  });
}
