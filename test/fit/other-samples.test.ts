/** A script that is started again on its run directory gets no model of other samples. */
import assert from 'node:assert/strict';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import type { LayersModel, SymbolicTensor, Tensor } from '@tensorflow/tfjs';
import { fit, fitDataset, type FitOptions, trainOnBatch } from '@lockstep/coordinator';
import { temporaryDirectory } from '../support/harness.ts';
import { lockstep, normal, quiet, tf, warningsOf, weightsOf, withSeededWeights } from './models.ts';

type Samples = readonly [x: Tensor, y: Tensor];
type Script = (model: LayersModel, samples: Samples, lockstep: FitOptions) => Promise<unknown>;

const [x, y] = [normal([16, 3], 1), normal([16, 1], 2)];
const corrected: Samples = [x, tf.concat([y.slice(0, 15), tf.ones([1, 1])])];
const reversed: Samples = [x.reverse(0), y.reverse(0)];
const mismatched: Samples = [x, y.reverse(0)];
const args = { ...quiet, epochs: 2, batchSize: 8 };
const batchesOf = ([xs, ys]: Samples) =>
  tf.data.generator(function* () {
    for (let at = 0; at < xs.shape[0]; at += 8) yield { xs: xs.slice(at, 8), ys: ys.slice(at, 8) };
  });

/** Its names are given, since those that TF.js makes up would count the models of this process. */
function build(): LayersModel {
  const inputs = tf.input({ name: 'x', shape: [3] });
  const outputs = tf.layers.dense({ name: 'line', units: 1 }).apply(inputs) as SymbolicTensor;
  const model = tf.model({ name: 'mine', inputs, outputs });
  model.compile({ optimizer: tf.train.sgd(0.1), loss: 'meanSquaredError' });
  return model;
}

/** Runs a script to its end. Returns its weights, and a function that starts it again. */
async function finish(t: TestContext, script: Script) {
  warningsOf(t);
  const folder = await temporaryDirectory(t);
  let starts = 0;
  async function start(samples: Samples, options: FitOptions = {}) {
    // A process reads a directory once, so each start gets a copy.
    const runDir = join(folder, `${starts}`);
    if (starts > 0) await cp(join(folder, '0'), runDir, { recursive: true });
    starts += 1;
    const model = withSeededWeights(build());
    await script(model, samples, { ...lockstep, runDir, ...options });
    return weightsOf(model);
  }
  return { weights: await start([x, y]), start };
}

const refusal = { code: 'resume-invalid', message: /other samples.*resumeOnOtherSamples: true/ };

describe('a finished script that is started again', () => {
  const scripts: Record<string, [Script, others: Samples[], same: Samples[]]> = {
    fit: [
      (model, samples, lockstep) => fit(model, ...samples, { ...args, shuffle: true, lockstep }),
      [corrected, mismatched],
      [reversed],
    ],
    'fit with validationSplit': [
      (model, samples, lockstep) =>
        fit(model, ...samples, { ...args, validationSplit: 0.5, lockstep }),
      [corrected, reversed],
      [],
    ],
    fitDataset: [
      (model, samples, lockstep) => fitDataset(model, batchesOf(samples), { ...args, lockstep }),
      [corrected, [tf.concat([x, x]), tf.concat([y, y])]],
      [reversed],
    ],
    'fitDataset with batchesPerEpoch': [
      (model, samples, lockstep) =>
        fitDataset(model, batchesOf(samples), { ...args, batchesPerEpoch: 1, lockstep }),
      [corrected],
      [],
    ],
    'an endless dataset that a callback stops': [
      (model, samples, lockstep) => {
        const onBatchEnd = (batch: number): void => void (model.stopTraining = batch === 2);
        const dataset = batchesOf(samples).repeat();
        return fitDataset(model, dataset, { ...args, callbacks: { onBatchEnd }, lockstep });
      },
      [corrected],
      [],
    ],
    trainOnBatch: [
      async (model, samples, lockstep) => {
        await trainOnBatch(model, ...samples, { lockstep });
        // The end of `fit` saves the model at once.
        await fit(model, x, y, { ...args, lockstep });
      },
      [corrected],
      [reversed],
    ],
  };
  for (const [name, [script, others, same]] of Object.entries(scripts))
    test(`with ${name} is refused on other samples, unless it allows them`, async (t) => {
      const { weights, start } = await finish(t, script);
      for (const samples of [[x, y] as const, ...same])
        assert.deepEqual(await start(samples), weights);
      for (const samples of others) await assert.rejects(start(samples), refusal);
      assert.deepEqual(await start(corrected, { resumeOnOtherSamples: true }), weights);
    });
});
