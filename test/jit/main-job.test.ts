/**
 * README's main job on CPUs: `coordinator --workers 4`, four workers that are started by hand, and
 * Prometheus. The short form evaluates it sooner, and stops it after the second time.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { builtInRecipe, defaultRecipes } from '@lockstep/models';
import { scoreDigits } from '../support/digits.ts';
import {
  eventually,
  type Program,
  type Run,
  start,
  startRun,
  stopWith,
} from '../support/harness.ts';
import { eventsNamed } from '../support/scenarios.ts';
import { skipWithoutPrometheus, startPrometheus } from '../support/prometheus.ts';
import { isLong } from '../support/form.ts';

const timeoutMs = 1_200_000;
/** The losses are compared with one worker's until so many steps after the replacement has joined. */
const stepsAfterJoining = isLong ? 20 : 5;
const recipe = ['--recipe', defaultRecipes.mnist];

const startWorker = async (t: TestContext, run: Run): Promise<Program> =>
  start(t, 'worker', ['--connect', await run.endpoint()]);

test(
  'the default GAN learns digits and survives a killed worker bit-identically',
  { skip: skipWithoutPrometheus },
  async (t) => {
    const sooner = isLong ? [] : ['--evaluate-every', '70'];
    const run = await startRun(t, { args: [...recipe, '--workers', '4', ...sooner], timeoutMs });
    const prometheus = await startPrometheus(t, new URL('/sd', await run.metricsUrl()).href);
    const workers = await Promise.all([0, 1, 2, 3].map(() => startWorker(t, run)));
    await eventually(run, 'some steps', async () => (await run.losses()).length > 5, timeoutMs);
    workers[1]!.child.kill('SIGKILL');
    await startWorker(t, run);
    const hasJoined = async () => (await eventsNamed(run, 'worker-joined')).length > workers.length;
    await eventually(run, 'the replacement', hasJoined, timeoutMs);
    const comparedSteps = (await run.losses()).length + stepsAfterJoining;

    await prometheus.until(
      'throughput',
      async () => (await prometheus.instant('rate(lockstep_images_total[30s]) > 0')).length > 0,
    );
    await prometheus.until(
      'both losses',
      async () => (await prometheus.instant('lockstep_loss > 0')).length === 2,
    );
    const { backend } = (await eventsNamed(run, 'worker-joined'))[0]!;
    assert.equal(backend, 'jit');
    assert.equal((await eventsNamed(run, 'topology'))[0]!['way'], 'star');

    // Its learning rates decay as those of the whole run do.
    const config = join(run.directory, 'config.json');
    const { scheduleSteps } = JSON.parse(await readFile(config, 'utf8')) as {
      scheduleSteps: number;
    };
    const length = ['--steps', String(comparedSteps), '--schedule-steps', String(scheduleSteps)];
    const alone = await startRun(t, {
      args: [...recipe, '--workers', '1', '--spawn', ...length],
      timeoutMs,
    });
    if (!isLong) {
      const isFarEnough = async () =>
        (await run.evaluations()).length >= 2 && (await run.losses()).length >= comparedSteps;
      await eventually(run, 'two evaluations', isFarEnough, timeoutMs);
      await stopWith(run, 'SIGINT', 0);
    }
    await Promise.all([isLong ? run.completed() : run.exited, alone.completed()]);
    assert.deepEqual((await run.losses()).slice(0, comparedSteps), await alone.losses());

    const events = await run.events();
    assert.ok(events.every(({ event }) => event !== 'collapsed'));
    const alerts = 'ALERTS{alertname=~"LockstepQualityCollapsed|LockstepLossBlownUp"}';
    assert.deepEqual(await prometheus.instant(`count_over_time(${alerts}[2h])`), []);

    const fids = (await run.evaluations()).map(({ metrics }) => (metrics as { fid: number }).fid);
    t.diagnostic(`fid ${fids.join(', ')}`);
    // The first two are about 4 and 1, or 57 and 21 in the short form. A generator that has
    // learned nothing has about 100.
    assert.ok(fids[1]! < Math.min(fids[0]!, isLong ? 10 : 50), fids.join());
    if (!isLong) return;

    assert.equal(fids.length, 10);
    const scores = await scoreDigits(
      join(run.directory, 'model/generator-average'),
      builtInRecipe(defaultRecipes.mnist),
    );
    const shown = JSON.stringify(scores);
    t.diagnostic(shown);
    // The bounds leave room for what seeds differ by.
    assert.ok(Math.min(...scores.sureShares) >= 0.02, shown);
    assert.ok(scores.sureShares.reduce((sum, share) => sum + share) >= 0.5, shown);
    assert.ok(scores.speckles < 0.2, shown);
  },
);

// A convolution's algorithm follows from its shapes, so the hashes of narrow networks do not cover these.
test('the default GAN keeps its weights at its full size', async (t) => {
  const args = [...recipe, '--workers', '2', '--spawn', '--steps', '3'];
  const run = await startRun(t, { args, timeoutMs });
  assert.deepEqual((await run.completed()).weightsSha256, {
    generator: '377471113848dad6a0ca5123258f5ed4facaaa68128e2049a6b9e4916988d53d',
    discriminator: 'f020b0d6a03b4308d6a3c870da3d36c28c486a36a9b530554646626ac12b4ef9',
  });
});
