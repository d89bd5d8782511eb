/** Metrics that are no means over samples have `model.fit`'s values, and cost no shards. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { ModelCompileArgs, SymbolicTensor, Tensor } from '@tensorflow/tfjs';
import { fit, fitDataset, type FitOptions } from '@lockstep/coordinator';
import {
  assertClose,
  dense,
  lockstep,
  normal,
  quiet,
  tf,
  twins,
  weightsOf,
  withSeededWeights,
} from './models.ts';

const x = normal([44, 3], 1);
const y = normal([44, 1], 2);
// Of 33 samples, two batches have unequal shards, and the last has fewer samples than shards.
const args = { ...quiet, epochs: 2, batchSize: 15, validationSplit: 0.25 };
const sgd = () => tf.train.momentum(0.05, 0.5);
const split = { ...lockstep, shards: 4 };

const rmse = (target: Tensor, output: Tensor): Tensor =>
  tf.sqrt(tf.mean(tf.squaredDifference(target, output)));
const r2 = (target: Tensor, output: Tensor): Tensor =>
  tf.sub(
    1,
    tf.div(
      tf.sum(tf.squaredDifference(target, output)),
      tf.sum(tf.squaredDifference(target, tf.mean(target))),
    ),
  );
const median = (_: Tensor, output: Tensor): Tensor =>
  tf.scalar(output.dataSync().toSorted()[output.size >> 1]!);

describe('fit, with metrics that need the whole batch', () => {
  const cases: [string, NonNullable<ModelCompileArgs['metrics']>, FitOptions][] = [
    ['a metric that reads values', [median], split],
    ['an RMSE and R²', [rmse, 'mae', r2], { workers: 1, shards: 4, backend: 'jit' }],
    ['an RMSE on two workers', [rmse], { workers: 2, shards: 4, backend: 'jit', topology: 'mesh' }],
  ];
  for (const [what, metrics, options] of cases)
    test(`reports ${what}, and changes no bit of the weights`, async () => {
      const [ours, theirs] = twins(() => dense(sgd, { metrics }));
      const plain = withSeededWeights(dense(sgd));
      const found = await fit(ours, x, y, { ...args, lockstep: options });
      assertClose(found.history, (await theirs.fit(x, y, args)).history);
      await fit(plain, x, y, { ...args, lockstep: options });
      assert.deepEqual(weightsOf(ours), weightsOf(plain));
    });

  test('validates in batches that are larger than those of training', async () => {
    const [ours, theirs] = twins(() => dense(sgd, { metrics: [rmse] }));
    const inBatches = (size: number) =>
      tf.data
        .array([0, 20])
        .map((start) => ({ xs: tf.slice(x, start, size), ys: tf.slice(y, start, size) }));
    const given = { verbose: 0, epochs: 1, validationData: inBatches(20) } as const;
    const found = await fitDataset(ours, inBatches(8), { ...given, lockstep: split });
    assertClose(found.history, (await theirs.fitDataset(inBatches(8), given)).history);
  });

  test('reports those of several outputs', async () => {
    const [ours, theirs] = twins(() => {
      const inputs = tf.input({ shape: [3] });
      const outputs = [1, 3].map(
        (units) => tf.layers.dense({ units, name: `of${units}` }).apply(inputs) as SymbolicTensor,
      );
      const model = tf.model({ inputs, outputs });
      model.compile({ optimizer: sgd(), loss: 'meanSquaredError', metrics: [rmse] });
      return model;
    });
    // TensorFlow.js mixes up the names in the validation of such a model.
    const unvalidated = { ...args, validationSplit: 0 };
    assertClose(
      (await fit(ours, x, [y, x], { ...unvalidated, lockstep: split })).history,
      (await theirs.fit(x, [y, x], unvalidated)).history,
    );
  });

  test('does not split for one that also reads a weight, which changes with each step', async () => {
    const model = dense(sgd);
    const scaled = (target: Tensor, output: Tensor): Tensor =>
      tf.mul(rmse(target, output), tf.sum(model.weights[0]!.read()));
    model.compile({ optimizer: sgd(), loss: 'meanSquaredError', metrics: [scaled] });
    await assert.rejects(fit(model, x, y, { ...args, lockstep: split }), /the metric 'scaled'/);
  });
});
