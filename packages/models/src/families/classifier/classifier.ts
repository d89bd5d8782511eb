/**
 * A small classifier of images with two blocks of convolution and max pooling, as in LeNet-5 (LeCun
 * et al. 1998), ReLU and dropout. It returns the logits, and the 128 features before them, by which
 * `coordinator evaluate --classifier` scores generated images.
 */
import {
  defineRecipe,
  type RecipeArguments,
  type Recipe,
  type LayersModel,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { chain } from '../../layers/chain.ts';
import { classScores, heldOutClassScores } from '../../layers/class-scores.ts';

const batchSize = 128;
const features = 128;

export const classifier = defineRecipe(recipeFor, {}, { classes: true });

function recipeFor({ data: { image, label }, samples }: RecipeArguments): Recipe {
  const { classes } = label;
  // At least as many steps as on the 60,000 images of MNIST.
  const epochs = 5 * Math.max(1, 60_000 / samples);
  const steps = Math.floor((epochs * samples) / batchSize);
  return defineRecipe({
    name: 'classifier',
    batchSize,
    epochs,
    data: { image: { ...image, range: [0, 1] }, label },
    inputs: { dice: { shape: [2], distribution: 'uniform' } },
    networks: { classifier: (tf) => network(tf, image.shape, classes) },
    phases: [
      {
        name: 'classify',
        updates: 'classifier',
        inputs: ['image', 'label', 'dice'],
        loss({ tf, networks, image, label, dice }) {
          const [logits] = networks.classifier<[Tensor, Tensor]>(shifted(tf, image, dice));
          const { loss, accuracy } = classScores(tf, logits, label);
          return { loss, metrics: { accuracy } };
        },
      },
    ],
    evaluations: [
      {
        name: 'test',
        inputs: ['image', 'label'],
        metrics: ({ tf, networks, image, label }) =>
          heldOutClassScores(tf, networks.classifier<[Tensor, Tensor]>(image)[0], label),
      },
    ],
    describe: {
      input: 'image',
      features,
      classes,
      outputs({ networks, image }) {
        const [logits, features] = networks.classifier<[Tensor, Tensor]>(image);
        return { features, logits };
      },
    },
    optimizers: {
      classifier: {
        kind: 'adam',
        learningRate: 1.5e-3,
        schedule: { kind: 'cosine', steps, to: 0.01 },
      },
    },
  });
}

function network(tf: Tf, shape: readonly number[], classes: number): LayersModel {
  const { layers } = tf;
  const convolution = { kernelSize: 3, activation: 'relu', kernelInitializer: 'heNormal' } as const;
  const image = tf.input({ name: 'image', shape: [...shape] });
  const hidden = chain(
    image,
    layers.conv2d({ name: 'strokes', filters: 32, ...convolution }),
    layers.maxPooling2d({ name: 'pool1', poolSize: 2 }),
    layers.conv2d({ name: 'shapes', filters: 64, ...convolution }),
    layers.maxPooling2d({ name: 'pool2', poolSize: 2 }),
    layers.flatten({ name: 'flat' }),
    layers.dense({
      name: 'features',
      units: features,
      activation: 'relu',
      kernelInitializer: 'heNormal',
    }),
  );
  const dropped = chain(hidden, layers.dropout({ name: 'drop', rate: 0.4 }));
  const logits = chain(dropped, layers.dense({ name: 'logits', units: classes }));
  return tf.model({ name: 'classifier', inputs: image, outputs: [logits, hidden] });
}

/**
 * Shifts each image by up to two pixels in both directions, at random: `dice` are uniform numbers
 * [n, 2]. The gap is black.
 */
function shifted(tf: Tf, images: Tensor, dice: Tensor): Tensor {
  const [count, height, width] = images.shape as [number, number, number, number];
  const corner = tf.mul(tf.sub(dice, 0.5), 4 / height);
  const boxes: Tensor = tf.concat([corner, tf.add(corner, 1)], 1);
  type Crop = Parameters<typeof tf.image.cropAndResize>;
  return tf.image.cropAndResize(
    images as Crop[0],
    boxes as Crop[1],
    tf.range(0, count, 1, 'int32'),
    [height, width],
  );
}
