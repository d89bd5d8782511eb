/** State in a recipe's functions is refused before training, with the line that has it. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { loadRecipe } from '@lockstep/models';
import { loadTensorflow } from '../../packages/tensorflow/src/native/tensorflow.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { requireBuild } from '../support/tensorflow.ts';

interface Parts {
  readonly top?: string;
  readonly loss?: string;
  readonly layer?: string;
  readonly metrics?: string;
}

/** Each part has a line of its own. */
const lines = { top: 1, layer: 8, loss: 16, metrics: 21 } as const;
const sourceOf = ({ top = '', loss = '', layer = '', metrics = '' }: Parts): string => `${top}
export default {
  name: 'mine', batchSize: 4, epochs: 1, inputs: { z: { shape: [2], distribution: 'normal' } },
  real: { shape: [2, 1, 1], range: [0, 1], augment: { flip: true } },
  networks: { line(tf) {
    class Own extends tf.layers.Layer { static className = 'Own'; calls = 0;
      call(inputs) {
        ${layer}
        return tf.neg([inputs].flat()[0]);
      }
    }
    return tf.sequential({ layers: [tf.layers.dense({ name: 'only', units: 2, inputShape: [2] }), new Own({})] });
  } },
  phases: [{ name: 'fit', updates: 'line', inputs: ['real', 'z', 'step'], loss({ tf, networks, real, z, step }) {
    let y = networks.line(z);
    ${loss}
    return { loss: tf.mean(tf.squaredDifference(y, tf.reshape(real, [-1, 2]))) };
  } }],
  optimizers: { line: { kind: 'sgd', learningRate: 1 } },
  evaluations: [{ name: 'test', inputs: ['real'], metrics({ tf, real }) {
    ${metrics}
    return { mean: tf.mean(real) };
  } }],
};`;

let loading: ReturnType<typeof loadTensorflow> | undefined;

/** Returns the warning of a worker that prepares this recipe, or ''. */
async function warningOf(
  t: TestContext,
  execution: 'graph' | 'eager',
  parts: Parts,
): Promise<string> {
  const native = await (loading ??= loadTensorflow());
  const backend: typeof native =
    execution === 'graph' ? native : { ...native, compile: (eager) => eager };
  const path = join(await temporaryDirectory(t), 'mine.mjs');
  await writeFile(path, sourceOf(parts));
  const { recipe } = await loadRecipe(path);
  const run = { seed: 1, batchSize: 4, shardCount: 1 };
  const compute = await createCompute({ backend, recipe, run });
  let warning = '';
  try {
    await compute.fingerprint(({ reason }) => (warning = reason));
  } finally {
    compute.dispose();
  }
  return warning;
}

const flip = 'y = tf.neg(y);';
const refused: Readonly<Record<string, readonly [Parts, deed: string, keyof typeof lines]>> = {
  'a rare coin': [{ loss: `if (Math.random() < 1e-12) ${flip}` }, 'calls Math.random()', 'loss'],
  'a coin in a helper': [
    { top: 'const coin = () => Math.random() < 1e-12;', loss: `if (coin()) ${flip}` },
    'calls Math.random()',
    'top',
  ],
  'a coin of tensors': [{ loss: 'tf.randomUniform([]);' }, 'calls tf.randomUniform()', 'loss'],
  'a coin in a layer': [{ layer: 'Math.random();' }, 'calls Math.random()', 'layer'],
  'a coin in an evaluation': [{ metrics: 'Math.random();' }, 'calls Math.random()', 'metrics'],
  'a shuffle by TF.js': [{ loss: 'tf.util.shuffle([1, 2]);' }, 'calls Math.random()', 'loss'],
  'random bytes': [
    { loss: 'crypto.getRandomValues(new Uint8Array(1));' },
    'calls crypto.getRandomValues()',
    'loss',
  ],
  'the time': [{ loss: `if (Date.now() < 0) ${flip}` }, 'calls Date.now()', 'loss'],
  'the date': [{ loss: `if (new Date().getHours() > 24) ${flip}` }, 'calls new Date()', 'loss'],
  'a timer': [{ loss: `if (performance.now() < 0) ${flip}` }, 'calls performance.now()', 'loss'],
  'a kept tensor': [
    { top: 'let first;', loss: 'first ??= tf.keep(y.clone());' },
    'calls tf.keep()',
    'loss',
  ],
  'a kept copy of a weight': [
    {
      top: 'let first;',
      loss: 'first ??= tf.keep(Object.values(networks.line.weights)[0].mul(2));',
    },
    'calls tf.keep()',
    'loss',
  ],
  "a layer's kept noise": [
    { layer: 'this.first ??= tf.keep(tf.randomNormal([inputs].flat()[0].shape));' },
    'calls tf.keep()',
    'layer',
  ],
  'a counter with a long period': [
    { top: 'let calls = 0;', loss: `if (++calls % 5000 === 0) ${flip}` },
    "changes the variable 'calls'",
    'loss',
  ],
  'a counter in an object': [
    { top: 'const state = { of: { calls: 0 } };', loss: 'state.of.calls += 1;' },
    "changes the variable 'state'",
    'loss',
  ],
  'a counter in a closure': [
    { top: 'const next = ((count) => () => count++)(0);', loss: 'next();' },
    "changes the variable 'count'",
    'top',
  ],
  'a counter in a layer': [
    { layer: 'this.calls++;' },
    "changes the variable 'this.calls'",
    'layer',
  ],
  'a growing list': [
    { top: 'const pool = [];', loss: 'pool.push(y);' },
    "changes the variable 'pool'",
    'loss',
  ],
  'a decaying weight': [
    { top: 'let weight = 1;', loss: 'weight = 0.999 * weight;' },
    "changes the variable 'weight'",
    'loss',
  ],
};

const harmless: Readonly<Record<string, Parts>> = {
  'a loss without state': {},
  'a cache by shape': {
    top: 'const ones = new Map();',
    loss: 'if (!ones.has(y.size)) ones.set(y.size, Array(y.size).fill(1));',
  },
  'a tensor that a layer hands to the loss': { top: 'let hidden;', layer: 'hidden = inputs;' },
  'a kept tensor that the call disposes': { loss: 'tf.keep(y.clone()).dispose();' },
  'a cached constant': {
    top: 'let scales;',
    loss: 'y = tf.mul(y, (scales ??= tf.keep(tf.exp(tf.range(1, 3)))));',
  },
  'a constant that a layer caches': {
    layer: 'inputs = tf.mul([inputs].flat()[0], (this.scales ??= tf.keep(tf.tensor1d([1, 2]))));',
  },
  'a seeded constant': { loss: "y = tf.add(y, tf.randomNormal([2], 0, 1, 'float32', 7));" },
  "a layer's seeded noise": {
    layer: 'inputs = tf.add([inputs].flat()[0], tf.randomNormal([inputs].flat()[0].shape));',
  },
  'a warm-up by the step': { loss: "y = tf.mul(y, tf.cast(tf.greater(step, 20), 'float32'));" },
  'a fixed date': { loss: 'new Date(0);' },
};

const at = (deed: string, part: keyof typeof lines): RegExp =>
  new RegExp(`${deed.replaceAll(/[().]/g, '\\$&')} in \\S*mine\\.mjs:${lines[part]}\\b`);

for (const execution of ['graph', 'eager'] as const)
  describe(`mutable state in a recipe in ${execution} mode`, () => {
    for (const [what, [parts, deed, part]] of Object.entries(refused))
      it(`refuses ${what}, with its line`, async (t) => {
        if (!requireBuild(t)) return;
        await assert.rejects(warningOf(t, execution, parts), {
          code: 'recipe-invalid',
          message: at(deed, part),
        });
      });

    for (const [what, parts] of Object.entries(harmless))
      it(`accepts ${what}`, async (t) => {
        if (requireBuild(t)) assert.equal(await warningOf(t, execution, parts), '');
      });

    it('refuses random numbers that change the loss, with their line', async (t) => {
      if (!requireBuild(t)) return;
      const noisy = { loss: 'y = tf.add(y, tf.randomNormal([2]));' };
      await assert.rejects(warningOf(t, execution, noisy), at('calls tf.randomNormal()', 'loss'));
      const decaying = { top: 'let rate;', loss: 'rate = tf.keep(tf.mul(rate ?? 1, 0.5));' };
      await assert.rejects(warningOf(t, execution, decaying), at('calls tf.keep()', 'loss'));
      const scaled = { top: 'let calls = 0;', loss: 'y = tf.mul(y, ++calls);' };
      await assert.rejects(
        warningOf(t, execution, scaled),
        at("changes the variable 'calls'", 'loss'),
      );
    });
  });

it('refuses a kept tensor that is made of values that the loss has read', async (t) => {
  if (!requireBuild(t)) return;
  const parts = { top: 'let last;', loss: 'last = tf.keep(tf.tensor(y.dataSync()));' };
  await assert.rejects(warningOf(t, 'eager', parts), at('calls tf.keep()', 'loss'));
});

describe('a loss that cannot be traced', () => {
  it('is rejected with the line that reads a tensor value', async (t) => {
    if (!requireBuild(t)) return;
    for (const loss of ['y.dataSync();', 'y.arraySync();', 'y.data();'])
      await assert.rejects(warningOf(t, 'graph', { loss }), at('The value is read', 'loss'));
    await assert.rejects(
      warningOf(t, 'graph', { layer: '[inputs].flat()[0].dataSync();' }),
      at('The value is read', 'layer'),
    );
  });

  it('suggests the phase options every and from if it branches on the step', async (t) => {
    if (!requireBuild(t)) return;
    const loss = `if (step.dataSync()[0] % 16 === 0) ${flip}`;
    await assert.rejects(warningOf(t, 'graph', { loss }), /give the phase every or from/);
  });

  it('is rejected with the name of a counter that changes its operations', async (t) => {
    if (!requireBuild(t)) return;
    const parts = { top: 'let calls = 0;', loss: `if (calls++ % 2 === 0) ${flip}` };
    await assert.rejects(warningOf(t, 'graph', parts), at("changes the variable 'calls'", 'loss'));
  });
});
