/** What TensorFlow.js accepts, `fit` accepts too, or it says how the result differs. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Tensor } from '@tensorflow/tfjs';
import { fit, fitDataset } from '@lockstep/coordinator';
import {
  assertClose,
  dense,
  ids,
  lockstep,
  normal,
  quiet,
  tf,
  twins,
  warningsOf,
  weightsOf,
} from './models.ts';

const x = normal([32, 3], 1);
const y = normal([32, 1], 2);
const sgd = () => tf.train.sgd(0.1);

describe('unusual fit arguments', () => {
  test('accepts a fixed batch size, per-sample weights, endless epochs and partial callbacks', async (t) => {
    const warnings = warningsOf(t);
    const importance = tf.abs(normal([16, 1], 3));
    const loss = (target: Tensor, output: Tensor): Tensor =>
      tf.mul(tf.squaredDifference(target, output), importance);
    const [ours, theirs] = twins(() => {
      const model = tf.sequential({
        layers: [tf.layers.dense({ batchInputShape: [16, 3], units: 1 })],
      });
      model.compile({ optimizer: sgd(), loss });
      return model;
    });
    const argsOf = (model: typeof ours) => ({
      ...quiet,
      epochs: Infinity,
      batchSize: 16,
      validationData: [x, y] as [Tensor, Tensor],
      callbacks: {
        setParams() {},
        onEpochEnd: (epoch: number) => void (model.stopTraining = epoch === 2),
      },
    });
    const found = await fit(ours, x, y, { ...argsOf(ours), lockstep });
    const wanted = await theirs.fit(x, y, argsOf(theirs));
    assertClose(found.history, wanted.history);
    assert.equal(warnings(), '');
  });

  test('warns once about a 0/0 metric, by its name in the history', async (t) => {
    const warnings = warningsOf(t);
    const share = (_: Tensor, output: Tensor): Tensor => tf.div(tf.mul(output, 0), 0);
    const lines: string[] = [];
    const options = { ...lockstep, log: (line: string) => void lines.push(line) };
    await fit(dense(sgd, { metrics: [share] }), x, y, {
      ...quiet,
      epochs: 3,
      validationSplit: 0.25,
      lockstep: options,
    });
    assert.equal(warnings().match(/epoch's value of 'val_share' is not finite/g)?.length, 1);
    assert.doesNotMatch(lines.join(), /evaluations\.jsonl/);
  });

  test('a 0/0 metric beside a whole-batch loss is NaN in validation too', async (t) => {
    warningsOf(t);
    const importance = tf.abs(normal([32, 1], 3));
    const model = dense(sgd, {
      loss: (target, output) => tf.mul(tf.squaredDifference(target, output), importance),
      metrics: [(_: Tensor, output: Tensor): Tensor => tf.div(tf.mul(output, 0), 0)],
    });
    const { history } = await fit(model, x, y, { ...quiet, validationData: [x, y], lockstep });
    const values = Object.values(history).map(([value]) => Number.isFinite(value));
    assert.deepEqual(values, [true, false, true, false]);
  });

  test('validation data may differ in rank and dtype unless that changes the loss', async () => {
    const counts = ids([32, 3], 3, 5);
    const labels = ids([32], 2, 4);
    const dataset = tf.data.generator(function* () {
      yield { xs: tf.cast(counts, 'int32'), ys: tf.clone(labels) };
    });
    const build = (loss: string, units: number) => {
      const model = tf.sequential({
        layers: [tf.layers.dense({ inputShape: [3], units, activation: 'sigmoid' })],
      });
      model.compile({ optimizer: sgd(), loss });
      return model;
    };
    const args = {
      epochs: 1,
      verbose: 0,
      validationData: [counts, labels] as [Tensor, Tensor],
    } as const;
    const [ours, theirs] = twins(() => build('sparseCategoricalCrossentropy', 2));
    assertClose(
      (await fitDataset(ours, dataset, { ...args, lockstep })).history,
      (await theirs.fitDataset(dataset, args)).history,
    );
    await assert.rejects(fitDataset(build('meanSquaredError', 1), dataset, { ...args, lockstep }), {
      message: /one has float32 \[n, 1\] where the first had float32 \[n\]/,
    });
  });

  test("a masked loss has model.fit's result", async (t) => {
    const warnings = warningsOf(t);
    const loss = (target: Tensor, output: Tensor): Tensor => {
      const known = tf.cast(tf.notEqual(target, -100), 'float32');
      return tf.div(
        tf.sum(tf.mul(tf.squaredDifference(target, output), known)),
        tf.maximum(tf.sum(known), 1),
      );
    };
    const masked = tf.where(tf.greater(y, 0.5), y, tf.mul(tf.onesLike(y), -100));
    const [ours, theirs] = twins(() => dense(sgd, { loss }));
    await fit(ours, x, masked, { ...quiet, lockstep });
    await theirs.fit(x, masked, quiet);
    assertClose(weightsOf(ours), weightsOf(theirs));
    assert.equal(warnings(), '');
  });

  test('shards are refused for a loss that is no mean, unless it has isPerShard', async () => {
    const loss = (target: Tensor, output: Tensor): Tensor =>
      tf.square(tf.sum(tf.onesLike(target))).mul(tf.squaredDifference(target, output).mean());
    const args = (more: object) => ({ ...quiet, lockstep: { ...lockstep, shards: 4, ...more } });
    const [ours, theirs] = twins(() => dense(sgd, { loss }));
    const whole = (theirs.evaluate(x, y) as Tensor).dataSync()[0]!;
    const { history } = await fit(ours, x, y, args({ isPerShard: true }));
    assertClose(history, { loss: [whole / 16] });
    await assert.rejects(fit(ours, x, y, args({})), {
      message: /its Square .*Give lockstep: \{ shards: 1 \}.*isPerShard: true/,
    });
  });

  test("a sum divided by a constant is split, and has model.fit's result", async () => {
    const scaled = (target: Tensor, output: Tensor): Tensor =>
      tf.sum(tf.squaredDifference(target, output)).div(6);
    const [ours, theirs] = twins(() => {
      const layer = tf.layers.dense({ inputShape: [3], units: 1, kernelRegularizer: 'l1l2' });
      const model = tf.sequential({ layers: [layer] });
      model.compile({ optimizer: sgd(), loss: scaled, metrics: [scaled, 'mae'] });
      return model;
    });
    // The last batch of an epoch is shorter.
    const args = { ...quiet, batchSize: 6, epochs: 2, validationData: [x, y] as [Tensor, Tensor] };
    const { history } = await fit(ours, x, y, { ...args, lockstep: { ...lockstep, shards: 4 } });
    assertClose(history, (await theirs.fit(x, y, args)).history);
    assertClose(weightsOf(ours), weightsOf(theirs));
  });

  test('precision and recall are those of the whole batch, and cost no shards', async () => {
    const labels = tf.cast(tf.greater(y, 0), 'float32');
    const [ours, theirs] = twins(() => {
      const layer = tf.layers.dense({ inputShape: [3], units: 1, activation: 'relu' });
      const model = tf.sequential({ layers: [layer] });
      layer.setWeights([tf.tensor([[1e3], [0], [0]]), tf.zeros([1])]);
      model.add(tf.layers.reLU({ maxValue: 1 }));
      model.compile({
        optimizer: sgd(),
        loss: 'meanSquaredError',
        metrics: ['precision', tf.metrics.recall],
      });
      return model;
    });
    const args = { ...quiet, validationData: [x, labels] as [Tensor, Tensor] };
    assertClose(
      (await fit(ours, x, labels, { ...args, lockstep: { ...lockstep, shards: 4 } })).history,
      (await theirs.fit(x, labels, args)).history,
    );
  });

  test('a branch that only the shards of a short batch would take is found', async () => {
    const loss = (target: Tensor, output: Tensor): Tensor =>
      tf.mul(tf.squaredDifference(target, output), target.shape[0] < 4 ? 2 : 1);
    const args = { ...quiet, batchSize: 32, lockstep: { ...lockstep, shards: 4 } };
    await assert.rejects(fit(dense(sgd, { loss }), x, y, args), /not known to be a mean/);
  });

  test('other code sees new weights within an epoch and can stop training', async (t) => {
    class Noisy extends tf.layers.Layer {
      static className = 'Noisy';
      override call(inputs: Tensor | Tensor[], { training }: { training?: boolean }): Tensor {
        const input = [inputs].flat()[0]!;
        return training === true
          ? tf.mul(input, tf.greater(tf.randomUniform(input.shape), 0.05))
          : tf.clone(input);
      }
    }
    const model = tf.sequential({
      layers: [tf.layers.dense({ inputShape: [3], units: 1 }), new Noisy({})],
    });
    model.compile({ optimizer: sgd(), loss: 'meanSquaredError' });
    const before = String(weightsOf(model));
    const timer = setInterval(() => (model.stopTraining = String(weightsOf(model)) !== before), 1);
    t.after(() => clearInterval(timer));
    await fit(model, normal([8000, 3], 1), normal([8000, 1], 2), {
      ...quiet,
      batchSize: 4,
      lockstep,
    });
    assert.ok(model.optimizer.iterations < 2000, `${model.optimizer.iterations} steps`);
  });
});
