/** Workers outlive a call and a model, and no result depends on that. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Tensor } from '@tensorflow/tfjs';
import { fit, type FitOptions, trainOnBatch } from '@lockstep/coordinator';
import { launch, root, temporaryDirectory } from '../support/harness.ts';
import { needsProc, processesNaming, until } from '../support/processes.ts';
import {
  assertClose,
  dense,
  lockstep,
  normal,
  quiet,
  tf,
  twins,
  warningsOf,
  weightsOf,
} from './models.ts';

function build(seed: number, activation: 'tanh' | 'relu' = 'tanh') {
  const kernelInitializer = tf.initializers.glorotUniform({ seed });
  const model = tf.sequential({
    layers: [
      tf.layers.dense({
        name: activation,
        inputShape: [3],
        units: 4,
        activation,
        kernelInitializer,
      }),
      tf.layers.dropout({ rate: 0.3 }),
      tf.layers.dense({ units: 1, kernelInitializer }),
    ],
  });
  model.compile({ optimizer: tf.train.adam(0.01 * seed), loss: 'meanSquaredError' });
  return model;
}

/** Counts the starts of workers, and trains with them. */
function trainerWith(options: FitOptions) {
  let starts = 0;
  const log = (line: string): void => void (starts += Number(line.includes('Listening at')));
  return {
    starts: () => starts,
    async train(model: ReturnType<typeof build>, batchSize: number) {
      const x = normal([2 * batchSize + 1, 3], 1);
      const y = normal([2 * batchSize + 1, 1], 2);
      const args = { verbose: 0, batchSize, validationData: [x, y] as [typeof x, typeof y] };
      const { history } = await fit(model, x, y, { ...args, lockstep: { ...options, log } });
      return { history, weights: weightsOf(model) };
    },
  };
}

describe('worker pool of fit', () => {
  test('alternating models and batch sizes give the same weights as fresh workers', async () => {
    // An option that changes no number makes each of these calls start its own workers.
    const alone = build(2);
    const wanted = [];
    for (const [index, batchSize] of [25, 25, 50].entries()) {
      const fresh = trainerWith({ ...lockstep, joinTimeout: 600 + index });
      wanted.push(await fresh.train(alone, batchSize));
      assert.equal(fresh.starts(), 1);
    }
    // One worker keeps a replica, and two train in a star.
    for (const workers of [1, 2]) {
      const kept = trainerWith({ ...lockstep, workers });
      const other = build(1);
      const ours = build(2);
      await kept.train(other, 40);
      const found = [await kept.train(ours, 25)];
      await kept.train(other, 3);
      await sleep(200);
      found.push(await kept.train(ours, 25));
      await kept.train(build(3), 25);
      await kept.train(build(1, 'relu'), 50);
      found.push(await kept.train(ours, 50));
      assert.deepEqual(found, wanted);
      assert.equal(kept.starts(), 1);
    }
  });

  test('many shapes and a changing loss need no new workers', async (t) => {
    const warnings = warningsOf(t);
    let joins = 0;
    const log = (line: string): void => void (joins += Number(line.includes(' joined: ')));
    let penalty = 0;
    const loss = (target: Tensor, output: Tensor): Tensor =>
      tf.add(tf.squaredDifference(target, output), tf.mul(output, penalty));
    const [ours, theirs] = twins(() => {
      const model = tf.sequential({
        layers: [tf.layers.dense({ inputShape: [null, 2], units: 1 })],
      });
      model.compile({ optimizer: tf.train.adam(0.01), loss });
      return model;
    });
    const train = async (length: number): Promise<void> => {
      const [x, y] = [normal([4, length, 2], 1), normal([4, length, 1], 2)];
      const found = await trainOnBatch(ours, x, y, { lockstep: { ...lockstep, shards: 1, log } });
      assertClose(found, await theirs.trainOnBatch(x, y));
    };
    await train(1);
    joins = 0;
    for (let length = 2; length <= 13; length += 1)
      for (const each of [length, 1]) await train(each);
    for (penalty of [1, 2, 3, 4]) await train(1);
    penalty = 0;
    for (const length of [2, 3, 13]) await train(length);
    assertClose(weightsOf(ours), weightsOf(theirs));
    assert.equal(joins, 0);
    assert.match(warnings(), /The variable 'penalty', which 'loss' uses, changes in every step/);
  });

  test('models train concurrently and from callbacks, and failures stay isolated', async () => {
    const x = normal([64, 3], 1);
    const y = normal([64, 1], 2);
    const args = { ...quiet, epochs: 3, lockstep };
    const [alone, first, second, aborted] = [build(1), build(1), build(1), build(2)];
    await fit(alone, x, y, args);
    const inner = dense(() => tf.train.sgd(0.1));
    const onEpochEnd = async () => void (await trainOnBatch(inner, x, y, { lockstep }));
    const stop = new AbortController();
    const aborting = {
      callbacks: { onEpochEnd: () => stop.abort(new Error('enough')) },
      lockstep: { ...lockstep, signal: stop.signal },
    };
    await Promise.all([
      fit(first, x, y, args),
      fit(second, x, y, { ...args, callbacks: { onEpochEnd } }),
      assert.rejects(fit(aborted, x, y, { ...args, ...aborting }), { message: 'enough' }),
    ]);
    assert.deepEqual([weightsOf(first), weightsOf(second)], [weightsOf(alone), weightsOf(alone)]);
    assert.equal(inner.optimizer.iterations, 3);
  });

  test('a two-model loop on external workers survives a kill with identical weights', async (t) => {
    warningsOf(t);
    const x = normal([16, 3], 1);
    const y = normal([16, 1], 2);
    async function runLoop(options: FitOptions, halfway?: () => unknown) {
      const inner = build(1);
      const kernelInitializer = tf.initializers.glorotUniform({ seed: 5 });
      const front = tf.layers.dense({ inputShape: [3], units: 3, kernelInitializer });
      const combined = tf.sequential({ layers: [front, inner] });
      inner.trainable = false;
      combined.compile({ optimizer: 'adam', loss: 'meanSquaredError' });
      inner.trainable = true;
      for (let step = 0; step < 8; step += 1) {
        if (step === 4) halfway?.();
        for (const model of [inner, inner, combined])
          await trainOnBatch(model, x, y, { lockstep: options });
      }
      return weightsOf(combined);
    }
    const wanted = await runLoop(lockstep);

    const runDir = await temporaryDirectory(t);
    let workers: ReturnType<typeof launch>[] = [];
    let metricsUrl = '';
    const log = (line: string): void => {
      const found = /Listening at (\S+)\. Metrics at (\S+)/.exec(line);
      if (found === null) return;
      metricsUrl = found[2]!;
      const program = join(root, 'packages/worker/bin/worker.js');
      const flags = ['--connect', found[1]!, '--recipe', join(runDir, 'workers-1/recipe.cjs')];
      // The one that stays is a team of two processes.
      workers = ['1', '2'].map((processes) =>
        launch(t, [
          process.execPath,
          program,
          ...flags,
          '--backend',
          'wasm',
          '--processes',
          processes,
        ]),
      );
    };
    const options = { spawn: false, workers: 2, bind: 'tcp://127.0.0.1:0', runDir, log };
    assert.deepEqual(await runLoop(options, () => workers[0]!.child.kill('SIGKILL')), wanted);
    const metrics = await (await fetch(metricsUrl)).text();
    assert.match(metrics, /^lockstep_loss\{phase="fit",network="model"\} /m);
    assert.match(metrics, /^lockstep_loss\{phase="fit_2",network="model_2"\} /m);
  });

  test('workers that were stopped while idle are replaced', { skip: needsProc }, async (t) => {
    const runDir = await temporaryDirectory(t);
    const { train, starts } = trainerWith({ ...lockstep, runDir });
    const model = build(1);
    await train(model, 8);
    const events = await until('the event of its joining', async () => {
      const text = await readFile(join(runDir, 'workers-1/run/events.jsonl'), 'utf8');
      return /"worker-joined".*"pid":(\d+)/.exec(text) ?? undefined;
    });
    process.kill(Number(events[1]), 'SIGTERM');
    await until('the joining of its successor', async () => {
      const log = await readFile(join(runDir, 'workers-1/run/events.jsonl'), 'utf8');
      return log.split('"worker-joined"').length > 2 || undefined;
    });
    await train(model, 8);
    assert.equal(starts(), 1);
  });

  test('a script exits even while its live page is open', { skip: needsProc }, async (t) => {
    const temporary = await temporaryDirectory(t);
    const script = join(temporary, 'script.cjs');
    await writeFile(
      script,
      `const require2 = require('node:module').createRequire(${JSON.stringify(join(root, 'package.json'))});
    const tf = require2('@tensorflow/tfjs');
    const { fit } = require2('@lockstep/coordinator');
    const model = tf.sequential({ layers: [tf.layers.dense({ inputShape: [1], units: 1 })] });
    model.compile({ optimizer: 'sgd', loss: 'meanSquaredError' });
    let page;
    const log = (line) => (page ??= /Live page at (\\S+)/.exec(line)?.[1]);
    const lockstep = { workers: 1, backend: 'wasm', runDir: ${JSON.stringify(join(temporary, 'run'))}, log };
    fit(model, tf.ones([4, 1]), tf.ones([4, 1]), { verbose: 0, lockstep }).then(() => {
      require('node:http').get(page + 'events', ({ socket }) => socket.unref()).on('error', () => {});
      const doneMs = performance.now();
      process.on('exit', () => console.log('ends after', Math.round(performance.now() - doneMs)));
    });`,
    );
    const { exited, output } = launch(t, [process.execPath, script], { TMPDIR: temporary });
    assert.equal((await exited).code, 0, output());
    // Idle workers end after a minute by themselves.
    assert.ok(Number(/ends after (\d+)/.exec(output())![1]) < 55_000);
    assert.deepEqual(await processesNaming([temporary]), []);
    const log = await readFile(join(temporary, 'run/workers-1/run/coordinator.log'), 'utf8');
    assert.match(log, /Stopped after step 1/);
  });
});
