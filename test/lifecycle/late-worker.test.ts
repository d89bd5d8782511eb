/** Equal bits with real processes, when the workers of a star change while it trains. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { largeRecipe } from '../../bench/large-recipe.ts';
import {
  eventually,
  needsSignals,
  startRun,
  startWorker,
  temporaryDirectory,
} from '../support/harness.ts';
import { trainBare } from '../support/here.ts';
import { eventsNamed, hold, stepsDone, waitForLate } from '../support/scenarios.ts';

const short = ['--grid-every', '0', '--checkpoint-every', '0'];

test(
  "a late joiner takes over a killed worker's shards with identical weights",
  { skip: needsSignals },
  async (t) => {
    const recipe = join(await temporaryDirectory(t), 'large.mjs');
    await writeFile(recipe, largeRecipe(6e6).text);
    const args = ['--recipe', recipe, '--batch-size', '4', '--steps', '16'];
    // On jit, the run can end before a worker that was dropped while it stood still is back.
    const onWasm = ['--backend', 'wasm'];
    const one = await trainBare(t, { args: [...short, ...args, ...onWasm, '--threads', '1'] });
    const run = await startRun(t, {
      args: [
        ...args,
        ...short,
        ...waitForLate,
        '--workers',
        '1',
        '--topology',
        'star',
        '--threads',
        '3',
      ],
    });
    const victim = await startWorker(t, run, [...onWasm, '--recipe', recipe, '--name', 'victim']);
    const held = { pid: victim.child.pid!, name: 'victim' };
    await stepsDone(run, 1);
    // The run stands still until the other one is there, however long it takes to start.
    await hold(run, held);
    await startWorker(t, run, [...onWasm, '--recipe', recipe, '--name', 'late']);
    const joined = await eventually(run, 'the late worker', async () =>
      (await eventsNamed(run, 'worker-joined')).find((line) => line['worker'] === 'late'),
    );
    assert.ok((joined['round'] as number) >= 1, 'it joined after training had begun');
    victim.child.kill('SIGCONT');
    const metrics = `${await run.metricsUrl()}/metrics`;
    await eventually(run, 'work that the late one shares', async () =>
      /^lockstep_worker_compute_seconds_count\{worker="late"\} [1-9]/m.test(
        await (await fetch(metrics)).text(),
      ),
    );
    // Held first, so that it certainly has shards when it dies.
    await hold(run, held);
    victim.child.kill('SIGKILL');
    assert.deepEqual((await run.completed()).weightsSha256, (await one.completed()).weightsSha256);
    const [reassigned] = await eventsNamed(run, 'shards-reassigned');
    assert.notDeepEqual(reassigned!['shards'], [], 'at least one shard was reassigned');
    assert.equal((await eventsNamed(run, 'worker-left'))[0]!['worker'], 'victim');
    assert.deepEqual(await run.losses(), await one.losses());
    assert.doesNotMatch(run.output(), /thread for arithmetic/);
  },
);
