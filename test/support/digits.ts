/**
 * Judges the digits of an exported generator: by a small classifier that is trained here on real
 * MNIST, and by their stray pixels.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { inputRows, type Recipe, streams, type Tf } from '@lockstep/shared';
import { openIdx } from '@lockstep/data';
import { loadWasm } from '../../packages/tensorflow/src/wasm/wasm.ts';

const samples = 640;
const side = 28;
/** The probability from which the classifier counts as sure of a digit. */
const sure = 0.9;

export interface DigitScores {
  /** For each digit, the share of all images in which the classifier is sure of it. */
  readonly sureShares: readonly number[];
  /** The mean number of bright pixels in an image that have only dark neighbours. */
  readonly speckles: number;
}

/** Scores 640 images of the generator that a run of this recipe has exported to `directory`. */
export async function scoreDigits(directory: string, recipe: Recipe): Promise<DigitScores> {
  const { tf } = await loadWasm();
  const images = await generate(tf, directory, recipe);
  const counts = await countSure(await trainClassifier(tf), images);
  return {
    sureShares: counts.map((count) => count / samples),
    speckles: countSpeckles(await images.array()) / samples,
  };
}

/** `images`: rows of pixels in [-1, 1]. */
function countSpeckles(images: readonly (readonly number[])[]): number {
  const offsets = [-side - 1, -side, -side + 1, -1, 1, side - 1, side, side + 1];
  const isSpeckle = (pixel: number, at: number, image: readonly number[]): boolean =>
    pixel > -0.5 && offsets.every((offset) => (image[at + offset] ?? -1) < -0.8);
  return images.flatMap((image) => image.filter(isSpeckle)).length;
}

type Model = Awaited<ReturnType<Tf['loadLayersModel']>>;
type Tensor2D = ReturnType<Tf['tensor2d']>;

/** Generates images with an exported network: [640, 784], in [-1, 1]. */
async function generate(tf: Tf, directory: string, { inputs, real }: Recipe): Promise<Tensor2D> {
  const description = JSON.parse(await readFile(join(directory, 'model.json'), 'utf8')) as {
    modelTopology: object;
    weightsManifest: { paths: string[]; weights: never[] }[];
  };
  const { modelTopology, weightsManifest } = description;
  const files = await Promise.all(
    weightsManifest.flatMap(({ paths }) => paths.map((path) => readFile(join(directory, path)))),
  );
  const weightSpecs = weightsManifest.flatMap(({ weights }) => weights);
  const weightData = new Uint8Array(Buffer.concat(files)).buffer;
  const generator = await tf.loadLayersModel(
    tf.io.fromMemory({ modelTopology, weightSpecs, weightData }),
  );
  const spec = inputs['z']!;
  const z = inputRows(spec, 640, streams.samples, 0, 0, samples);
  const images = generator.predict(tf.tensor2d(z, [samples, spec.shape[0]!])) as Tensor2D;
  const [low, high] = real!.range;
  return images
    .reshape([samples, 784])
    .sub(low)
    .mul(2 / (high - low))
    .sub(1);
}

/**
 * Trains a classifier of digits, with one hidden layer and one pass over MNIST, and checks on
 * held-out images that it can be trusted.
 */
async function trainClassifier(tf: Tf): Promise<Model> {
  const dataset = await openIdx('train');
  const { count } = dataset;
  const pixels = 784;
  const all = Uint32Array.from({ length: count }, (_, id) => id);
  const images = new Uint8Array(count * pixels);
  const labels = new Uint8Array(count);
  dataset.read('image', all, images);
  dataset.read('label', all, labels);
  const held = 2000;
  const scaled = Float32Array.from(images, (pixel) => pixel / 127.5 - 1);
  const rows = (from: number, to: number): Tensor2D =>
    tf.tensor2d(scaled.subarray(from * pixels, to * pixels), [to - from, pixels]);
  const model = tf.sequential({
    layers: [
      tf.layers.dense({
        inputShape: [pixels],
        units: 64,
        activation: 'relu',
        kernelInitializer: tf.initializers.heNormal({ seed: 1 }),
      }),
      tf.layers.dense({
        units: 10,
        activation: 'softmax',
        kernelInitializer: tf.initializers.glorotNormal({ seed: 2 }),
      }),
    ],
  });
  model.compile({ optimizer: tf.train.adam(3e-3), loss: 'sparseCategoricalCrossentropy' });
  const x = rows(0, count - held);
  const y = tf.tensor1d(Float32Array.from(labels.subarray(0, count - held)));
  await model.fit(x, y, { epochs: 1, batchSize: 128, shuffle: false, verbose: 0 });
  const guesses = [
    ...(await (model.predict(rows(count - held, count)) as Tensor2D).argMax(1).data()),
  ];
  const right = guesses.filter((guess, index) => guess === labels[count - held + index]).length;
  assert.ok(right / held > 0.93, `the classifier itself is right on ${right} of ${held}`);
  return model;
}

/** Counts for each digit the images that the classifier is sure of. */
async function countSure(classifier: Model, images: Tensor2D): Promise<number[]> {
  const scores = classifier.predict(images) as Tensor2D;
  const best = await scores.max(1).data();
  const digit = await scores.argMax(1).data();
  const counts = Array.from({ length: 10 }, () => 0);
  for (const [index, score] of best.entries()) if (score > sure) counts[digit[index]!]! += 1;
  return counts;
}
