/**
 * A normalizing flow, RealNVP (Dinh, Sohl-Dickstein & Bengio 2017, arXiv:1605.08803): an invertible
 * function between images and noise. It gives the exact likelihood of an image:
 *
 *     log p(image) = log normal(noise) + log |d noise / d image|
 *
 * It consists of affine couplings. Each keeps half of the channels, from which a network computes a
 * scale and a shift for the other half.
 *
 * Unlike in the paper, there is one resolution, at which a block of 4 x 4 pixels is one position,
 * and no batch normalization.
 */
import {
  type Apply,
  defineRecipe,
  type LayersModel,
  type Scalar,
  type Tensor,
  type Tf,
} from '@lockstep/shared';

const batchSize = 64;
const blockSize = 4;
const width = 64;
/**
 * Shape of an image that is cut into blocks of pixels. For MNIST, these are 7 x 7 blocks of 16
 * channels.
 */
type Grid = readonly [rows: number, columns: number, channels: number];

/**
 * The affine couplings. The channels that each keeps and changes alternate in runs: pixels of a
 * row, rows, pixel pairs, and row pairs.
 */
const couplings = [1, 4, 2, 8, 1, 4, 2, 8].flatMap((run, index) =>
  [0, 1].map((changed) => ({ name: `coupling${2 * index + changed + 1}`, run, changed })),
);
type Coupling = (typeof couplings)[number];
const names = couplings.map(({ name }) => name);

type Networks = Readonly<Record<string, Apply>>;

export const flow = defineRecipe(({ real: { shape }, samples }) => {
  const [height, across, depth] = shape as readonly [number, number, number];
  const rows = height / blockSize;
  const columns = across / blockSize;
  if (rows % 1 > 0 || columns % 1 > 0)
    throw new Error(
      `the image sides of ${height} and ${across} pixels are not multiples of 4: give --picture-size`,
    );
  const grid: Grid = [rows, columns, blockSize * blockSize * depth];
  // At least as many steps as on the 60,000 images of MNIST.
  const epochs = 8 * Math.max(1, 60_000 / samples);
  const steps = Math.floor((epochs * samples) / batchSize);
  return defineRecipe({
    name: 'flow',
    batchSize,
    epochs,
    onGpu: { batchSize: 4 * batchSize, epochs: 4 * epochs },
    real: { shape, range: [0, 255] },
    inputs: {
      z: { shape: grid, distribution: 'normal' },
      /**
       * Random fractions that are added to the pixels, since only continuous values have a density
       * (dequantization).
       */
      rest: { shape, distribution: 'uniform' },
    },
    networks: Object.fromEntries(names.map((name) => [name, (tf: Tf) => network(tf, grid)])),
    phases: [
      {
        name: 'likelihood',
        updates: names,
        inputs: ['real', 'rest'],
        loss: ({ tf, networks, real, rest }) => ({
          loss: bitsPerDimension(tf, networks, tf.add(real, rest), grid),
        }),
      },
    ],
    evaluations: [
      {
        name: 'test',
        inputs: ['real', 'rest'],
        metrics: ({ tf, networks, real, rest }) => ({
          bitsPerDimension: bitsPerDimension(tf, networks, tf.add(real, rest), grid),
        }),
      },
    ],
    optimizers: Object.fromEntries(
      names.map((name) => [
        name,
        {
          kind: 'adam',
          // With 1e-3, the loss did not fall until the schedule had lowered the rate.
          learningRate: 5e-4,
          clipNorm: 1,
          schedule: { kind: 'cosine', warmupSteps: 100, steps, to: 0.01 },
          average: { decay: 0.99 },
        },
      ]),
    ),
    /** Turns noise into images: the inverse of `bitsPerDimension`, step by step. */
    generate({ tf, networks, z }) {
      let values = z;
      for (const coupling of couplings.toReversed()) {
        const { kept, changed, logScale, shift } = split(tf, networks, coupling, values, grid);
        values = join(
          tf,
          coupling,
          kept,
          tf.mul(tf.sub(changed, shift), tf.exp(tf.neg(logScale))),
          grid,
        );
      }
      const pixels = tf.transpose(
        tf.reshape(values, [-1, rows, columns, blockSize, blockSize * depth]),
        [0, 1, 3, 2, 4],
      );
      const brightness = tf.sigmoid(tf.reshape(pixels, [-1, ...shape]));
      return tf.clipByValue(tf.floor(tf.sub(tf.mul(brightness, 258), 1)), 0, 255);
    },
  });
});

/** The negative log-likelihood of images, in bits per pixel and channel. */
function bitsPerDimension(tf: Tf, networks: Networks, pixels: Tensor, grid: Grid): Scalar {
  const [rows, columns, channels] = grid;
  // As logits, as in the paper: most pixels are black or white, and logits of these are far apart.
  const brightness = tf.div(tf.add(pixels, 1), 258);
  const darkness = tf.sub(1, brightness);
  const logits = tf.sub(tf.log(brightness), tf.log(darkness));
  const blocks = tf.transpose(
    tf.reshape(logits, [-1, rows, blockSize, columns, channels / blockSize]),
    [0, 1, 3, 2, 4],
  );
  let values: Tensor = tf.reshape(blocks, [-1, ...grid]);
  // The logarithm of the derivative, averaged over the dimensions: first that of the logits, then
  // those of the couplings.
  let logDerivative: Tensor = tf.neg(
    tf.mean(tf.add(tf.log(brightness), tf.log(tf.mul(darkness, 258)))),
  );
  for (const coupling of couplings) {
    const { kept, changed, logScale, shift } = split(tf, networks, coupling, values, grid);
    values = join(tf, coupling, kept, tf.add(tf.mul(changed, tf.exp(logScale)), shift), grid);
    logDerivative = tf.add(logDerivative, tf.mul(tf.mean(logScale), 0.5));
  }
  const logTwoPi = 1.8378770664093453;
  const logNormal = tf.mul(tf.add(tf.mean(tf.square(values)), logTwoPi), -0.5);
  return tf.div(tf.add(logDerivative, logNormal), -Math.LN2);
}

/**
 * Splits an image's channels into the half that a coupling keeps and the half that it changes, and
 * computes the latter's scale and shift.
 */
function split(
  tf: Tf,
  networks: Networks,
  { name, run, changed }: Coupling,
  values: Tensor,
  [rows, columns, channels]: Grid,
) {
  const halves = tf
    .split(tf.reshape(values, [-1, channels / (2 * run), 2, run]), 2, 2)
    .map((half) => tf.reshape(half, [-1, rows, columns, channels / 2])) as [Tensor, Tensor];
  const kept = halves[1 - changed]!;
  const [logScale, shift] = tf.split(networks[name]!<Tensor>(kept), 2, 3) as [Tensor, Tensor];
  return { kept, changed: halves[changed]!, logScale: tf.tanh(logScale), shift };
}

function join(
  tf: Tf,
  { run, changed }: Coupling,
  kept: Tensor,
  half: Tensor,
  [rows, columns, channels]: Grid,
): Tensor {
  const halves = (changed === 0 ? [half, kept] : [kept, half]).map((each) =>
    tf.reshape(each, [-1, channels / (2 * run), 1, run]),
  );
  return tf.reshape(tf.concat(halves, 2), [-1, rows, columns, channels]);
}

/**
 * The network that computes a coupling's scale and shift. Zeros in its last layer make the coupling
 * begin as the identity.
 */
function network(tf: Tf, [rows, columns, channels]: Grid): LayersModel {
  const { layers } = tf;
  const convolution = { padding: 'same', kernelInitializer: 'heNormal' } as const;
  return tf.sequential({
    layers: [
      layers.conv2d({
        name: 'conv1',
        filters: width,
        kernelSize: 3,
        ...convolution,
        inputShape: [rows, columns, channels / 2],
      }),
      layers.layerNormalization({ name: 'norm1' }),
      layers.reLU({ name: 'relu1' }),
      layers.conv2d({ name: 'conv2', filters: width, kernelSize: 1, ...convolution }),
      layers.layerNormalization({ name: 'norm2' }),
      layers.reLU({ name: 'relu2' }),
      layers.conv2d({
        name: 'change',
        filters: channels,
        kernelSize: 3,
        padding: 'same',
        kernelInitializer: 'zeros',
      }),
    ],
  });
}
