/** What `fit` says of a model that does not learn. The rules are tested in learning-verdict.test.ts. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test, type TestContext } from 'node:test';
import type { LayersModel, Tensor } from '@tensorflow/tfjs';
import { fit, type FitArgs, fitDataset, trainOnBatch } from '@lockstep/coordinator';
import { ids, lockstep, normal, quiet, tf, weightsOf, withSeededWeights } from './models.ts';

const x = normal([480, 4], 1);
const y = tf.oneHot(tf.argMax(x, 1), 4);
/** 30 steps in each epoch. */
const args = { ...quiet, batchSize: 16, epochs: 11, lockstep };

function classifier({ rate = 0.01, bias = 0, name = 'hidden' } = {}): LayersModel {
  const biasInitializer = tf.initializers.constant({ value: bias });
  const model = tf.sequential({
    layers: [
      tf.layers.dense({ name, inputShape: [4], units: 16, activation: 'relu', biasInitializer }),
      tf.layers.dense({ name: 'last', units: 4, activation: 'softmax' }),
    ],
  });
  model.compile({ optimizer: tf.train.adam(rate), loss: 'categoricalCrossentropy' });
  withSeededWeights(model);
  const kernel = model.weights[2]!;
  kernel.write(tf.mul(kernel.read(), 0.05));
  return model;
}

async function warningsOf(t: TestContext, train: () => Promise<unknown>): Promise<string[]> {
  const warn = t.mock.method(console, 'warn', () => {});
  await train();
  warn.mock.restore();
  return warn.mock.calls
    .map(({ arguments: [text] }) => String(text))
    .filter((text) => text.includes('not-learning.md'));
}

describe('fit of a model that does not learn', () => {
  test('names a dead layer during the call and at its end', async (t) => {
    const found = await warningsOf(t, () => fit(classifier({ bias: -100 }), x, y, args));
    assert.match(found[0]!, /not learning by step 2\d\d: .*16 units of layer 'hidden'/);
    assert.match(found[1]!, /has not learned: .*reaches hidden\/kernel/);
    assert.equal(found.length, 2);
  });

  test('names the dead layer of fitDataset in a mesh', async (t) => {
    const batch = { xs: x.slice(0, 16), ys: y.slice(0, 16) };
    const dataset = tf.data.array(Array.from({ length: 250 }, () => batch));
    const mesh = { ...lockstep, workers: 2, topology: 'mesh' } as const;
    const model = classifier({ bias: -100, name: 'first' });
    const found = await warningsOf(t, () =>
      fitDataset(model, dataset, { epochs: 1, verbose: 0, lockstep: mesh }),
    );
    assert.match(found.at(-1)!, /has not learned: .*layer 'first'/);
  });

  for (const [mistake, rate, targets, advice] of [
    ['a tiny rate', 1e-9, y, /far too small.* Raise the learning rate\./],
    ['a huge rate', 100, y, /far too large.* Lower the learning rate/],
    ['labels of other samples', 1e-4, tf.oneHot(ids([480], 4, 2).toInt(), 4), /each label belongs/],
  ] as const)
    test(`leads to ${mistake}`, async (t) => {
      const found = await warningsOf(t, () => fit(classifier({ rate }), x, targets, args));
      assert.match(found.at(-1)!, advice);
    });

  test('gives the weights of calls that are too short to be judged', async (t) => {
    const [judged, short] = [classifier({ rate: 1e-8 }), classifier({ rate: 1e-8 })];
    assert.notDeepEqual(await warningsOf(t, () => fit(judged, x, y, { ...args, epochs: 8 })), []);
    for (const epochs of [4, 4]) await fit(short, x, y, { ...args, epochs });
    assert.deepEqual(weightsOf(judged), weightsOf(short));
  });
});

describe('fit of a healthy model', () => {
  test('is silent while it learns, and when it is trained further', async (t) => {
    const [model, loaded] = [classifier(), classifier({ rate: 1e-9 })];
    const found = await warningsOf(t, async () => {
      await fit(model, x, y, args);
      loaded.setWeights(model.getWeights());
      await fit(loaded, x, y, args);
    });
    assert.deepEqual(found, []);
  });

  test('is silent during a warm-up that a callback makes', async (t) => {
    const model = classifier();
    const onEpochBegin = (epoch: number): void =>
      void Reflect.set(model.optimizer, 'learningRate', epoch < 10 ? 1e-10 * epoch : 0.01);
    const warming: FitArgs = { ...args, callbacks: { onEpochBegin } };
    assert.deepEqual(await warningsOf(t, () => fit(model, x, y, warming)), []);
  });

  test('is silent in a long first epoch of such a warm-up', async (t) => {
    const model = classifier();
    const onEpochBegin = (epoch: number): void =>
      void Reflect.set(model.optimizer, 'learningRate', 1e-9 + 0.01 * epoch);
    const warming: FitArgs = { ...args, batchSize: 2, epochs: 2, callbacks: { onEpochBegin } };
    assert.deepEqual(await warningsOf(t, () => fit(model, x, y, warming)), []);
  });

  test('is silent if it only guesses for the first half of a short call', async (t) => {
    const noise = tf.oneHot(ids([480], 4, 2).toInt(), 4);
    const dataset = tf.data.generator(function* () {
      for (let step = 0; step < 600; step += 1) {
        const start = 16 * (step % 30);
        yield { xs: x.slice(start, 16), ys: (step < 400 ? noise : y).slice(start, 16) };
      }
    });
    const slow = { epochs: 6, batchesPerEpoch: 100, verbose: 0, lockstep } as const;
    const found = await warningsOf(t, () => fitDataset(classifier({ rate: 5e-4 }), dataset, slow));
    assert.deepEqual(found, []);
  });
});

describe('an error of fit about an operation', () => {
  const lines = readFileSync(new URL(import.meta.url), 'utf8').split('\n');
  const placeOf = (mark: string): string =>
    `not-learning.test.ts:${1 + lines.findIndex((line) => line.endsWith(`// ${mark}`))}`;

  class Root extends tf.layers.Layer {
    static className = 'Root';
    override call(inputs: Tensor | Tensor[]): Tensor {
      const input = [inputs].flat()[0]!;
      const healthy = tf.sqrt(tf.add(tf.square(input), 1));
      return tf.add(healthy, tf.sqrt(input)); // layer
    }
  }
  const logarithm = (value: Tensor): Tensor => tf.log(value); // helper
  const losses = {
    helper: (_: Tensor, output: Tensor): Tensor => tf.mean(logarithm(output)),
    method(_: Tensor, output: Tensor): Tensor {
      const zeros = tf.mul(output, 0);
      return zeros.sqrt().mean(); // method
    },
    label: (target: Tensor, output: Tensor): Tensor =>
      tf.oneHot(tf.argMax(target, 1), 2).mul(output.slice([0, 0], [-1, 2])), // label
    layer: 'meanSquaredError',
  };

  for (const [mark, loss] of Object.entries(losses))
    test(`names the script's line in a ${mark}`, async () => {
      const model = tf.sequential({ layers: [tf.layers.dense({ inputShape: [4], units: 4 })] });
      if (mark === 'layer') model.add(new Root({}));
      model.compile({ optimizer: 'sgd', loss });
      await assert.rejects(
        trainOnBatch(withSeededWeights(model), x, y, { lockstep }),
        new RegExp(` in \\S*${placeOf(mark)}\\b`),
      );
    });
});
