/** `predict` and `evaluate` give what `model.predict` and `model.evaluate` do. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { evaluate, fit, predict } from '@lockstep/coordinator';
import type * as Tfjs from '@tensorflow/tfjs';
import {
  assertClose,
  dense,
  ids,
  normal,
  quiet,
  tf,
  twins,
  weightsOf,
  withSeededWeights,
} from './models.ts';

type Tensors = Tfjs.Tensor | Tfjs.Tensor[];

const plain = (found: Tensors): unknown =>
  Array.isArray(found) ? found.map(plain) : { dtype: found.dtype, values: found.arraySync() };

const [x, y] = [normal([75, 3], 1), normal([75, 1], 2)];
const adam = (): Tfjs.Optimizer => tf.train.adam(0.05);

/** A model that was never compiled, with two inputs and two outputs. */
function branching(): Tfjs.LayersModel {
  const inputs = [tf.input({ shape: [null], dtype: 'int32' }), tf.input({ shape: [3] })];
  const words = tf.layers.embedding({ inputDim: 5, outputDim: 4 }).apply(inputs[0]!);
  const state = tf.layers.gru({ units: 4 }).apply(words) as Tfjs.SymbolicTensor;
  const joined = tf.layers.concatenate().apply([state, inputs[1]!]);
  const dropped = tf.layers
    .dropout({ rate: 0.5 })
    .apply(tf.layers.batchNormalization().apply(joined));
  const outputs = [2, 1].map(
    (units) => tf.layers.dense({ units }).apply(dropped) as Tfjs.SymbolicTensor,
  );
  return withSeededWeights(tf.model({ inputs, outputs }));
}

function withLayer(compute: (input: Tfjs.Tensor) => Tfjs.Tensor): Tfjs.Sequential {
  class Own extends tf.layers.Layer {
    static className = 'Own';
    override call(inputs: Tensors): Tfjs.Tensor {
      return compute([inputs].flat()[0]!);
    }
  }
  const layers = [tf.layers.dense({ inputShape: [3], units: 4 }), new Own({})];
  return withSeededWeights(tf.sequential({ layers }));
}

for (const backend of ['auto', 'wasm'] as const)
  describe(`predict and evaluate on ${backend}`, () => {
    const lockstep = { workers: 1, backend };

    test('take several inputs and outputs, of a model that was never fitted', async () => {
      const model = branching();
      const inputs = [tf.cast(ids([75, 4], 5, 3), 'int32'), x];
      const targets = [normal([75, 2], 4), y];
      const { numTensors } = tf.memory();
      const found = await predict(model, inputs, { lockstep });
      assert.equal(tf.memory().numTensors, numTensors + 2);
      assertClose(plain(found), plain(model.predict(inputs)));
      await assert.rejects(evaluate(model, inputs, targets, { lockstep }), /Compile the model/);
      model.trainable = false;
      model.compile({
        optimizer: tf.train.rmsprop(1, 0.9, 0, 1e-7, true),
        loss: 'meanSquaredError',
        metrics: ['mae'],
      });
      assertClose(
        plain(await evaluate(model, inputs, targets, { lockstep })),
        plain(model.evaluate(inputs, targets)),
      );
      assert.equal(tf.getBackend(), 'cpu');
    });

    test('follow training, and weights that the script writes', async () => {
      const model = withSeededWeights(dense(adam));
      const changes: (() => unknown)[] = [
        () => fit(model, x, y, { ...quiet, lockstep }),
        () => model.setWeights(model.getWeights().map((weight) => weight.mul(-2))),
        () => model.compile({ optimizer: 'sgd', loss: 'meanAbsoluteError' }),
      ];
      for (const change of changes) {
        await change();
        assertClose(plain(await predict(model, x, { lockstep })), plain(model.predict(x)));
        assertClose(plain(await evaluate(model, x, y, { lockstep })), plain(model.evaluate(x, y)));
      }
    });

    test('give a sample the same bits in any batch, and with any workers', async () => {
      const model = withSeededWeights(dense(adam));
      const many = normal([2100, 3], 5);
      const all = (await predict(model, many, { lockstep })) as Tfjs.Tensor;
      assertClose(plain(all), plain(model.predict(many)));
      assert.deepEqual(
        plain(await predict(model, many.slice(2070, 1), { lockstep })),
        plain(all.slice(2070, 1)),
      );
      assert.deepEqual(
        plain(await predict(model, many, { lockstep: { backend, workers: 2 } })),
        plain(all),
      );
    });
  });

describe('predict and evaluate', () => {
  test('change no bit of a training whose callback calls them', async () => {
    const [ours, theirs] = twins(() => dense(adam));
    const losses: number[] = [];
    async function onEpochEnd(): Promise<void> {
      assertClose(plain(await predict(ours, x)), plain(ours.predict(x)));
      losses.push(((await evaluate(ours, x, y)) as Tfjs.Scalar).arraySync());
    }
    const args = { verbose: 0, epochs: 3, validationData: [x, y] as [Tfjs.Tensor, Tfjs.Tensor] };
    const { history } = await fit(ours, x, y, { ...args, callbacks: { onEpochEnd } });
    await fit(theirs, x, y, args);
    assert.deepEqual(weightsOf(ours), weightsOf(theirs));
    assertClose(losses, history['val_loss']);
  });

  test('keep batches whole for a loss that is no mean', async () => {
    const loss = (target: Tfjs.Tensor, output: Tfjs.Tensor): Tfjs.Tensor =>
      tf.sqrt(tf.sum(tf.squaredDifference(target, output)));
    const model = withSeededWeights(dense(adam, { loss, metrics: ['mse'] }));
    const args = { batchSize: 7 };
    assertClose(plain(await evaluate(model, x, y, args)), plain(model.evaluate(x, y, args)));
  });

  test("give the type and shape that a script's layer returns", async () => {
    const model = withLayer((input) => tf.argMax(input, 1));
    assert.deepEqual(plain(await predict(model, x)), plain(model.predict(x)));
  });

  test('refuse integers that float32 would round', async () => {
    const model = withLayer((input) =>
      tf.add(tf.argMax(input, 1), tf.scalar(2 ** 24 + 1, 'int32')),
    );
    await assert.rejects(predict(model, x), /integer of 16777216 or more/);
  });

  test('send a large constant that a layer reads', async () => {
    const table = normal([4, 100_000], 6);
    const model = withLayer((input) => tf.max(tf.matMul(input, table), 1, true));
    assertClose(plain(await predict(model, x.slice(0, 4))), plain(model.predict(x.slice(0, 4))));
  });

  test('compute a model whose code needs its batch size', async () => {
    const model = withLayer((input) => tf.reshape(input, [5, 2, 2]));
    // `jit` runs it uncompiled, which tests forbid.
    const args = { batchSize: 5, lockstep: { backend: 'wasm' } } as const;
    assertClose(plain(await predict(model, x, args)), plain(model.predict(x, args)));
  });

  test('end with the reason of their signal, and work afterwards', async () => {
    const model = withSeededWeights(dense(adam));
    const stop = new AbortController();
    const stopped = predict(model, x, { lockstep: { signal: stop.signal } });
    setImmediate(() => stop.abort(new Error('enough')));
    await assert.rejects(stopped, /enough/);
    const both = await Promise.all([predict(model, x), evaluate(model, x, y)]);
    assertClose(both.map(plain), [model.predict(x), model.evaluate(x, y)].map(plain));
  });

  test('refuse layers that combine samples or draw noise', async () => {
    const centering = withLayer((input) => tf.sub(input, tf.mean(input, 0)));
    await assert.rejects(predict(centering, x), /Use model\.predict/);
    const padded = tf.concat([tf.zeros([4, 3]), x]);
    const another = withLayer((input) => tf.sub(input, tf.max(input, 0)));
    await assert.rejects(predict(another, padded), /Use model\.predict/);
    const branched = withLayer((input) => (input.shape[0] > 8 ? tf.neg(input) : tf.abs(input)));
    await assert.rejects(predict(branched, x), /depend on their number/);
    const noisy = withLayer((input) => tf.add(input, tf.randomNormal(input.shape)));
    await assert.rejects(predict(noisy, x), /random numbers/);
  });

  test("predict has model.predict's numbers if only a later batch shows that samples are combined", async () => {
    const limits = [
      (input: Tfjs.Tensor) => tf.div(input, tf.maximum(tf.max(tf.abs(input)), 50)),
      (input: Tfjs.Tensor) => tf.sub(input, tf.relu(tf.sub(tf.mean(input, 0), 50))),
      (input: Tfjs.Tensor) => tf.sub(input, tf.relu(tf.sub(tf.slice(input, 0, 1), 50))),
    ];
    for (const [index, limit] of limits.entries()) {
      const model = withLayer(limit);
      const late = tf.concat([
        tf.slice(x, 0, 4),
        tf.add(tf.mul(tf.slice(x, 0, 2 + index), 30), 200),
      ]);
      const args = { batchSize: 4 };
      assertClose(plain(await predict(model, late, args)), plain(model.predict(late, args)));
    }
  });

  test('refuse arguments as TensorFlow.js does', async () => {
    const model = dense(adam);
    await assert.rejects(predict(model, y), /expected .* to have shape/);
    await assert.rejects(predict(model, x, { batchSize: 0 }), /batchSize must be/);
    await assert.rejects(evaluate(model, x, y, { steps: 2 }), /no steps/);
    await assert.rejects(evaluate(model, x, y, { sampleWeight: y }), /no sampleWeight/);
  });
});
