/**
 * `fit` and `fitDataset` give what TensorFlow.js's own methods give, for rarer models and data than
 * those of `test/smoke/fit.test.ts`.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { SymbolicTensor, Tensor } from '@tensorflow/tfjs';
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

const x = normal([45, 3], 1);
const y = normal([45, 1], 2);

describe('fit against model.fit', () => {
  test('matches for self-attention and a decoder with an initial state, without a warning', async (t) => {
    const printed = t.mock.method(console, 'warn', () => {});
    const { layers } = tf;
    const [ours, theirs] = twins(() => {
      const inputs = tf.input({ shape: [3, 1] });
      const encoder = layers.gru({ units: 2, returnSequences: true, returnState: true });
      const [steps, state] = encoder.apply(inputs) as [SymbolicTensor, SymbolicTensor];
      const decoder = layers.gru({ units: 2, returnSequences: true });
      const decoded = decoder.apply(steps, { initialState: [state] }) as SymbolicTensor;
      const scores = layers.dot({ axes: [2, 2] }).apply([decoded, decoded]) as SymbolicTensor;
      const mixed = layers.dot({ axes: [2, 1] }).apply([scores, decoded]);
      const outputs = layers.globalAveragePooling1d().apply(mixed) as SymbolicTensor;
      const model = tf.model({ inputs, outputs });
      model.compile({ optimizer: 'sgd', loss: 'meanSquaredError' });
      return model;
    });
    const [sequences, targets] = [normal([16, 3, 1], 1), normal([16, 2], 2)];
    const args = { ...quiet, epochs: 2, batchSize: 16 };
    const found = await fit(ours, sequences, targets, { ...args, lockstep });
    assertClose(found.history, (await theirs.fit(sequences, targets, args)).history);
    assert.equal(printed.mock.callCount(), 0);
  });

  test('matches for a classifier with validation, class weights and a regularizer', async (t) => {
    const warnings = warningsOf(t);
    const [ours, theirs] = twins(() => {
      const kernelRegularizer = tf.regularizers.l2({ l2: 0.1 });
      const layers = [
        tf.layers.embedding({
          inputDim: 5,
          outputDim: 3,
          inputLength: 3,
          embeddingsRegularizer: kernelRegularizer,
          trainable: false,
        }),
        tf.layers.bidirectional({ layer: tf.layers.lstm({ units: 2, kernelRegularizer }) }),
        tf.layers.dense({ units: 3, activation: 'softmax', kernelRegularizer }),
      ];
      const model = tf.sequential({ layers });
      model.compile({
        optimizer: tf.train.adam(0.05),
        loss: 'sparseCategoricalCrossentropy',
        metrics: ['accuracy'],
      });
      return model;
    });
    const words = ids([43, 3], 5, 1);
    const labels = ids([43], 3, 2);
    // 34 samples: the last batch has fewer than there are shards.
    const args = {
      ...quiet,
      epochs: 2,
      batchSize: 16,
      validationSplit: 0.2,
      classWeight: { 0: 1, 1: 3, 2: 0.5 },
    };
    for (const isOurs of [true, false, true]) {
      const found = await (isOurs
        ? fit(ours, words, labels, { ...args, lockstep })
        : ours.fit(words, labels, args));
      const wanted = await theirs.fit(words, labels, args);
      assertClose([found.history, found.epoch], [wanted.history, wanted.epoch]);
      assert.equal(ours.optimizer.iterations, theirs.optimizer.iterations);
    }
    assertClose(weightsOf(ours), weightsOf(theirs));
    assert.equal(warnings(), '');
  });

  test("sends custom layers and losses with their variables' current values", async (t) => {
    const warnings = warningsOf(t);
    const shift = tf.tensor1d([1, 2, 3]);
    class Gate extends tf.layers.Layer {
      static className = 'Gate';
      private readonly gate_factor: number;
      constructor(config: { gate_factor: number; inputShape?: number[] }) {
        super(config);
        this.gate_factor = config.gate_factor;
      }
      override build(): void {
        const gate = this.addWeight('gate', [3], 'float32', tf.initializers.ones());
        this.addLoss(() => tf.sum(tf.abs(gate.read())));
      }
      override call(inputs: Tensor | Tensor[]): Tensor {
        return tf.add(
          tf.mul(tf.mul([inputs].flat()[0]!, this.weights[0]!.read()), this.gate_factor),
          shift,
        );
      }
      override getConfig() {
        return { ...super.getConfig(), gate_factor: this.gate_factor };
      }
    }
    let factor = 1;
    const squared = (tensor: Tensor): Tensor => tf.mul(tf.square(tensor), factor);
    // It is no mean over samples, so shards would change it.
    const loss = (target: Tensor, output: Tensor): Tensor =>
      tf.sqrt(tf.mean(squared(tf.sub(target, output))));
    const [ours, theirs] = twins(() => {
      const model = tf.sequential({
        layers: [new Gate({ gate_factor: 2, inputShape: [3] }), tf.layers.dense({ units: 1 })],
      });
      model.compile({ optimizer: tf.train.rmsprop(0.01), loss });
      return model;
    });
    for (factor of [1, 4])
      assertClose(
        (await fit(ours, x, y, { ...quiet, lockstep })).history,
        (await theirs.fit(x, y, quiet)).history,
      );
    assert.equal(warnings(), '');

    const callbacks = { onEpochEnd: () => void (factor += 1) };
    const annealing = { ...quiet, epochs: 3, callbacks };
    const { history } = await fit(ours, x, y, { ...annealing, lockstep });
    factor = 4;
    assertClose(history, (await theirs.fit(x, y, annealing)).history);
  });

  test('reads cast tensors by their converted values', async () => {
    const [ours, theirs] = twins(() => dense(() => tf.train.sgd(0.1)));
    const oneHot = tf.oneHot(tf.argMax(x, 1), 3);
    const isPositive = tf.greater(y, 0);
    const inputs = tf.cast(oneHot, 'float32');
    for (const targets of [isPositive, tf.cast(isPositive, 'int32')].map((each) =>
      tf.cast(each, 'float32'),
    )) {
      const args = { ...quiet, validationData: [inputs, targets] as [Tensor, Tensor] };
      const found = await fit(ours, inputs, targets, { ...args, lockstep });
      assertClose(found.history, (await theirs.fit(inputs, targets, args)).history);
    }
    assertClose(weightsOf(ours), weightsOf(theirs));
  });

  test('allows a generator to reuse its arrays for each batch', async () => {
    const inputs = new Float32Array(15);
    const targets = new Float32Array(5);
    const dataset = tf.data.generator(function* () {
      for (let batch = 0; batch < 9; batch += 1) {
        inputs.set(x.dataSync().subarray(15 * batch, 15 * (batch + 1)));
        targets.set(y.dataSync().subarray(5 * batch, 5 * (batch + 1)));
        yield { xs: tf.tensor(inputs, [5, 3]), ys: tf.tensor(targets, [5, 1]) };
      }
    });
    const [ours, theirs] = twins(() => dense(() => tf.train.sgd(0.1)));
    const args = { epochs: 2, verbose: 0, validationData: dataset } as const;
    const found = await fitDataset(ours, dataset, { ...args, lockstep });
    assertClose(found.history, (await theirs.fitDataset(dataset, args)).history);
  });
});
