/**
 * A small convolutional GAN, the default for MNIST. It has the interface of `gan`: 100 numbers of
 * noise in, a row of pixels out.
 *
 * - It is conditional if the data has classes. The generator reads the class from its noise
 *   (`class-codes.ts`), and a projection discriminator (Miyato & Koyama, ICLR 2018) judges each
 *   image as one of its class.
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
 * Without `classes`, the labels of the data are ignored.
 */
import {
  defineRecipe,
  elementCount,
  type RecipeArguments,
  type LayersModel,
  type Recipe,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { discriminatorLoss, discriminatorScores, generatorLoss } from '../../layers/gan-losses.ts';
import {
  type ClassCodes,
  createClassCodes,
  maximumClasses,
  type SymbolicTensor,
} from './class-codes.ts';

type Shape = readonly [height: number, width: number, channels: number];
type Size = Readonly<Record<'width' | 'depth', number>>;
type Settings = Size & { readonly decay: boolean; readonly classes: boolean };
type Gan = Recipe<'generator' | 'discriminator', 'z', 'label', 'label'>;
type LossContext = Parameters<Gan['phases'][number]['loss']>[0];
type Layer = LayersModel['layers'][number];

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
/** Images with a higher mean pixel, from 0 to 1, are taken to have a white background. */
const whiteBackground = 2 / 3;
const kernelInitializer = 'heNormal';
/**
 * Filters are 4 x 4, since sizes that the stride does not divide give checkerboard patterns (Odena,
 * Dumoulin & Olah 2016).
 */
const strided = { kernelSize: 4, strides: 2, padding: 'same', kernelInitializer } as const;
const unstrided = { kernelSize: 3, padding: 'same', kernelInitializer } as const;

export const convGan = defineRecipe<Settings>(
  recipeFor,
  { width: 16, depth: 1, decay: true, classes: true },
  {
    optionalClasses: 'classes',
    statistics: true,
    settingsOnGpu: { width: 32 },
  },
);

function recipeFor(args: RecipeArguments<Settings>): Recipe {
  const { data, real, samples, settings, statistics } = args;
  checkSize(settings);
  const codes = chooseCodes(args);
  const optimizer = settings.decay ? decayingRate : constantRate;
  const background = (statistics?.meanPixel ?? 0) > whiteBackground ? 1 : -1;
  const shape = imageShape(real.shape);
  // At least as many steps as on the 60,000 images of MNIST.
  const epochs = 5 * Math.max(1, 60_000 / samples);
  // A batch larger than the data would hold the same images twice.
  const gpuBatchSize = Math.min(8192, Math.max(128, samples));
  // More passes only overfit small data (docs/benchmarks/quality.md), but the networks need about
  // a thousand updates. The half keeps that number from being rounded down.
  const gpuEpochs = Math.max(960, (1000 * gpuBatchSize + 0.5) / samples);
  const recipe: Gan = {
    name: 'conv-gan',
    batchSize: 128,
    topology: 'star',
    epochs,
    onGpu: { batchSize: gpuBatchSize, epochs: gpuEpochs },
    real: { shape: [elementCount(shape)], range: [-1, 1] },
    inputs: { z: { shape: [noiseLength], distribution: 'normal' } },
    networks: {
      generator: (tf) => generator(tf, settings, shape, background, codes),
      discriminator: (tf) => discriminator(tf, settings, shape, codes),
    },
    phases: phases(codes),
    optimizers: {
      generator: { ...optimizer, average: { decay: 0.999, warmup: true } },
      discriminator: optimizer,
    },
    qualityImages: 2048,
    generate: ({ networks, z }) => networks.generator(z),
    ...(codes && { data: { label: data.label }, ...conditionalSampling(codes) }),
  };
  return defineRecipe(recipe);
}

/** Undefined if the model is unconditional. A private run has no statistics, and even classes. */
function chooseCodes({
  data,
  settings,
  statistics,
}: RecipeArguments<Settings>): ClassCodes | undefined {
  if (!settings.classes) return undefined;
  const { shape, classes } = data.label;
  if (!(shape.length === 0 && classes > 1 && classes <= maximumClasses)) return undefined;
  const counts = statistics === undefined ? Array<number>(classes).fill(1) : statistics.classCounts;
  return counts && createClassCodes(counts, noiseLength);
}

function phases(codes: ClassCodes | undefined): Gan['phases'] {
  const judgeFakes = ({ tf, networks, z }: LossContext): Tensor =>
    project(
      tf,
      networks.discriminator(networks.generator(z)),
      codes?.encodeNoise(tf, networks.generator, z),
    );
  return [
    {
      name: 'discriminator',
      updates: 'discriminator',
      inputs: codes === undefined ? ['real', 'z'] : ['real', 'label', 'z'],
      loss(context) {
        const { tf, networks, real } = context;
        const encoded = codes?.encodeLabel(tf, context.label);
        const { value: realLogits, grad } = tf.valueAndGrad((images: Tensor): Tensor =>
          project(tf, networks.discriminator(images), encoded),
        )(real);
        const fakeLogits = judgeFakes(context);
        const adversarial = discriminatorLoss(tf, realLogits, fakeLogits);
        const penalty = tf.mean(tf.sum(tf.square(grad), 1));
        return {
          loss: tf.add(adversarial, tf.mul(penalty, penaltyWeight)),
          metrics: discriminatorScores(tf, realLogits, fakeLogits),
        };
      },
    },
    {
      name: 'generator',
      updates: 'generator',
      inputs: ['z'],
      loss: (context) => ({ loss: generatorLoss(context.tf, judgeFakes(context)) }),
    },
  ];
}

/** Adds the logit of each image's class to the first logit, which all classes share. */
function project(tf: Tf, logits: Tensor, encoded: Tensor | undefined): Tensor {
  return encoded === undefined ? logits : tf.sum(tf.mul(logits, encoded), 1, true);
}

/**
 * Generates images of a requested class. For `--path` and `--mix`, the coarse style of an image is
 * its class, and the fine style its noise.
 */
function conditionalSampling(
  codes: ClassCodes,
): Pick<Gan, 'conditionedOn' | 'isClassOptional' | 'classSelector' | 'generate' | 'styles'> {
  return {
    conditionedOn: 'label',
    isClassOptional: true,
    classSelector: { input: 'z', intervals: codes.intervals },
    generate({ tf, networks, z, label }) {
      if (label === undefined) return networks.generator(z);
      const center = codes.center(tf, label);
      return networks.generator(codes.steer(tf, networks.generator, z, center));
    },
    styles: {
      inputs: ['z'],
      map: ({ tf, z, label }) => tf.concat([codes.center(tf, label), z], 1),
      synthesize({ tf, networks, coarse, fine }) {
        const center = tf.slice(coarse, [0, 0], [-1, noiseLength]);
        const noise = tf.slice(fine, [0, noiseLength]);
        return networks.generator(codes.steer(tf, networks.generator, noise, center));
      },
    },
  };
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
function generator(
  tf: Tf,
  size: Size,
  [rows, columns, channels]: Shape,
  background: number,
  codes: ClassCodes | undefined,
): LayersModel {
  const { layers } = tf;
  const grid = [Math.ceil(rows / 4), Math.ceil(columns / 4), gridChannels(size)] as const;
  const spareRows = 4 * grid[0] - rows;
  const spareColumns = 4 * grid[1] - columns;
  // The bias gives the first images the colour of the background, which would otherwise stay grey.
  const pixels = {
    activation: 'tanh',
    kernelInitializer: 'glorotNormal',
    biasInitializer: tf.initializers.constant({ value: background }),
  } as const;
  const z = tf.input({ name: 'z', shape: [noiseLength] });
  const latent = codes?.addCode(tf, z) ?? z;
  const hidden = applyAll(
    latent,
    numbered(1 + size.depth).flatMap((number) =>
      leaky(tf, layers.dense({ name: `mapping${number}`, units: hiddenUnits, kernelInitializer })),
    ),
  );
  const outputs = applyAll(
    layers.concatenate({ name: 'skip' }).apply([hidden, latent]) as SymbolicTensor,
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

function discriminator(
  tf: Tf,
  size: Size,
  shape: Shape,
  codes: ClassCodes | undefined,
): LayersModel {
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
      // With another name, this layer starts anew when a fine-tuning adds or drops the classes.
      codes === undefined
        ? layers.dense({ name: 'logit', units: 1 })
        : layers.dense({ name: 'logits', units: 1 + codes.classes }),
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
