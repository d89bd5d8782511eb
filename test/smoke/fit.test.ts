/**
 * `fit`, `fitDataset` and `trainOnBatch`, with their defaults, give what TensorFlow.js's own methods
 * give. `test/fit` has the variations.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { fit, fitDataset, trainOnBatch } from '@lockstep/coordinator';
import type { Logs, SymbolicTensor, Tensor } from '@tensorflow/tfjs';
import {
  assertClose,
  dense,
  ids,
  normal,
  quiet,
  tf,
  twins,
  warningsOf,
  weightsOf,
  withSeededWeights,
} from '../fit/models.ts';
import { seeded, stack } from '../fit/own-layers.ts';

const x = normal([45, 3], 1);
const y = normal([45, 1], 2);

describe('fit against model.fit', () => {
  test('matches for a layer whose values are views of one buffer', async () => {
    const memory = Float32Array.from({ length: 12 }, (_, index) => 0.5 + index / 8);
    const scales = memory.subarray(4, 8);
    const shifts = tf.tensor1d(memory.subarray(8));
    const build = () => {
      const layer = new (class extends tf.layers.Layer {
        static className = 'Affine';
        override call(inputs: Tensor | Tensor[]) {
          return tf.add(tf.mul([inputs].flat()[0]!, tf.tensor1d(scales)), shifts);
        }
      })({ name: 'affine' });
      return seeded(stack(layer));
    };
    const [ours, theirs] = [build(), build()];
    // The samples are a view too, and the last batch is short.
    const inputs = tf.tensor2d(normal([104, 4], 1).dataSync().subarray(16), [100, 4]);
    const targets = normal([100, 1], 2);
    const args = { ...quiet, epochs: 3, batchSize: 8, validationSplit: 0.1 };
    assertClose(
      (await fit(ours, inputs, targets, args)).history,
      (await theirs.fit(inputs, targets, args)).history,
    );
    assertClose(weightsOf(ours), weightsOf(theirs));
  });

  test('trains a model that draws noise also outside of training, as a VAE does', async () => {
    const sampling = new (class extends tf.layers.Layer {
      static className = 'Sampling';
      override call(inputs: Tensor | Tensor[]) {
        const mean = [inputs].flat()[0]!;
        return tf.add(mean, tf.randomNormal(mean.shape));
      }
    })({ name: 'sampling' });
    const model = seeded(stack(sampling));
    const before = weightsOf(model);
    await fit(model, normal([16, 4], 1), normal([16, 1], 2), { ...quiet, batchSize: 8 });
    assert.notDeepEqual(weightsOf(model), before);
  });

  test('refuses a loss that calls Math.random, in a model of built-in layers', async () => {
    const model = stack();
    const loss = (target: Tensor, output: Tensor) =>
      tf.mul(tf.squaredDifference(target, output), Math.random() < 1e-9 ? 0 : 1);
    model.compile({ optimizer: 'sgd', loss });
    await assert.rejects(
      fit(model, normal([16, 4], 1), normal([16, 1], 2), quiet),
      /A loss or a metric calls Math\.random/,
    );
  });

  test('passes callbacks the same logs, and lets them change weights, rate or stop', async () => {
    const run = async (model: ReturnType<typeof dense>, isOurs: boolean) => {
      const seen: unknown[] = [];
      const callbacks = {
        onEpochBegin: (epoch: number) =>
          (model.optimizer as InstanceType<typeof tf.MomentumOptimizer>).setLearningRate(
            0.1 / (1 + epoch),
          ),
        onBatchEnd(batch: number, logs?: Logs) {
          seen.push({ ...logs }, (model.predict(x) as Tensor).dataSync()[0]);
          model.setWeights(model.getWeights().map((weight) => tf.mul(weight, 0.9)));
          model.stopTraining = seen.length > 15 && batch === 1;
        },
        onEpochEnd: (epoch: number, logs?: Logs) => void seen.push(epoch, { ...logs }),
      };
      const args = {
        ...quiet,
        epochs: 9,
        initialEpoch: 1,
        batchSize: 20,
        callbacks,
        validationData: [x, y] as [Tensor, Tensor],
      };
      const { history } = await (isOurs ? fit(model, x, y, args) : model.fit(x, y, args));
      const state = await model.optimizer.getWeights();
      return [seen, history, weightsOf(model), state.map(({ tensor }) => tensor.arraySync())];
    };
    const [ours, theirs] = twins(() =>
      dense(() => tf.train.momentum(0.1, 0.9, true), { metrics: 'mse' }),
    );
    assertClose(await run(ours, true), await run(theirs, false));
  });

  test('follows a callback that changes nothing but the learning rate', async () => {
    const [ours, theirs] = twins(() => dense(() => tf.train.sgd(0.1)));
    const argsFor = ({ optimizer }: typeof ours) => {
      const onEpochEnd = () =>
        (optimizer as InstanceType<typeof tf.SGDOptimizer>).setLearningRate(0.01);
      return { ...quiet, epochs: 2, callbacks: { onEpochEnd } };
    };
    await fit(ours, x, y, argsFor(ours));
    await theirs.fit(x, y, argsFor(theirs));
    assertClose(weightsOf(ours), weightsOf(theirs));
  });

  test('matches fitDataset with uneven batches, an endless dataset and early stopping', async () => {
    const batchOf = (start: number, size: number) => ({
      xs: tf.slice(x, start, size),
      ys: tf.slice(y, start, size),
    });
    const dataset = tf.data.generator(function* () {
      for (const [start, size] of [8, 8, 8, 5, 8, 1].entries()) yield batchOf(5 * start, size);
    });
    const [ours, theirs] = twins(() => dense(() => tf.train.adamax(0.05)));
    const argsOf = [
      () => ({ epochs: 2, verbose: 0, validationData: dataset, validationBatches: 5 }),
      () => ({
        epochs: 30,
        verbose: 0,
        batchesPerEpoch: 4,
        validationData: [x, tf.neg(y)] as [Tensor, Tensor],
        callbacks: tf.callbacks.earlyStopping(),
      }),
    ];
    for (const [index, args] of argsOf.entries()) {
      const data = index === 0 ? dataset : dataset.repeat();
      assertClose(
        (await fitDataset(ours, data, args())).history,
        (await theirs.fitDataset(data, args())).history,
      );
    }
    assert.ok(ours.optimizer.iterations < 30 * 4);

    // A dataset that asks the model for its targets needs the weights after each batch.
    const selfTaught = (model: typeof ours) =>
      tf.data.generator(function* () {
        for (let start = 0; start < 4; start += 1) {
          const xs = tf.slice(x, start, 8);
          yield { xs, ys: tf.add(model.predict(xs) as Tensor, 1) };
        }
      });
    await fitDataset(ours, selfTaught(ours), { epochs: 1, verbose: 0 });
    await theirs.fitDataset(selfTaught(theirs), { epochs: 1, verbose: 0 });
    assertClose(weightsOf(ours), weightsOf(theirs));
  });

  test('matches a GAN loop with trainOnBatch and shared frozen layers', async () => {
    const build = () => {
      const image = tf.input({ shape: [3] });
      // Freezing a model does not reach a model within it, so `critic` still trains this layer.
      const layers = [tf.layers.dense({ inputShape: [3], units: 4, activation: 'tanh' })];
      const hidden = tf.sequential({ layers }).apply(image);
      const outputs = [1, 2].map(
        (units) => tf.layers.dense({ units }).apply(hidden) as SymbolicTensor,
      );
      const critic = tf.model({ inputs: image, outputs });
      const loss = [tf.losses.sigmoidCrossEntropy, 'meanAbsoluteError'];
      critic.compile({ optimizer: tf.train.adagrad(0.1), loss: loss as never });
      const generator = tf.sequential({ layers: [tf.layers.dense({ inputShape: [2], units: 3 })] });
      critic.trainable = false;
      const noise = tf.input({ shape: [2] });
      const both = tf.model({
        inputs: noise,
        outputs: critic.apply(generator.apply(noise)) as SymbolicTensor[],
      });
      both.compile({ optimizer: tf.train.adadelta(1), loss: 'meanSquaredError' });
      return { critic, both };
    };
    const ours = build();
    const theirs = build();
    theirs.both.setWeights(withSeededWeights(ours.both).getWeights());
    const noise = normal([45, 2], 3);
    const targets = [ids([45, 1], 2, 4), normal([45, 2], 5)];
    const leaks: number[] = [];
    for (let step = 0; step < 3; step += 1)
      for (const [name, inputs] of [
        ['critic', x],
        ['both', noise],
      ] as const) {
        const before = tf.memory().numTensors;
        const found = await trainOnBatch(ours[name], inputs, targets);
        if (step > 0) leaks.push(tf.memory().numTensors - before);
        assertClose(found, await theirs[name].trainOnBatch(inputs, targets));
      }
    assertClose(weightsOf(ours.both), weightsOf(theirs.both));
    assert.deepEqual(leaks, [0, 0, 0, 0]);
  });

  test('matches batch normalization for small batches, down to one sample', async (t) => {
    warningsOf(t);
    const [ours, theirs] = twins(() => {
      const layers = [
        tf.layers.dense({ inputShape: [3], units: 4, useBias: false }),
        tf.layers.batchNormalization({ momentum: 0.5 }),
        tf.layers.dense({ units: 1 }),
      ];
      const model = tf.sequential({ layers });
      model.compile({ optimizer: tf.train.sgd(0.05), loss: 'meanSquaredError' });
      return model;
    });
    const args = { ...quiet, epochs: 2, batchSize: 22, validationData: [x, y] as [Tensor, Tensor] };
    assertClose((await fit(ours, x, y, args)).history, (await theirs.fit(x, y, args)).history);
    assertClose(weightsOf(ours), weightsOf(theirs));
  });

  test('with batch normalization, splits only the batches that it has shuffled', async (t) => {
    const warnings = warningsOf(t);
    const [ours, theirs] = twins(() => {
      const layers = [
        tf.layers.dense({ inputShape: [3], units: 4, useBias: false }),
        tf.layers.batchNormalization({ momentum: 0.6 }),
        tf.layers.dense({ units: 1 }),
      ];
      const model = tf.sequential({ layers });
      model.compile({ optimizer: tf.train.sgd(0.05), loss: 'meanSquaredError' });
      return model;
    });
    const ys = tf.concat([tf.ones([32, 1]), tf.zeros([32, 1])]);
    const xs = tf.add(normal([64, 3], 5), ys);
    const args = { verbose: 0, epochs: 1 };
    await trainOnBatch(ours, xs, ys);
    await theirs.trainOnBatch(xs, ys);
    await fit(ours, xs, ys, { ...args, batchSize: 64, shuffle: false });
    await theirs.fit(xs, ys, { ...args, batchSize: 64, shuffle: false });
    await fitDataset(ours, tf.data.array([{ xs, ys }]), args);
    await theirs.fitDataset(tf.data.array([{ xs, ys }]), args);
    assertClose(weightsOf(ours), weightsOf(theirs));
    await assert.rejects(trainOnBatch(ours, xs, ys, { lockstep: { shards: 2 } }), {
      message: /may be sorted.*shards: 1.*isPerShard/,
    });
    await fit(ours, xs, ys, { ...args, batchSize: 64 });
    assert.doesNotMatch(warnings(), /Batch normalization/);
    await fit(ours, xs, ys, { ...args, batchSize: 32, lockstep: { shards: 2 } });
    assert.match(warnings(), /each of 2 shards/);
  });

  test('matches a shared tower with batch normalization, and class weights in fitDataset', async (t) => {
    warningsOf(t);
    const [ours, theirs] = twins(() => {
      const inputs = [tf.input({ shape: [3] }), tf.input({ shape: [3] })];
      const normalization = tf.layers.batchNormalization({ momentum: 0.8 });
      const both = tf.layers
        .concatenate()
        .apply(inputs.map((input) => normalization.apply(input) as SymbolicTensor));
      const kernelRegularizer = tf.regularizers.l1l2({ l1: 0.01, l2: 0.1 });
      const classes = tf.layers.dense({ units: 3, activation: 'softmax', kernelRegularizer });
      const model = tf.model({ inputs, outputs: classes.apply(both) as SymbolicTensor });
      model.compile({
        optimizer: tf.train.adam(0.05),
        loss: 'categoricalCrossentropy',
        metrics: ['accuracy'],
      });
      return model;
    });
    const pair = [x, tf.add(normal([45, 3], 3), 1)];
    const labels = tf.cast(tf.oneHot(tf.argMax(x, 1), 3), 'float32');
    const dataset = tf.data.generator(function* () {
      for (const start of [0, 6, 12]) {
        const rows = (all: Tensor) => tf.slice(all, start, 6);
        yield { xs: pair.map(rows), ys: rows(labels) };
      }
    });
    const classWeight = { 0: 1, 1: 3, 2: 0.5 };
    const args = { epochs: 2, verbose: 0, classWeight };
    assertClose(
      (await fitDataset(ours, dataset, args)).history,
      (await theirs.fitDataset(dataset, args)).history,
    );
    const ofTensors = { ...args, ...quiet, batchSize: 6, validationSplit: 0.1 };
    assertClose(
      (await fit(ours, pair, labels, ofTensors)).history,
      (await theirs.fit(pair, labels, ofTensors)).history,
    );
    assertClose(weightsOf(ours), weightsOf(theirs));
  });
});
