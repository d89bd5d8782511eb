/**
 * A GAN like `gan` that draws images of a given class (Mirza & Osindero 2014, arXiv:1411.1784):
 * both networks also get the label.
 */
import {
  defineRecipe,
  elementCount,
  type Recipe,
  type RecipeArguments,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { denseNetwork } from '../../layers/dense-network.ts';
import { discriminatorLoss, discriminatorScores, generatorLoss } from '../../layers/gan-losses.ts';

const noiseLength = 100;
/**
 * The one-hot label is multiplied by this. With 1, the networks would ignore it beside noise and
 * pixels.
 */
const labelScale = 10;
const slope = 0.2;
const optimizer = { kind: 'adam', learningRate: 1e-3, beta1: 0.5 } as const;

export const conditionalGan = defineRecipe(recipeFor, {}, { optionalClasses: true });

function recipeFor({ data: { image, label }, samples }: RecipeArguments): Recipe {
  const pixels = elementCount(image.shape);
  // `tf.oneHot` needs two classes, and the data may have one.
  const classes = Math.max(2, label.classes);
  const withLabel = (tf: Tf, rows: Tensor, label: Tensor): Tensor =>
    tf.concat([rows, tf.mul(tf.cast(tf.oneHot(label, classes), 'float32'), labelScale)], 1);
  return defineRecipe({
    name: 'conditional-gan',
    batchSize: 256,
    topology: 'star',
    // Twice the epochs of `gan`: both phases read samples here, so an epoch has half as many steps.
    epochs: 16 * Math.max(1, 60_000 / samples),
    data: { image: { shape: [pixels], range: [-1, 1] }, label },
    inputs: { z: { shape: [noiseLength], distribution: 'normal' } },
    networks: {
      generator: (tf) =>
        denseNetwork(tf, 'generator', [noiseLength + classes, 128, 256, 512, pixels], {
          slope,
          output: { activation: 'tanh' },
        }),
      discriminator: (tf) =>
        denseNetwork(tf, 'discriminator', [pixels + classes, 512, 256, 128, 1], { slope }),
    },
    phases: [
      {
        name: 'discriminator',
        updates: 'discriminator',
        inputs: ['image', 'label', 'z'],
        loss({ tf, networks, image, label, z }) {
          const realLogits = networks.discriminator(withLabel(tf, image, label));
          const fakeLogits = networks.discriminator(
            withLabel(tf, networks.generator(withLabel(tf, z, label)), label),
          );
          return {
            loss: discriminatorLoss(tf, realLogits, fakeLogits),
            metrics: discriminatorScores(tf, realLogits, fakeLogits),
          };
        },
      },
      {
        name: 'generator',
        updates: 'generator',
        inputs: ['label', 'z'],
        loss({ tf, networks, label, z }) {
          const fakeLogits = networks.discriminator(
            withLabel(tf, networks.generator(withLabel(tf, z, label)), label),
          );
          return { loss: generatorLoss(tf, fakeLogits) };
        },
      },
    ],
    optimizers: { generator: optimizer, discriminator: optimizer },
    conditionedOn: 'label',
    qualityImages: 1024,
    generate: ({ tf, networks, z, label }) => networks.generator(withLabel(tf, z, label)),
  });
}
