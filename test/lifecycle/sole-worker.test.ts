/** The default placement of a small model: one worker with all cores, whose rounds travel together. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { usableCores } from '@lockstep/shared';
import {
  endless,
  eventually,
  needsSignals,
  startRun,
  stopWith,
  temporaryDirectory,
} from '../support/harness.ts';
import { needsProc, workerPid } from '../support/processes.ts';
import { eventsNamed, stepsDone } from '../support/scenarios.ts';
import { mayRunUncompiled } from '../support/uncompiled.ts';

/** A sample has seven bytes, so the samples of a round of nine do not fill whole words. */
const data = `export default {
  fields: { x: { shape: [7], dtype: 'uint8' } },
  splits: { train: { length: 100, read: (ids) => ({
    x: Uint8Array.from({ length: 7 * ids.length }, (_, at) => (ids[Math.floor(at / 7)] * 31 + (at % 7) * 17) % 256),
  }) } },
};`;

/** The flags for a tiny autoencoder on a data module. `before` begins its loss function. */
async function tinyModel(t: TestContext, before = ''): Promise<string[]> {
  const folder = await temporaryDirectory(t);
  const recipe = `export default {
    name: 'tiny', batchSize: 9, epochs: 1, inputs: {},
    data: { x: { shape: [7], range: [0, 1] } },
    networks: { model: (tf) => tf.sequential({ layers: [tf.layers.dense({ name: 'only', inputShape: [7], units: 7 })] }) },
    phases: [{ name: 'fit', updates: 'model', isPerShard: true, inputs: ['x'], loss: ({ tf, networks, x }) => {
      ${before}
      return { loss: tf.mean(tf.squaredDifference(networks.model(x), x)) };
    } }],
    optimizers: { model: { kind: 'adam', learningRate: 1e-4 } },
  };`;
  await writeFile(join(folder, 'recipe.mjs'), recipe);
  await writeFile(join(folder, 'data.mjs'), data);
  const files = ['--recipe', join(folder, 'recipe.mjs'), '--data', join(folder, 'data.mjs')];
  return [...files, '--spawn', '--shards', '3', '--backend', 'jit'];
}

const skip = needsProc || needsSignals || (usableCores() < 2 && 'needs two cores');

describe('--spawn with a small model', { skip }, () => {
  test('starts one worker, which is killed or stopped three times and ends with the weights of a star', async (t) => {
    const model = await tinyModel(t);
    const run = await startRun(t, { args: [...model, '--steps', '100000000'] });
    let killed: number | undefined;
    for (const [kill, signal] of ['SIGKILL', 'SIGTERM', 'SIGKILL'].entries()) {
      await stepsDone(run, (await run.losses()).length + 300);
      killed = await eventually(run, 'a new worker', async () => {
        const pid = await workerPid(run, 'local-0');
        return pid !== killed && pid;
      });
      process.kill(killed, signal);
      const hasRejoined = async () => (await eventsNamed(run, 'worker-joined')).length > kill + 1;
      await eventually(run, 'its successor', hasRejoined);
    }
    await stepsDone(run, (await run.losses()).length + 300);
    // A scheduler signals all processes of a job.
    process.kill((await workerPid(run, 'local-0'))!, 'SIGTERM');
    await stopWith(run, 'SIGTERM', 21);
    assert.equal(await workerPid(run, 'local-1'), undefined);
    assert.equal((await eventsNamed(run, 'worker-joined')).length, 4);

    const length = ['--steps', String((await run.losses()).length + 100)];
    const { directory } = run;
    const resumed = await startRun(t, { directory, args: ['--resume', '--spawn', ...length] });
    const { weightsSha256 } = await resumed.completed();
    const star = await startRun(t, { args: [...model, ...length, '--topology', 'star'] });
    assert.deepEqual(weightsSha256, (await star.completed()).weightsSha256);
    assert.deepEqual(await resumed.losses(), await star.losses());
  });

  test('starts further workers once the model proves to run uncompiled', async (t) => {
    mayRunUncompiled(t);
    const run = await startRun(t, { args: [...(await tinyModel(t, 'x.dataSync();')), ...endless] });
    const hasTwo = async () => (await eventsNamed(run, 'worker-joined')).length >= 2;
    await eventually(run, 'a second worker', hasTwo);
    assert.match(run.output(), /An uncompiled model uses one core in each worker/);
  });
});
