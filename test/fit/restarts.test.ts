/** A script that goes on from its run directory has the values that it had without the restart. */
import assert from 'node:assert/strict';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import type { LayersModel, SymbolicTensor, Tensor, Variable } from '@tensorflow/tfjs';
import { fit, type FitOptions, loadTensorFlow, trainOnBatch } from '@lockstep/coordinator';
import { temporaryDirectory } from '../support/harness.ts';
import { lockstep, normal, quiet, tf, warningsOf, weightsOf, withSeededWeights } from './models.ts';

type Script = (length: number, lockstep: FitOptions) => Promise<unknown>;

const [x, y] = [normal([16, 3], 1), normal([16, 1], 2)];

function build(loss: string | ((wanted: Tensor, found: Tensor) => Tensor)): LayersModel {
  const inputs = tf.input({ name: 'x', shape: [3] });
  const outputs = tf.layers.dense({ name: 'line', units: 1 }).apply(inputs) as SymbolicTensor;
  const model = tf.model({ name: 'mine', inputs, outputs });
  model.compile({ optimizer: tf.train.sgd(0.1), loss });
  return withSeededWeights(model);
}

/** Runs half of a script. Returns a function that runs all of one on a copy of that directory. */
async function interrupt(t: TestContext, script: Script) {
  warningsOf(t);
  const folder = await temporaryDirectory(t);
  await script(2, { ...lockstep, runDir: join(folder, '0') });
  let starts = 0;
  return async (again: Script): Promise<unknown> => {
    starts += 1;
    const runDir = join(folder, `${starts}`);
    await cp(join(folder, '0'), runDir, { recursive: true });
    return again(4, { ...lockstep, runDir });
  };
}

describe('a restarted script', () => {
  const trainings = {
    callback: (model: LayersModel, epochs: number, lockstep: FitOptions, onEpochEnd: () => void) =>
      fit(model, x, y, { ...quiet, epochs, lockstep, callbacks: { onEpochEnd } }),
    async loop(model: LayersModel, steps: number, lockstep: FitOptions, update: () => void) {
      for (let step = 0; step < steps; step += 1) {
        await trainOnBatch(model, x, y, { lockstep });
        update();
      }
    },
  };
  for (const [name, train] of Object.entries(trainings))
    test(`has the moving average that a ${name} has kept`, async (t) => {
      const script: Script = async (length, lockstep) => {
        const model = build('meanSquaredError');
        const average = tf.variable(tf.zeros([3, 1]), false, 'average');
        await train(model, length, lockstep, () =>
          average.assign(average.add(model.getWeights()[0]!).div(2)),
        );
        const values = average.arraySync();
        average.dispose();
        return values;
      };
      const resume = await interrupt(t, script);
      assert.deepEqual(await resume(script), await script(4, lockstep));
    });

  for (const backend of ['cpu', 'wasm'])
    test(`is refused if a callback has kept the best weights in tensors, on ${backend}`, async (t) => {
      await loadTensorFlow({ backend: 'wasm' });
      await tf.setBackend(backend);
      t.after(() => tf.setBackend('cpu'));
      const script: Script = async (epochs, lockstep) => {
        const model = build('meanSquaredError');
        let best: Tensor[] = [];
        const keep = (): void => {
          tf.dispose(best);
          best = model.getWeights().map((weight) => weight.clone());
        };
        const callbacks = [{ onEpochEnd() {} }, { onEpochEnd: keep }];
        await fit(model, x, y, { ...quiet, epochs, lockstep, callbacks });
      };
      const resume = await interrupt(t, script);
      await assert.rejects(resume(script), {
        code: 'resume-invalid',
        message: /^Callback 2 .* keeps/,
      });
    });

  type Keeper = (model: LayersModel) => (epoch: number, logs?: { loss?: number }) => void;
  const keepers: Record<string, Keeper> = {
    'the score of weights that it saves': (model) => {
      const best = { loss: Infinity };
      return (_, logs) => {
        if (logs!.loss! >= best.loss) return;
        best.loss = logs!.loss!;
        model.getWeights();
      };
    },
    'the lowest score, in a bound method': (model) => {
      class Saver {
        lowest = Infinity;
        save(_: number, logs?: { loss?: number }): void {
          this.lowest = Math.min(this.lowest, logs!.loss!);
          model.getWeights();
        }
      }
      const saver = new Saver();
      return saver.save.bind(saver);
    },
    'weights in arrays': (model) => {
      let best: unknown[] = [];
      return () => void (best = [best.length, weightsOf(model)]);
    },
  };
  for (const [what, keeper] of Object.entries(keepers))
    test(`is refused if a callback has kept ${what}`, async (t) => {
      const script: Script = (epochs, lockstep) => {
        const model = build('meanSquaredError');
        const callbacks = { onEpochEnd: keeper(model) };
        return fit(model, x, y, { ...quiet, epochs, lockstep, callbacks });
      };
      const resume = await interrupt(t, script);
      await assert.rejects(resume(script), /Callback 1 .* tf\.variable.*allowUnchecked/);
      await resume((epochs, options) => script(epochs, { ...options, allowUnchecked: true }));
    });

  test('goes on with callbacks that are bound or native, or note only the last epoch', async (t) => {
    const script: Script = async (epochs, lockstep) => {
      const model = build('meanSquaredError');
      const status = { loss: 0 };
      let [loss, preview, last]: unknown[] = [];
      const sample = (_: number, logs?: { loss?: number }): void => {
        preview = (model.predict(x) as Tensor).arraySync();
        status.loss = logs!.loss!;
        loss = logs!.loss;
        last = logs;
      };
      const hooks = [sample, sample.bind(undefined), Boolean, new Proxy(() => {}, {})];
      const callbacks = hooks.map((hook) => ({ onEpochEnd: hook }));
      await fit(model, x, y, { ...quiet, epochs, lockstep, callbacks });
      return [status, loss, preview, last];
    };
    const resume = await interrupt(t, script);
    assert.deepEqual(await resume(script), await script(4, lockstep));
  });

  test('has the best epoch that a callback has kept in variables', async (t) => {
    const script: Script = async (epochs, lockstep) => {
      const model = build('meanSquaredError');
      const score = tf.variable(tf.scalar(-1), false, 'score');
      const best = tf.variable(tf.zeros([3, 1]), false, 'best');
      const seen: number[] = [];
      // The highest loss is that of the first epoch, which a restart does not train again.
      function onEpochEnd(_: number, logs?: { loss?: number }): void {
        seen.push(logs!.loss!);
        if (logs!.loss! <= score.arraySync()) return;
        score.assign(tf.scalar(logs!.loss!));
        best.assign(model.getWeights()[0]!);
      }
      await fit(model, x, y, { ...quiet, epochs, lockstep, callbacks: { onEpochEnd } });
      const kept = [score.arraySync(), best.arraySync()];
      tf.dispose([score, best]);
      return kept;
    };
    const resume = await interrupt(t, script);
    assert.deepEqual(await resume(script), await script(4, lockstep));
  });

  const leaving: Record<string, (model: LayersModel, best: Variable) => void> = {
    'a flattened weight': (model) => void model.getWeights()[0]!.flatten().dataSync(),
    'clipped weights': (model) =>
      model.setWeights(model.getWeights().map((weight) => weight.clipByValue(-0.3, 0.3))),
    'a clone in a variable': (model, best) => best.assign(model.getWeights()[0]!.clone()),
  };
  for (const [what, leave] of Object.entries(leaving))
    test(`goes on if a callback has left ${what} undisposed`, async (t) => {
      const script: Script = async (epochs, lockstep) => {
        const model = build('meanSquaredError');
        const best = tf.variable(tf.zeros([3, 1]), false, 'best');
        try {
          await trainings.callback(model, epochs, lockstep, () => leave(model, best));
          return [weightsOf(model), best.arraySync()];
        } finally {
          best.dispose();
        }
      };
      const resume = await interrupt(t, script);
      assert.deepEqual(await resume(script), await script(4, lockstep));
    });

  test('names a target network as the cause of other samples, and its remedy works', async (t) => {
    const learning =
      (more: FitOptions): Script =>
      async (length, lockstep) => {
        const online = build('meanSquaredError');
        const target = tf.variable(tf.zeros([3, 1]), false, 'target');
        try {
          for (let step = 0; step < 3 * length; step += 1) {
            if (step % 4 === 0) target.assign(online.getWeights()[0]!);
            const wanted = tf.add(tf.matMul(x, target), 1);
            await fit(online, x, wanted, { ...quiet, lockstep: { ...lockstep, ...more } });
          }
          return weightsOf(online);
        } finally {
          target.dispose();
        }
      };
    const resume = await interrupt(t, learning({}));
    await assert.rejects(resume(learning({})), /target network, cannot be restored/);
    const resumed = await resume(learning({ resumeOnOtherSamples: true }));
    assert.deepEqual(resumed, await learning({})(4, lockstep));
  });

  test('is refused if a skipped callback has annealed a value, and goes on with two', async (t) => {
    const annealing =
      (isOneCallback: boolean): Script =>
      async (epochs, lockstep) => {
        let beta = 1;
        const model = build((wanted, found) => wanted.sub(found).square().mean(-1).mul(beta));
        const read = (): void => void model.getWeights();
        const anneal = (): void => void (beta /= 2);
        const both = (): void => [read, anneal].forEach((hook) => hook());
        const hooks = isOneCallback ? [both] : [read, anneal];
        const callbacks = hooks.map((onEpochEnd) => ({ onEpochEnd }));
        await fit(model, x, y, { ...quiet, epochs, lockstep, callbacks });
        return weightsOf(model);
      };
    const resume = await interrupt(t, annealing(true));
    await assert.rejects(resume(annealing(true)), {
      code: 'resume-invalid',
      message: /^The loss is not as it was.*a callback of their own/,
    });
    assert.deepEqual(await resume(annealing(false)), await annealing(true)(4, lockstep));
  });
});
