/** What the tests of `fit` have in common: small data, and the comparison with TensorFlow.js. */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import type { TestContext } from 'node:test';
import type * as Tfjs from '@tensorflow/tfjs';

export const tf = createRequire(import.meta.url)('@tensorflow/tfjs') as typeof Tfjs;
tf.env().set('PROD', true);
await tf.setBackend('cpu');

export const lockstep = { workers: 1, backend: 'wasm' } as const;
export const quiet = { shuffle: false, verbose: 0 } as const;

export const normal = (shape: number[], seed: number): Tfjs.Tensor =>
  tf.randomNormal(shape, 0, 1, 'float32', seed);
/** Whole numbers below `count`, as float32. */
export const ids = (shape: number[], count: number, seed: number): Tfjs.Tensor =>
  tf.floor(tf.randomUniform(shape, 0, count, 'float32', seed));

/** Draws the random initial weights again, from seeds: the initializers of layers have none. */
export function withSeededWeights<Model extends Tfjs.LayersModel>(model: Model): Model {
  for (const [index, weight] of model.weights.entries())
    if (new Set(weight.read().dataSync()).size > 1)
      tf.tidy(() => void weight.write(tf.mul(normal(weight.shape as number[], 100 + index), 0.5)));
  return model;
}

/** Two models with equal weights: one for Lockstep, and one for TensorFlow.js. */
export function twins<Model extends Tfjs.LayersModel>(build: () => Model): [Model, Model] {
  const ours = withSeededWeights(build());
  const theirs = build();
  theirs.setWeights(ours.getWeights());
  return [ours, theirs];
}

export function dense(
  optimizer: () => Tfjs.Optimizer,
  compile: Partial<Tfjs.ModelCompileArgs> = {},
): Tfjs.Sequential {
  const layers = [
    tf.layers.dense({ inputShape: [3], units: 4, activation: 'tanh' }),
    tf.layers.dense({ units: 1 }),
  ];
  const model = tf.sequential({ layers });
  model.compile({ optimizer: optimizer(), loss: 'meanSquaredError', ...compile });
  return model;
}

/** Asserts equal structures whose numbers agree to 1e-4. */
export function assertClose(ours: unknown, theirs: unknown, path = 'the result'): void {
  if (typeof theirs === 'number')
    return assert.ok(
      Math.abs((ours as number) - theirs) <= 1e-4 * Math.max(0.1, Math.abs(theirs)),
      `${path} is ${String(ours)}, and ${theirs} with TensorFlow.js`,
    );
  if (typeof theirs !== 'object' || theirs === null) return assert.equal(ours, theirs, path);
  assert.deepEqual(Object.keys(ours as object), Object.keys(theirs), path);
  for (const [name, value] of Object.entries(theirs))
    assertClose(Reflect.get(ours as object, name), value, `${path}.${name}`);
}

export const weightsOf = (model: Tfjs.LayersModel): unknown[] =>
  model.getWeights().map((weight) => weight.arraySync());

/** Collects the warnings of a test. */
export function warningsOf(t: TestContext): () => string {
  const warn = t.mock.method(console, 'warn', () => {});
  return () => warn.mock.calls.map((call) => String(call.arguments[0])).join('\n');
}
