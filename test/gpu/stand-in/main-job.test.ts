/**
 * `coordinator --workers 4` and `worker --gpu 0` to 3, on the stand-in that computes. The short form
 * has two workers.
 */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { defaultRecipes } from '@lockstep/models';
import {
  eventually,
  type Run,
  start,
  startRun,
  temporaryDirectory,
} from '../../support/harness.ts';
import { eventsNamed, topologyReasons } from '../../support/scenarios.ts';
import { requireBuild } from '../../support/tensorflow.ts';
import { isLong } from '../../support/form.ts';
import { assertCloseLosses } from './numbers.ts';
import { countsOf, standIn, withoutCuda } from './stand-in.ts';
import { fewDigits } from '../../support/few-digits.ts';

/** TensorFlow's CUDA build takes seconds to load, and four workers share the cores with others. */
const timeoutMs = 600_000;
const stepCount = isLong ? 12 : 8;
const args = [
  ...(isLong ? [] : fewDigits),
  ...`--recipe ${defaultRecipes.mnist} --set width=4 --batch-size 16 --shards 4`.split(' '),
  ...`--steps ${stepCount} --grid-every 0 --join-timeout 600 --worker-timeout 600`.split(' '),
];

/** Trains with a worker on each of `gpus` GPUs. Of several, the last is killed after two steps. */
async function trainOnGpus(t: TestContext, gpus: number, topology: string): Promise<Run> {
  const directory = await temporaryDirectory(t);
  const machine = await standIn(directory, { gpus: 4, computes: true });
  const own = ['--workers', String(gpus), '--topology', topology];
  const run = await startRun(t, { args: [...args, ...own], timeoutMs });
  const connect = ['--connect', await run.endpoint(), '--reconnect-timeout', '600'];
  const workers = Array.from({ length: gpus }, (_, gpu) =>
    start(t, 'worker', ['--gpu', String(gpu), ...connect], machine),
  );
  if (gpus > 1) {
    // Replicas report their losses only when they return the model, but the status has each step.
    const status = new URL('/status', await run.metricsUrl());
    const step = async () => ((await (await fetch(status)).json()) as { step?: number }).step ?? 0;
    await eventually(run, 'two steps', async () => (await step()) >= 2, timeoutMs);
    workers.at(-1)!.child.kill('SIGKILL');
  }
  await run.completed();
  assert.equal((await eventsNamed(run, 'worker-left')).length > 0, gpus > 1, run.output());
  assert.deepEqual(await eventsNamed(run, 'replica-fault'), []);
  const ways = (await eventsNamed(run, 'topology')).map(({ way }) => way);
  assert.deepEqual(ways, [topology === 'mesh' ? 'replicas' : 'star']);
  assert.equal(
    (await topologyReasons(run)).includes('Rounds are handed out ahead'),
    topology === 'star',
  );
  for (const [gpu, worker] of workers.entries()) {
    const { openedGpus, launches } = countsOf(directory, worker.child.pid!);
    assert.ok(openedGpus === 2 ** gpu && launches > 500, `GPU ${gpu}: ${openedGpus}, ${launches}`);
    // A worker warns of a phase that it cannot combine, or cut, without changing its bits.
    assert.doesNotMatch(worker.output(), /WARN/);
  }
  return run;
}

test(
  'the default GAN is bit-identical across GPU counts, topologies and a killed worker',
  { skip: withoutCuda },
  async (t) => {
    if (!requireBuild(t)) return;
    const cpu = ['--spawn', '--workers', '1', '--backend', 'tensorflow'];
    const onCpu = await startRun(t, { args: [...args, ...cpu], timeoutMs });
    const alone = await trainOnGpus(t, 1, 'star');
    await onCpu.completed();
    const difference = assertCloseLosses(await alone.losses(), await onCpu.losses(), 1e-4);
    t.diagnostic(`losses and gradient norms are within ${difference} of the CPU's`);
    // machines.test.ts has four workers in a star, and replicas.ts three replicas.
    for (const topology of ['star', 'mesh']) {
      const several = await trainOnGpus(t, isLong ? 4 : 2, topology);
      assert.deepEqual(
        (await several.summary()).weightsSha256,
        (await alone.summary()).weightsSha256,
      );
      assert.deepEqual(await several.losses(), await alone.losses());
    }
  },
);
