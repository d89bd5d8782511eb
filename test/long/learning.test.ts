/**
 * Does it learn? A run with the default settings, and a small classifier, trained here on real MNIST, that says which digits the model draws.
 *
 * In the short form the hashes of the reference runs and of the built-in recipes stand for it: who changes what is learnt changes them.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import { inputRows, type Recipe, streams, type Tf } from '@lockstep/shared';
import { openIdx } from '@lockstep/data';
import { loadWasm } from '../../packages/tensorflow/src/backends/wasm.ts';
import { startRun } from '../e2e/harness.ts';
import { longOnly } from '../form.ts';

const samples = 640;
/** How many samples of a digit the classifier must be sure of, one in a hundred, for it to count as drawn. */
const minPerClass = Math.ceil(samples / 100);
const sure = 0.9;

test('aae draws at least 9 of the 10 digits', { skip: longOnly }, async (t) => {
  await assertDraws(t, { recipe: 'aae', network: 'decoder', args: [], atLeast: 9 });
});

test('gan draws at least 8 of the 10 digits', { skip: longOnly }, async (t) => {
  await assertDraws(t, { recipe: 'gan', network: 'generator', args: [], atLeast: 8 });
});

test('dense-gan draws all digits', { skip: longOnly }, async (t) => {
  await assertDraws(t, { recipe: 'dense-gan', network: 'generator-average', args: [], atLeast: 10 });
});

test('dcgan draws at least 6 of the 10 digits after one epoch', { skip: longOnly }, async (t) => {
  await assertDraws(t, { recipe: 'dcgan', network: 'generator', args: ['--epochs', '1'], atLeast: 6 });
});

interface Trained {
  readonly recipe: string;
  /** Name of the recipe's network that makes pictures of noise `z`. */
  readonly network: string;
  readonly args: readonly string[];
}

async function assertDraws(t: TestContext, { atLeast, ...trained }: Trained & { readonly atLeast: number }): Promise<void> {
  const found = await digitsDrawnBy(t, trained);
  assert.ok(found.filter((count) => count >= minPerClass).length >= atLeast, `sure samples per digit: ${found.join(' ')}`);
}

/** Trains, checks every loss and score on the way, and counts the samples of each digit. */
async function digitsDrawnBy(t: TestContext, { recipe, network, args }: Trained): Promise<number[]> {
  const run = await startRun(t, { args: ['--recipe', recipe, ...args, '--workers', '2', '--spawn'], patienceMs: 60 * 60_000 });
  await run.completed();
  for (const line of await run.losses()) {
    const { loss, metrics } = line as unknown as { loss: Record<string, number>; metrics: Record<string, number> };
    for (const [network, value] of Object.entries(loss))
      assert.ok(Number.isFinite(value), `loss of ${network} at step ${String(line['step'])}`);
    for (const score of [metrics['realScore']!, metrics['fakeScore']!])
      assert.ok(score > 0 && score < 1, `score ${score} at step ${String(line['step'])}`);
  }
  const { tf } = await loadWasm();
  const pictures = await drawn(tf, join(run.directory, 'model', network), builtInRecipe(recipe));
  const classifier = await trainClassifier(tf);
  const found = await classes(classifier, pictures);
  t.diagnostic(`sure samples per digit: ${found.join(' ')}`);
  return found;
}

type Model = Awaited<ReturnType<Tf['loadLayersModel']>>;
type Tensor2D = ReturnType<Tf['tensor2d']>;

/** Draws pictures with an exported network: [640, 784], in [-1, 1]. */
async function drawn(tf: Tf, directory: string, { inputs, real }: Recipe): Promise<Tensor2D> {
  const description = JSON.parse(await readFile(join(directory, 'model.json'), 'utf8')) as {
    modelTopology: object;
    weightsManifest: { paths: string[]; weights: never[] }[];
  };
  const { modelTopology, weightsManifest } = description;
  const files = await Promise.all(weightsManifest.flatMap(({ paths }) => paths.map((path) => readFile(join(directory, path)))));
  const weightSpecs = weightsManifest.flatMap(({ weights }) => weights);
  const weightData = new Uint8Array(Buffer.concat(files)).buffer;
  const generator = await tf.loadLayersModel(tf.io.fromMemory({ modelTopology, weightSpecs, weightData }));
  const spec = inputs['z']!;
  const z = inputRows(spec, 640, streams.samples, 0, 0, samples);
  const pictures = generator.predict(tf.tensor2d(z, [samples, spec.shape[0]!])) as Tensor2D;
  const [low, high] = real!.range;
  return pictures
    .reshape([samples, 784])
    .sub(low)
    .mul(2 / (high - low))
    .sub(1);
}

/** Trains a classifier of digits, with one hidden layer and one pass over MNIST, and checks on held-out images that it can be trusted. */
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
  const rows = (from: number, to: number): Tensor2D => tf.tensor2d(scaled.subarray(from * pixels, to * pixels), [to - from, pixels]);
  const model = tf.sequential({
    layers: [
      tf.layers.dense({ inputShape: [pixels], units: 64, activation: 'relu', kernelInitializer: tf.initializers.heNormal({ seed: 1 }) }),
      tf.layers.dense({ units: 10, activation: 'softmax', kernelInitializer: tf.initializers.glorotNormal({ seed: 2 }) }),
    ],
  });
  model.compile({ optimizer: tf.train.adam(3e-3), loss: 'sparseCategoricalCrossentropy' });
  const x = rows(0, count - held);
  const y = tf.tensor1d(Float32Array.from(labels.subarray(0, count - held)));
  await model.fit(x, y, { epochs: 1, batchSize: 128, shuffle: false, verbose: 0 });
  const guesses = [...(await (model.predict(rows(count - held, count)) as Tensor2D).argMax(1).data())];
  const right = guesses.filter((guess, index) => guess === labels[count - held + index]).length;
  assert.ok(right / held > 0.93, `the classifier itself is right on ${right} of ${held}`);
  return model;
}

/** Counts for each digit the pictures that the classifier is sure of. */
async function classes(classifier: Model, pictures: Tensor2D): Promise<number[]> {
  const scores = classifier.predict(pictures) as Tensor2D;
  const best = await scores.max(1).data();
  const digit = await scores.argMax(1).data();
  const counts = Array.from({ length: 10 }, () => 0);
  for (const [index, score] of best.entries()) if (score > sure) counts[digit[index]!]! += 1;
  return counts;
}
