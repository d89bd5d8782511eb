/**
 * The nemesis: minutes of faults by chance, after which weights and losses are those of a run that
 * nothing disturbed, and nothing is left.
 *
 * `npm run test:long` runs short ones, `npm run test:faults -- --nemesis 30m --carrier shm --seed 7`
 * a long one. The gate leaves random faults to the simulator.
 */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { errorTable } from '@lockstep/shared';
import {
  eventually,
  pauseVariable,
  type Run,
  temporaryDirectory,
  within,
} from '../support/harness.ts';
import { assertNothingLeft, needsProc, tracesOf } from '../support/processes.ts';
import { type CarrierMix, startCluster } from './cluster.ts';
import { mountSmallDisk } from '../support/small-disk.ts';
import { actions } from './actions.ts';
import { drawPlan, rage } from './nemesis.ts';
import { traitsAsked } from './network.ts';
import { undisturbed } from './play.ts';
import { longOnly } from '../support/form.ts';

const seconds = Number(process.env['LOCKSTEP_NEMESIS_SECONDS'] ?? 20);
const seed = Number(process.env['LOCKSTEP_NEMESIS_SEED'] ?? 2);
const carriers = (process.env['LOCKSTEP_NEMESIS_CARRIER'] ?? 'shm,inline,mixed').split(
  ',',
) as CarrierMix[];
const workers = ['a', 'b', 'c'];
const endless = 2 ** 31;

/**
 * Trains a run through random faults, and checks it. Its number of steps is known only afterwards:
 * as many as were done, and a few more, so that it ends undisturbed.
 */
async function survive(t: TestContext, carrier: CarrierMix): Promise<void> {
  const disk = await mountSmallDisk(t, 64);
  const hasDisk = disk !== undefined;
  const plan = drawPlan({ seed, durationMs: seconds * 1000, workers, hasDisk });
  assert.ok(plan.length > 0, `seed ${seed} has no fault within ${seconds} s`);
  const network = traitsAsked.length === 0 ? '' : ` --network ${traitsAsked.join()}`;
  const replay = `npm run test:faults -- --nemesis ${seconds}s --carrier ${carrier} --seed ${seed}${network}`;
  t.diagnostic(
    `${plan.length} faults; again with: ${replay}${hasDisk ? '' : '; no full disk, which needs to mount a tmpfs (root)'}`,
  );
  const cluster = await startCluster(t, {
    steps: endless,
    workers,
    carrier,
    place: disk ?? (await temporaryDirectory(t)),
    args: ['--checkpoint-every', '10', '--worker-timeout', '10'],
    // Steps are few enough that the same number of them is soon done undisturbed.
    environment: { [pauseVariable]: seconds > 60 ? '30' : '10' },
  });
  const traces = await tracesOf(cluster.run, cluster.temporary);
  for (const each of cluster.places) each.start();
  const stepsDone = async (): Promise<number> => (await cluster.run.losses()).length;
  await eventually(cluster.run, 'a step', async () => (await stepsDone()) > 0);
  const before = await stepsDone();
  const { counts } = await rage(cluster, plan, (line) => void (seconds > 60 && console.log(line)));
  const after = await stepsDone();

  // On a busy machine a short plan may leave no step time to end: the one it disturbed has to be
  // among those compared.
  await eventually(
    cluster.run,
    'the step that was disturbed last',
    async () => (await stepsDone()) > after,
  );
  // All workers have to be there: one that just starts hears no signal yet, and learns of no end.
  await eventually(
    cluster.run,
    'all workers',
    async () => (await statusOf(cluster.run)).workers.live === workers.length,
  );
  cluster.run.child.kill('SIGTERM');
  assert.equal(
    (await within(cluster.run, 'its end', cluster.run.exited)).code,
    errorTable.stopped.exitCode,
    cluster.run.output(),
  );
  // A worker whose link broke just then has not heard of the end.
  for (const { name } of cluster.places) await actions.terminate(cluster, { to: name });
  const steps = (await stepsDone()) + 10;
  await cluster.resume(['--steps', String(steps)]);
  for (const each of cluster.places) each.start();
  const { weightsSha256 } = await cluster.run.completed();
  const expected = await undisturbed(t, steps);
  t.diagnostic(
    `${steps} steps, ${after - before} of them during the faults: ${JSON.stringify(counts)}`,
  );
  t.diagnostic(
    `weights ${JSON.stringify(weightsSha256)}, undisturbed ${JSON.stringify(expected.weightsSha256)}`,
  );
  assert.deepEqual(weightsSha256, expected.weightsSha256, replay);
  assert.deepEqual(await cluster.run.losses(), expected.losses, replay);
  await assertNothingLeft(traces);
}

async function statusOf(run: Run): Promise<{ workers: { live: number } }> {
  return (await (await fetch(`${await run.metricsUrl()}/status`)).json()) as Awaited<
    ReturnType<typeof statusOf>
  >;
}

describe('random faults', { concurrency: 1, skip: needsProc || longOnly }, () => {
  for (const carrier of carriers)
    test(`${seconds} s over ${carrier} leave weights and losses unchanged (seed ${seed})`, (t) =>
      survive(t, carrier));
});
