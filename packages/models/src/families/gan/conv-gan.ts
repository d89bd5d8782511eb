/**
 * A small convolutional GAN, the default for MNIST. It has the interface of `gan`: 100 numbers of
 * noise in, a row of pixels out.
 *
 * - The discriminator has the R1 gradient penalty (Mescheder, Geiger & Nowozin, ICML 2018), which
 *   keeps training stable without batch normalization. So no sample depends on another, and the
 *   model does not depend on `--shards`.
 * - The noise also skips the generator's hidden layers, which would narrow the variety of its
 *   images.
 * - Images are generated with an exponential moving average (EMA) of the generator's weights.
 *
 * Settings: `width` is the number of channels at half of the image's resolution. `depth` adds so
 * many convolutions at a quarter of it to each network, and as many hidden layers to the generator.
 * With `decay`, the learning rate warms up and then falls to a tenth; without, it is constant.
 */
import {
  defineRecipe,
  elementCount,
  type RecipeArguments,
  type LayersModel,
  type Recipe,
  type Scalar,
  type Tensor,
  type Tf,
} from '@lockstep/shared';

type Shape = readonly [height: number, width: number, channels: number];
type Size = Readonly<Record<'width' | 'depth', number>>;
/** Stored runs may lack `decay`, and then have none. */
type Settings = Size & { readonly decay?: boolean };
type Layer = LayersModel['layers'][number];
type SymbolicTensor = ReturnType<Tf['input']>;

const noiseLength = 100;
const hiddenUnits = 128;
const slope = 0.3;
/** Half of R1's gamma. A stronger penalty gives more typical images, and fewer kinds of them. */
const penaltyWeight = 0.5;
const constantRate = { kind: 'adam', learningRate: 2.5e-3, beta1: 0, beta2: 0.9 } as const;
const decayingRate = {
  ...constantRate,
  learningRate: 3.5e-3,
  schedule: { kind: 'linear', warmupSteps: 100, to: 0.1 },
} as const;
const kernelInitializer = 'heNormal';
/**
 * Filters are 4 x 4, since sizes that the stride does not divide give checkerboard patterns (Odena,
 * Dumoulin & Olah 2016).
 */
const strided = { kernelSize: 4, strides: 2, padding: 'same', kernelInitializer } as const;
const unstrided = { kernelSize: 3, padding: 'same', kernelInitializer } as const;

export const convGan = defineRecipe<Settings>(
  recipeFor,
  { width: 16, depth: 1, decay: true },
  { settingsOnGpu: { width: 32 } },
);

function recipeFor({ real, samples, settings }: RecipeArguments<Settings>): Recipe {
  checkSize(settings);
  const optimizer = settings.decay === true ? decayingRate : constantRate;
  const shape = imageShape(real.shape);
  // At least as many steps as on the 60,000 images of MNIST.
  const epochs = 5 * Math.max(1, 60_000 / samples);
  // A batch larger than the data would hold the same images twice.
  const gpuBatchSize = Math.min(8192, Math.max(128, samples));
  return defineRecipe({
    name: 'conv-gan',
    batchSize: 128,
    topology: 'star',
    epochs,
    onGpu: { batchSize: gpuBatchSize, epochs: (3 * epochs * gpuBatchSize) / 128 },
    real: { shape: [elementCount(shape)], range: [-1, 1] },
    inputs: { z: { shape: [noiseLength], distribution: 'normal' } },
    networks: {
      generator: (tf) => generator(tf, settings, shape),
      discriminator: (tf) => discriminator(tf, settings, shape),
    },
    phases: [
      {
        name: 'discriminator',
        updates: 'discriminator',
        inputs: ['real', 'z'],
        loss({ tf, networks, real, z }) {
          const { value: realLogits, grad } = tf.valueAndGrad((images: Tensor): Tensor =>
            networks.discriminator(images),
          )(real);
          const fakeLogits = networks.discriminator(networks.generator(z));
          const adversarial = tf.add<Scalar>(
            tf.mean(tf.softplus(tf.neg(realLogits))),
            tf.mean(tf.softplus(fakeLogits)),
          );
          const penalty = tf.mean(tf.sum(tf.square(grad), 1));
          return {
            loss: tf.add(adversarial, tf.mul(penalty, penaltyWeight)),
            metrics: {
              realScore: tf.mean(tf.sigmoid(realLogits)),
              fakeScore: tf.mean(tf.sigmoid(fakeLogits)),
            },
          };
        },
      },
      {
        name: 'generator',
        updates: 'generator',
        inputs: ['z'],
        loss: ({ tf, networks, z }) => ({
          loss: tf.mean(tf.softplus(tf.neg(networks.discriminator(networks.generator(z))))),
        }),
      },
    ],
    optimizers: {
      generator: { ...optimizer, average: { decay: 0.999, warmup: true } },
      discriminator: optimizer,
    },
    qualityImages: 2048,
    generate: ({ networks, z }) => networks.generator(z),
  });
}

function checkSize({ width, depth }: Size): void {
  if (!Number.isInteger(width) || width < 1)
    throw new Error(`width=${width} is not a whole number of at least 1`);
  if (!Number.isInteger(depth) || depth < 0)
    throw new Error(`depth=${depth} is not a whole number of at least 0`);
}

/**
 * Data may store an image without channels, or as one row. Such a row is taken for a square, if its
 * length allows that.
 */
function imageShape(shape: readonly number[]): Shape {
  const side = Math.sqrt(elementCount(shape));
  if (shape.length === 1 && Number.isInteger(side)) return [side, side, 1];
  return [shape[0]!, shape[1] ?? 1, elementCount(shape.slice(2))];
}

/**
 * The channels next to the dense layers, which hold most of the weights. Deep networks narrow
 * there, so that a step has much arithmetic for each byte of its gradients.
 */
const gridChannels = ({ width, depth }: Size): number => (depth === 0 ? 2 * width : 16);

/**
 * Turns noise into images. Its usual sizes for MNIST are 100 -> 128 -> 128 + 100 -> 7 x 7 x 16 -> 7
 * x 7 x 32 -> 14 x 14 x 16 -> 28 x 28 x 1.
 */
function generator(tf: Tf, size: Size, [rows, columns, channels]: Shape): LayersModel {
  const { layers } = tf;
  const grid = [Math.ceil(rows / 4), Math.ceil(columns / 4), gridChannels(size)] as const;
  const spareRows = 4 * grid[0] - rows;
  const spareColumns = 4 * grid[1] - columns;
  // A bias of -1 makes the first images dark, so that the background becomes black and not grey.
  const pixels = {
    activation: 'tanh',
    kernelInitializer: 'glorotNormal',
    biasInitializer: tf.initializers.constant({ value: -1 }),
  } as const;
  const z = tf.input({ name: 'z', shape: [noiseLength] });
  const hidden = applyAll(
    z,
    numbered(1 + size.depth).flatMap((number) =>
      leaky(tf, layers.dense({ name: `mapping${number}`, units: hiddenUnits, kernelInitializer })),
    ),
  );
  const outputs = applyAll(
    layers.concatenate({ name: 'skip' }).apply([hidden, z]) as SymbolicTensor,
    [
      ...leaky(tf, layers.dense({ name: 'seed', units: elementCount(grid), kernelInitializer })),
      layers.reshape({ name: 'grid', targetShape: [...grid] }),
      ...numbered(size.depth).flatMap((number) =>
        leaky(
          tf,
          layers.conv2d({ name: `middle${number}`, filters: 2 * size.width, ...unstrided }),
        ),
      ),
      ...leaky(tf, layers.conv2dTranspose({ name: 'up1', filters: size.width, ...strided })),
      layers.conv2dTranspose({ name: 'up2', filters: channels, ...strided, ...pixels }),
      ...(spareRows + spareColumns === 0
        ? []
        : [
            layers.cropping2D({
              name: 'crop',
              cropping: [
                [0, spareRows],
                [0, spareColumns],
              ],
            }),
          ]),
      layers.flatten({ name: 'pixels' }),
    ],
  );
  return tf.model({ name: 'generator', inputs: z, outputs });
}

function discriminator(tf: Tf, size: Size, shape: Shape): LayersModel {
  const { layers } = tf;
  const filtersOf = (number: number): number =>
    number === size.depth ? gridChannels(size) : 2 * size.width;
  return tf.sequential({
    name: 'discriminator',
    layers: [
      layers.reshape({ name: 'image', targetShape: [...shape], inputShape: [elementCount(shape)] }),
      ...leaky(tf, layers.conv2d({ name: 'down1', filters: size.width, ...strided })),
      ...leaky(tf, layers.conv2d({ name: 'down2', filters: 2 * size.width, ...strided })),
      ...numbered(size.depth).flatMap((number) =>
        leaky(
          tf,
          layers.conv2d({ name: `middle${number}`, filters: filtersOf(number), ...unstrided }),
        ),
      ),
      layers.flatten({ name: 'features' }),
      ...numbered(2).flatMap((number) =>
        leaky(tf, layers.dense({ name: `head${number}`, units: hiddenUnits, kernelInitializer })),
      ),
      layers.dense({ name: 'logit', units: 1 }),
    ],
  });
}

const numbered = (count: number): number[] =>
  Array.from({ length: count }, (_, index) => index + 1);

/** Returns a layer, and a leaky ReLU to follow it. */
const leaky = (tf: Tf, layer: Layer): Layer[] => [
  layer,
  tf.layers.leakyReLU({ name: `${layer.name}-leaky`, alpha: slope }),
];

const applyAll = (input: SymbolicTensor, layers: readonly Layer[]): SymbolicTensor =>
  layers.reduce((tensor, layer) => layer.apply(tensor) as SymbolicTensor, input);
