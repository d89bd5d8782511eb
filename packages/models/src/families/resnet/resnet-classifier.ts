/**
 * A classifier for few images: a linear layer on the features of a frozen ResNet that was trained
 * on ImageNet (transfer learning by a linear probe). `--init-from` takes another ResNet.
 */
import {
  type Apply,
  type Base,
  defineRecipe,
  type RecipeArguments,
  type Recipe,
  type Tensor,
  type Tensor4D,
  type Tf,
} from '@lockstep/shared';
import { classScores, heldOutClassScores } from '../../layers/class-scores.ts';
import { resnetBase, resnetFeatures } from './resnet.ts';

const batchSize = 32;
/**
 * About how many images a run reads in all epochs together, unless that is less than
 * `fewestEpochs`.
 */
const imagesRead = 5000;
const fewestEpochs = 3;
/** Smaller images are enlarged to this side, since a ResNet halves them five times. */
const smallestSide = 64;

const defaults = {
  /**
   * The longest side, in pixels, that images are scaled down to. ImageNet's 224 suits photographs
   * better, and takes three times as long.
   */
  largestSide: 128,
  /**
   * Whether half of the training images are mirrored, as suits most photographs. Not for letters, and
   * whatever else has a left and a right.
   */
  flip: false,
};

export const resnetClassifier = defineRecipe(recipeFor, defaults, {
  classes: true,
  largestSide: 'largestSide',
});

function recipeFor({
  data: { image, label },
  samples,
  base,
  settings,
}: RecipeArguments<typeof defaults>): Recipe {
  const { classes } = label;
  // The last stage has these channels, and the two before it a half and a quarter of them.
  const features = 1.75 * Number(base?.config['num_features'] ?? 512);
  const outputs = (
    tf: Tf,
    networks: { readonly resnet: Base; readonly head: Apply },
    images: Tensor,
  ) => {
    const pooled = pooledFeatures(tf, networks.resnet, images);
    if (pooled.shape[1] !== features)
      throw new Error(
        `the ResNet's last stage has ${pooled.shape[1]! / 1.75} channels: write that number as num_features into a config.json beside the weights`,
      );
    return { features: pooled, logits: networks.head<Tensor>(pooled) };
  };
  return defineRecipe({
    name: 'resnet-classifier',
    batchSize,
    epochs: Math.max(fewestEpochs, Math.ceil(imagesRead / samples)),
    data: { image: { ...image, range: [0, 1], augment: { flip: settings.flip } }, label },
    inputs: {},
    bases: { resnet: resnetBase() },
    networks: {
      head: (tf) =>
        tf.sequential({
          name: 'head',
          layers: [
            tf.layers.dense({
              name: 'logits',
              inputShape: [features],
              units: classes,
              kernelInitializer: 'zeros',
            }),
          ],
        }),
    },
    phases: [
      {
        name: 'classify',
        updates: 'head',
        inputs: ['image', 'label'],
        loss({ tf, networks, image, label }) {
          const { loss, accuracy } = classScores(tf, outputs(tf, networks, image).logits, label);
          return { loss, metrics: { accuracy } };
        },
      },
    ],
    evaluations: [
      {
        name: 'test',
        inputs: ['image', 'label'],
        metrics: ({ tf, networks, image, label }) =>
          heldOutClassScores(tf, outputs(tf, networks, image).logits, label),
      },
    ],
    describe: {
      input: 'image',
      features,
      classes,
      outputs: ({ tf, networks, image }) => outputs(tf, networks, image),
    },
    optimizers: {
      head: { kind: 'adam', learningRate: 3e-3, schedule: { kind: 'cosine', to: 0.01 } },
    },
  });
}

/**
 * The channels' means in the last three stages: the earlier ones know less of ImageNet's classes,
 * and more of other images. Square roots keep a few large means from deciding everything, and each
 * stage is standardized so that they count alike.
 */
function pooledFeatures(tf: Tf, resnet: Base, images: Tensor): Tensor {
  const [, height, width] = images.shape as [number, number, number];
  const scale = smallestSide / Math.min(height, width);
  const size: [number, number] = [Math.round(height * scale), Math.round(width * scale)];
  const enlarged =
    scale > 1 ? tf.image.resizeBilinear(images as Tensor4D, size, false, true) : images;
  const standardized = (maps: Tensor): Tensor => {
    const roots = tf.sqrt(tf.mean(maps, [1, 2]));
    const centred = tf.sub(roots, tf.mean(roots, 1, true));
    return tf.mul(centred, tf.rsqrt(tf.add(tf.mean(tf.square(centred), 1, true), 1e-5)));
  };
  return tf.concat(resnetFeatures(tf, resnet, enlarged).slice(1).map(standardized), 1);
}
