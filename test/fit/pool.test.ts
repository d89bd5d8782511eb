/** Workers outlive a call and a model, and no result depends on that. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fit, type FitOptions } from '@lockstep/coordinator';
import { launch, root, temporaryDirectory } from '../e2e/harness.ts';
import { needsProc, processesNaming, until } from '../e2e/processes.ts';
import { lockstep, normal, quiet, tf, weightsOf } from './models.ts';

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

test('models take turns with any batch size, to the bits of new workers', async () => {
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
    found.push(await kept.train(ours, 50));
    assert.deepEqual(found, wanted);
    assert.equal(kept.starts(), 1);
  }
});

test('a model that differs by more than made-up names gets its own workers', async () => {
  const { train, starts } = trainerWith({ ...lockstep, seed: 2 });
  await train(build(1, 'tanh'), 8);
  await train(build(1, 'relu'), 8);
  assert.equal(starts(), 2);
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
  await until('the end of the run', async () => {
    const log = await readFile(join(runDir, 'workers-1/run/events.jsonl'), 'utf8');
    return log.includes('has ended') || undefined;
  });
  await train(model, 8);
  assert.equal(starts(), 2);
});

test('two equal models can be trained at once', async () => {
  const options = { ...lockstep, seed: 3 };
  const x = normal([64, 3], 1);
  const y = normal([64, 1], 2);
  const models = [build(1), build(1)];
  await Promise.all(models.map((model) => fit(model, x, y, { ...quiet, lockstep: options })));
  assert.deepEqual(weightsOf(models[0]!), weightsOf(models[1]!));
});

test('a script ends while its live page is watched', { skip: needsProc }, async (t) => {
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
