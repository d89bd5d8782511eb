/** The default placement of a small model: one worker with all cores, whose rounds travel together. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { memoryBytes, usableCores } from '@lockstep/shared';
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

/**
 * The flags for an autoencoder on a data module, which is tiny without `hidden` units. `before`
 * begins its loss function.
 */
async function tinyModel(t: TestContext, before = '', hidden = 0): Promise<string[]> {
  const folder = await temporaryDirectory(t);
  const widths = hidden === 0 ? [7] : [hidden, hidden, 7];
  const recipe = `export default {
    name: 'tiny', batchSize: 9, epochs: 1, inputs: {},
    data: { x: { shape: [7], range: [0, 1] } },
    networks: { model: (tf) => tf.sequential({ layers: ${JSON.stringify(widths)}.map((units, at) =>
      tf.layers.dense({ name: 'dense' + at, units, ...(at === 0 && { inputShape: [7] }) })) }) },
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

/** Room for two workers by the guess for an unknown model, and for one with 84 MB of weights. */
const limitBytes = 2.5e9;
const largeHidden = 4600;

/** The words before a command that show it a control group with this limit, which nothing enforces. */
async function inContainer(t: TestContext): Promise<string[]> {
  const folder = await temporaryDirectory(t);
  await writeFile(join(folder, 'memory.max'), `${limitBytes}\n`);
  await writeFile(join(folder, 'own'), '0::/\n');
  const mounts = 'mount --bind "$0" /sys/fs/cgroup && mount --bind "$0/own" /proc/$$/cgroup';
  return ['unshare', '--mount', 'sh', '-c', `${mounts} && exec "$@"`, folder];
}

const needsContainer =
  skip ||
  (memoryBytes() <= limitBytes && 'needs 3 GB of memory') ||
  (spawnSync('unshare', ['--mount', 'true']).status !== 0 && 'needs the right to make namespaces');

describe('--spawn under a memory limit', { skip: needsContainer }, () => {
  test("plans as many workers as the weights of a user's model leave room for", async (t) => {
    const countFor = async (hidden: number): Promise<number> => {
      const args = [...(await tinyModel(t, '', hidden)), '--topology', 'star', '--dry-run'];
      const run = await startRun(t, { args, enter: await inContainer(t) });
      await run.exited;
      return Number(/^--workers +(\d+)/m.exec(run.output())?.[1]);
    };
    assert.deepEqual([await countFor(0), await countFor(largeHidden)], [2, 1]);
  });

  test('starts no further workers for an uncompiled model that is too large', async (t) => {
    mayRunUncompiled(t);
    const args = [...(await tinyModel(t, 'x.dataSync();', largeHidden)), '--steps', '1'];
    const run = await startRun(t, { args, enter: await inContainer(t) });
    await run.completed();
    assert.match(run.output(), /runs uncompiled/);
    assert.doesNotMatch(run.output(), /so the run takes/);
  });
});
