/** Where the backend `jit` computes, on a machine with NVIDIA's driver and no TensorFlow. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { defaultRecipes } from '@lockstep/models';
import { fewDigits } from '../../support/few-digits.ts';
import {
  eventually,
  type Run,
  type RunFiles,
  start,
  startRun,
  temporaryDirectory,
  tinyRecipe,
} from '../../support/harness.ts';
import { trainHere } from '../../support/here.ts';
import { awaitCrash, crashing, eventsNamed } from '../../support/scenarios.ts';
import { type Machine, standIn, withoutCuda, withoutDriver } from './stand-in.ts';

const timeoutMs = 600_000;
const patient = '--grid-every 0 --join-timeout 600 --worker-timeout 600'.split(' ');
const gan = [...fewDigits, '--recipe', defaultRecipes.mnist, ...patient];
const tiny = [...patient, '--batch-size', '8', '--shards', '2', '--steps', '4'];

const machineWith = async (t: TestContext, more: Partial<Machine>): Promise<NodeJS.ProcessEnv> =>
  standIn(await temporaryDirectory(t), { computes: true, driverOnly: true, ...more });

/** The backend and the kind of device of each worker that has joined. */
const joinedOn = async (run: RunFiles): Promise<string[]> =>
  (await eventsNamed(run, 'worker-joined')).map(
    ({ backend, isOnGpu }) => `${String(backend)} on ${isOnGpu === true ? 'GPU' : 'CPU'}`,
  );

async function configOf({ directory }: Pick<Run, 'directory'>) {
  const text = await readFile(join(directory, 'config.json'), 'utf8');
  return JSON.parse(text) as {
    precision: string;
    batchSize: number;
    about: { deviceKind: string };
  };
}

const weightsOf = async (run: RunFiles): Promise<unknown> => (await run.summary()).weightsSha256;
const fetchText = async (url: string | URL): Promise<string> => (await fetch(url)).text();

describe('jit on the GPUs of the stand-in', { skip: withoutDriver }, () => {
  test("four workers train the default GAN to the CPU's weights, through a kill and a resume", async (t) => {
    const environment = await machineWith(t, { gpus: 4 });
    const options = '--set width=4 --batch-size 8 --shards 4 --steps 6 --checkpoint-every 3';
    const bind = `ipc://${await temporaryDirectory(t)}/coordinator`;
    const first = await startRun(t, {
      args: [...gan, ...options.split(' '), '--workers', '4'],
      bind,
      environment: { ...environment, ...crashing },
    });
    const workers = [0, 1, 2, 3].map((gpu) =>
      start(t, 'worker', ['--gpu', String(gpu), '--connect', bind], environment),
    );
    await eventually(first, 'the start', () => /Training with 4/.test(first.output()), timeoutMs);
    workers[3]!.child.kill('SIGKILL');
    await awaitCrash(first);
    assert.deepEqual(await joinedOn(first), Array(4).fill('jit on GPU'));
    const { precision, about } = await configOf(first);
    assert.deepEqual([precision, about.deviceKind], ['float32', 'gpu']);

    // It waits for all four, so that its metrics can be read.
    const args = ['--resume', '--min-workers', '4'];
    const resumed = await startRun(t, {
      args,
      directory: first.directory,
      bind,
      environment,
      timeoutMs,
    });
    const url = await resumed.metricsUrl();
    const listTargets = async () => {
      const all = JSON.parse(await fetchText(new URL('/sd', url))) as { targets: string[] }[];
      const addresses = all.flatMap(({ targets }) => targets);
      return addresses.length >= 3 ? addresses : undefined;
    };
    const addresses = await eventually(resumed, 'three workers', listTargets, timeoutMs);
    assert.match(await fetchText(`${url}/metrics`), /^lockstep_run_info\{.*backend="jit"/m);
    const ofWorker = () => fetchText(`http://${addresses.at(-1)!}/metrics`);
    await eventually(resumed, "a GPU's metrics", async () =>
      /^lockstep_gpu_info\{/m.test(await ofWorker()),
    );
    start(t, 'worker', ['--gpu', '3', '--connect', bind], environment);
    await resumed.completed();

    const onCpu = await trainHere(t, {
      args: [
        '--config',
        join(first.directory, 'config.json'),
        '--spawn',
        '--workers',
        '1',
        '--min-workers',
        '1',
      ],
    });
    assert.deepEqual(await joinedOn(onCpu), ['jit on CPU']);
    assert.deepEqual(await weightsOf(resumed), await weightsOf(onCpu));
  });

  test('a run on named GPUs is resumed on a machine without any', async (t) => {
    const environment = { ...(await machineWith(t, { gpus: 2 })), ...crashing };
    const args = [...tiny, '--checkpoint-every', '2', '--spawn', '--backend', 'jit'];
    const first = await startRun(t, { args: [...args, '--gpus', '1'], environment });
    await awaitCrash(first);
    const resumed = await startRun(t, {
      args: ['--resume', '--workers', '1'],
      directory: first.directory,
    });
    await resumed.completed();
    assert.match(resumed.output(), /Workers run on the CPU: the run has --gpus 1/);
    assert.deepEqual(await joinedOn(resumed), ['jit on GPU', 'jit on CPU']);
  });

  test('a card that fails leaves the run to CPUs and their defaults, unless it is named', async (t) => {
    const environment = await machineWith(t, { contextError: 46 });
    const args = [...gan, '--set', 'width=4', '--steps', '1', '--spawn', '--workers', '1'];
    const run = await startRun(t, { args, environment, timeoutMs });
    await run.completed();
    assert.match(run.output(), /Workers run on the CPU: .*compute mode/);
    const { batchSize, about } = await configOf(run);
    assert.deepEqual([batchSize, about.deviceKind], [128, 'cpu']);

    const named = await startRun(t, { args: [...args, '--gpus', '0'], environment });
    assert.equal((await named.exited).code, 12);
    assert.match(named.output(), /compute mode.*End those processes/);
    assert.doesNotMatch(named.output(), /lockstep-native/);
  });

  test('a worker without flags leaves a card that is too small for the weights', async (t) => {
    const environment = await machineWith(t, { memoryMebibytes: 1 });
    const run = await startRun(t, { args: [...gan, '--steps', '1'], environment });
    start(t, 'worker', ['--connect', await run.endpoint()], environment);
    await run.completed();
    assert.match(run.output(), /memory is full.*Smaller shards would not help/);
    assert.deepEqual(await joinedOn(run), ['jit on CPU']);
  });
});

test(
  'workers with cuda join a run of jit as jit, on their GPUs',
  { skip: withoutCuda },
  async (t) => {
    const environment = await machineWith(t, { gpus: 2, driverOnly: false });
    const args = [
      ...tiny,
      '--spawn',
      '--backend',
      'jit',
      '--workers',
      '1',
      '--checkpoint-every',
      '2',
    ];
    const first = await startRun(t, { args, environment: { ...environment, ...crashing } });
    await awaitCrash(first);
    const resumed = await startRun(t, {
      args: ['--resume', '--no-spawn'],
      directory: first.directory,
      timeoutMs,
    });
    const recipe = ['--recipe', tinyRecipe];
    const worker = start(
      t,
      'worker',
      ['--gpu', '1', '--connect', await resumed.endpoint(), ...recipe],
      environment,
    );
    await resumed.completed();
    assert.match(worker.output(), /Backend cuda on [^]*Backend jit on .* \(GPU 1\), for this run/);
    assert.deepEqual(await joinedOn(resumed), ['jit on CPU', 'jit on GPU']);
  },
);
