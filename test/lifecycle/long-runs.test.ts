/** What the operator of a long run does: go back, steer, and resume from the mirror. */
import assert from 'node:assert/strict';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { temporaryDirectory, tinyRecipe } from '../support/harness.ts';
import { trainBare } from '../support/here.ts';
import { wasm } from '../support/numerics.ts';
import { dialects, useObjectStore } from '../support/object-store.ts';
import { eventsNamed, quick } from '../support/scenarios.ts';

/** On jit, each of these tiny runs would spend a third of its time on compiling. */
const train: typeof trainBare = (t, options) => trainBare(t, { backendOf: wasm, ...options });

const configOf = async (directory: string) =>
  JSON.parse(await readFile(join(directory, 'config.json'), 'utf8')) as { changes?: unknown };

/** A recipe whose loss is infinite in step 26. */
const badBatch = `export default {
  name: 'bad-batch', batchSize: 4, epochs: 1, inputs: { x: { shape: [2], distribution: 'normal' } },
  networks: { net: (tf) => tf.sequential({ layers: [tf.layers.dense({ name: 'out', units: 1, inputShape: [2] })] }) },
  phases: [{ name: 'fit', updates: 'net', inputs: ['x', 'step'],
    loss: ({ tf, networks, x, step }) => ({ loss: tf.div(tf.mean(tf.square(networks.net(x))), tf.abs(tf.sub(step, 25))) }) }],
  optimizers: { net: { kind: 'sgd', learningRate: 0.01 } },
};`;

describe('long runs', { concurrency: false }, () => {
  test('--config reproduces a run that rolled back with a lower learning rate', async (t) => {
    const first = [...quick, '--steps', '12', '--learning-rate', '0.002', '--grid-every', '11'];
    const { directory } = await train(t, { args: [...first, '--steps', '5'] });
    const unchanged = await (await train(t, { directory, args: [...first, '--resume'] })).summary();
    const back = ['--resume', '--step', '5', '--learning-rate', '0.001', '--steps', '9'];
    const steered = await train(t, { directory, args: back });
    assert.match(steered.output(), /Changed: --learning-rate 0\.001 after step 5\./);
    assert.deepEqual(await readdir(join(directory, 'grids')), [
      'step-000005.png',
      'step-000009.png',
    ]);
    // As a scheduler starts the job again.
    assert.match((await train(t, { directory, args: back })).output(), /nothing is missing/);
    const restarted = await train(t, { directory, args: [...first, '--resume'] });
    assert.match(restarted.output(), /the run keeps --learning-rate 0\.001/);
    assert.match(restarted.output(), /Done: 12 steps \(the last 3 in/);
    assert.deepEqual((await configOf(directory)).changes, [{ afterStep: 5, learningRate: 0.001 }]);
    const { weightsSha256 } = await restarted.summary();
    assert.notDeepEqual(weightsSha256, unchanged.weightsSha256);
    const config = ['--config', join(directory, 'config.json'), '--recipe', tinyRecipe];
    for (const topology of ['star', 'mesh']) {
      const repeated = await train(t, {
        args: [...config, '--workers', '2', '--topology', topology],
      });
      assert.deepEqual((await repeated.summary()).weightsSha256, weightsSha256, topology);
    }
  });

  test('a run ended by a bad batch resumes from its mirror with --on-nonfinite skip', async (t) => {
    const store = await useObjectStore(t, dialects[0]!);
    const folder = await temporaryDirectory(t);
    const recipe = join(folder, 'bad-batch.mjs');
    await writeFile(recipe, badBatch);
    const args = [
      '--recipe',
      recipe,
      '--shards',
      '1',
      '--steps',
      '40',
      '--checkpoint-every',
      '25',
      '--mirror-to',
      's3://runs/mine',
    ];
    const directory = join(folder, 'run');
    await assert.rejects(train(t, { directory, args }), {
      message: /--resume --run-dir .+ --on-nonfinite skip/,
    });
    assert.ok(store.objects.has('mine/checkpoints/step-000025/checkpoint.json'));

    await rm(directory, { recursive: true });
    store.requests.length = 0;
    const resumed = await train(t, { args: [...args, '--resume', '--on-nonfinite', 'skip'] });
    assert.equal((await eventsNamed(resumed, 'round-skipped')).length, 1);
    assert.deepEqual(
      store.requests.filter((each) => /^PUT .*step-000025/.test(each)),
      [],
    );
  });
});
