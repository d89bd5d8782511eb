/** A dataset whose generator acts on the training gives the weights of `model.fitDataset`, or is refused. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { LayersModel, SGDOptimizer, Tensor } from '@tensorflow/tfjs';
import { fitDataset } from '@lockstep/coordinator';
import { assertClose, dense, lockstep, normal, tf, twins, weightsOf } from './models.ts';

/** Acts before a batch, and may return a factor for its targets. */
type Deed = (model: LayersModel, kernel: Tensor) => number | void;

const [x, y] = [normal([8, 3], 1), normal([8, 1], 2)];
const args = { epochs: 2, verbose: 0 } as const;
const sgd = () => tf.train.sgd(0.1);
const adam = () => tf.train.adam(0.1);

function datasetOf(model: LayersModel, deed: Deed, from: number) {
  const kernel = model.getWeights()[0]!;
  return tf.data.generator(function* () {
    for (let batch = 0; batch < 6; batch += 1) {
      const factor = batch >= from ? deed(model, kernel) : undefined;
      yield { xs: x.clone(), ys: y.mul(factor ?? 1) };
    }
  });
}

async function assertAsTensorFlow(
  optimizer: typeof sgd | typeof adam,
  deed: Deed,
  from: number,
  more = {},
) {
  const [ours, theirs] = twins(() => dense(optimizer));
  await fitDataset(ours, datasetOf(ours, deed, from), { ...args, ...more, lockstep });
  await theirs.fitDataset(datasetOf(theirs, deed, from), args);
  assertClose(weightsOf(ours), weightsOf(theirs));
}

const deeds: Record<string, [typeof sgd | typeof adam, Deed, RegExp]> = {
  "sets SGD's learning rate": [
    sgd,
    ({ optimizer }) => {
      const { learningRate } = optimizer.getConfig();
      (optimizer as SGDOptimizer).setLearningRate(Number(learningRate) / 2);
    },
    /changes the optimizer/,
  ],
  "sets Adam's learning rate": [
    adam,
    ({ optimizer }) => void Reflect.set(optimizer, 'learningRate', 0.01),
    /changes the optimizer/,
  ],
  'reads the iterations': [
    sgd,
    ({ optimizer }) => optimizer.iterations / 4,
    /reads the optimizer's state/,
  ],
  predicts: [sgd, (model) => (model.predict(x) as Tensor).dataSync()[0]!, /uses the weight/],
  'reads a variable that it has kept': [sgd, (_, kernel) => kernel.dataSync()[0]!, /kernel'/],
  'stops the training': [sgd, (model) => void (model.stopTraining = true), /sets stopTraining/],
};

describe('a generator of fitDataset', () => {
  for (const [name, [optimizer, deed, message]] of Object.entries(deeds)) {
    test(`that ${name} from its first batch on trains as in TensorFlow.js`, () =>
      assertAsTensorFlow(optimizer, deed, 0));

    test(`that ${name} only later is refused, and trains with a callback`, async () => {
      const model = dense(optimizer);
      await assert.rejects(fitDataset(model, datasetOf(model, deed, 3), { ...args, lockstep }), {
        message: new RegExp(`^The dataset, .*${message.source}.*onBatchEnd\\(\\) \\{\\}`),
      });
      await assertAsTensorFlow(optimizer, deed, 3, { callbacks: { onBatchEnd() {} } });
    });
  }

  test('may read the settings of the optimizer at any time', () =>
    assertAsTensorFlow(sgd, ({ optimizer }) => Number(optimizer.getConfig()['learningRate']), 3));

  test('is refused also behind a prefetch, and after it has waited', async () => {
    const model = dense(sgd);
    const lower = (): void => (model.optimizer as SGDOptimizer).setLearningRate(0.01);
    let batches = 0;
    const prefetched = datasetOf(model, lower, 5)
      .map((batch) => batch)
      .prefetch(2);
    const waiting = datasetOf(model, () => {}, 0).mapAsync(async (batch) => {
      await setImmediate();
      if ((batches += 1) === 4) lower();
      return batch;
    });
    for (const dataset of [prefetched, waiting])
      await assert.rejects(
        fitDataset(model, dataset, { ...args, lockstep }),
        /changes the optimizer/,
      );
  });

  test('is not blamed for a timer that acts while it waits', async (t) => {
    const [ours, theirs] = twins(() => dense(sgd));
    let acted = (): void => {};
    let batches = 0;
    const waiting = datasetOf(ours, () => {}, 0).mapAsync(async (batch) => {
      if ((batches += 1) % 4 === 0) await new Promise<void>((resolve) => (acted = resolve));
      return batch;
    });
    let act = (): void => tf.dispose(ours.predict(x));
    const timer = setInterval(() => {
      act();
      acted();
    }, 5);
    t.after(() => clearInterval(timer));
    await fitDataset(ours, waiting, { ...args, lockstep });
    await theirs.fitDataset(
      datasetOf(theirs, () => {}, 0),
      args,
    );
    assertClose(weightsOf(ours), weightsOf(theirs));

    batches = 0;
    act = () => void (ours.stopTraining = batches >= 4);
    const { epoch } = await fitDataset(ours, waiting, { ...args, lockstep });
    assert.deepEqual(epoch, [0]);
  });

  test('is refused if it acts in a timer of its own', async () => {
    const model = dense(sgd);
    let batches = 0;
    const waiting = datasetOf(model, () => {}, 0).mapAsync(async (batch) => {
      if ((batches += 1) === 4)
        await new Promise((resolve) => setTimeout(() => resolve(model.predict(x))));
      return batch;
    });
    await assert.rejects(fitDataset(model, waiting, { ...args, lockstep }), /uses the weight/);
  });

  test('is not blamed for other code that predicts between its batches', async () => {
    const [ours, theirs] = twins(() => dense(sgd));
    const dataset = datasetOf(ours, () => {}, 0);
    const stop = new AbortController();
    const predicting = (async () => {
      for (; !stop.signal.aborted; await setImmediate()) tf.dispose(ours.predict(x));
    })();
    await fitDataset(ours, dataset, { ...args, lockstep }).finally(() => stop.abort());
    await predicting;
    await theirs.fitDataset(dataset, args);
    assertClose(weightsOf(ours), weightsOf(theirs));
  });
});
