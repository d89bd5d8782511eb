/**
 * The programs, with TensorFlow's CUDA build, on machines that the stand-in plays: what takes its
 * GPU, and what is said where nothing can.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { cp, mkdir, readdir, readFile, realpath, symlink, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { defaultRecipes } from '@lockstep/models';
import { storeDirectory } from '../../../packages/tensorflow/src/native/store/store-directory.ts';
import { eventually, start, startRun, temporaryDirectory } from '../../support/harness.ts';
import { workerPid } from '../../support/processes.ts';
import { eventsNamed } from '../../support/scenarios.ts';
import { longOnly } from '../../support/form.ts';
import { skipWithoutPrometheus, startPrometheus } from '../../support/prometheus.ts';
import { breakGpu, type Machine, standIn, withoutCuda } from './stand-in.ts';
import { allDigits } from '../../support/few-digits.ts';

/**
 * TensorFlow's CUDA build takes a core some seconds to load, and four workers share the cores with
 * other tests.
 */
const timeoutMs = 600_000;
const waiting = ['--join-timeout', '600', '--worker-timeout', '600'];

async function machine(t: TestContext, differences: Partial<Machine> = {}) {
  const directory = await temporaryDirectory(t);
  return { directory, environment: await standIn(directory, differences) };
}

/**
 * Starts a worker for GPU 0 that finds no coordinator, and waits until it has its backend or has
 * ended.
 */
async function loadedWorker(
  t: TestContext,
  environment: NodeJS.ProcessEnv,
  flags = ['--gpu', '0'],
) {
  const worker = start(
    t,
    'worker',
    [...flags, '--connect', `ipc://${await temporaryDirectory(t)}/nobody`],
    environment,
  );
  const isLoaded = eventually(
    worker,
    'a backend',
    () => /Backend \w+ on /.test(worker.output()),
    timeoutMs,
  );
  await isLoaded.catch(() => worker.exited);
  return worker;
}

describe('GPU machines on the stand-in', { skip: withoutCuda }, () => {
  for (const [topology, way] of [
    ['auto', 'star'],
    ['mesh', 'replicas'],
  ] as const)
    test(
      `four workers train the GAN on four GPUs and survive one failing (${way})`,
      { skip: skipWithoutPrometheus || (topology === 'mesh' && longOnly) },
      async (t) => {
        const { directory, environment } = await machine(t, { gpus: 4 });
        // The coordinator has no GPU, and plans for CPUs until its first worker joins.
        const run = await startRun(t, {
          args: [
            '--recipe',
            defaultRecipes.mnist,
            '--workers',
            '4',
            '--topology',
            topology,
            '--steps',
            '100000',
            ...waiting,
          ],
          timeoutMs,
        });
        const endpoint = await run.endpoint();
        const metricsUrl = await run.metricsUrl();
        const flags = (gpu: number) => [
          '--gpu',
          String(gpu),
          '--name',
          `gpu-${gpu}`,
          '--connect',
          endpoint,
          '--reconnect-timeout',
          '600',
        ];
        const workers = [0, 1, 2, 3].map((gpu) => start(t, 'worker', flags(gpu), environment));
        await eventually(run, 'a step', async () => (await run.losses()).length > 0, timeoutMs);
        assert.match(
          run.output(),
          /computes with cuda on a GPU, so the run takes the defaults for GPUs\.[^]*batch size 8192 in 4 shards.* --set width=32,/,
        );
        const config = JSON.parse(
          await readFile(join(run.directory, 'config.json'), 'utf8'),
        ) as Record<string, unknown>;
        assert.deepEqual([config['batchSize'], config['set']], [8192, ['width=32']]);
        const joined = (await eventsNamed(run, 'worker-joined')).map(
          ({ backend, device }) => `${String(backend)} ${String(device)}`,
        );
        assert.deepEqual(
          joined.toSorted(),
          [0, 1, 2, 3].map((gpu) => `cuda Stand-in A100 (GPU ${gpu})`),
        );

        assert.equal((await eventsNamed(run, 'topology'))[0]!['way'], way);
        assert.deepEqual(await eventsNamed(run, 'replica-fault'), []);

        const prometheus = await startPrometheus(t, new URL('/sd', metricsUrl).href);
        const valuesOf = async (query: string) =>
          (await prometheus.instant(query)).map(({ points }) => points[0]![1]);
        await eventually(
          run,
          'throughput in Prometheus',
          async () => (await valuesOf('rate(lockstep_images_total[30s])'))[0]! > 0,
          timeoutMs,
        );
        // A scrape that times out on a busy machine leaves a gap.
        await eventually(
          run,
          'four workers in Prometheus',
          async () => (await valuesOf('sum(lockstep_workers)'))[0] === 4,
          timeoutMs,
        );
        const phases = async () =>
          (await prometheus.instant('lockstep_loss'))
            .map(({ labels }) => labels['phase']!)
            .toSorted();
        await eventually(
          run,
          'both losses in Prometheus',
          async () => (await phases()).join() === 'discriminator,generator',
          timeoutMs,
        );

        breakGpu(directory, (await workerPid(run, 'gpu-2'))!);
        // What it says depends on the call that meets the fault first, and in some TensorFlow
        // aborts the process (gpu-failure.test.ts).
        assert.notEqual((await workers[2]!.exited).code, 0);
        const steps = (await run.losses()).length;
        await eventually(
          run,
          'steps on three GPUs',
          async () => (await run.losses()).length > steps + 5,
          timeoutMs,
        );
        run.child.kill('SIGTERM');
        await run.exited;
        assert.match(run.output(), /Stopped after step \d+/);
      },
    );

  test("prefers the installed libraries and compilers over the system's", async (t) => {
    const { directory, environment } = await machine(t);
    const system = join(directory, 'system');
    await mkdir(system);
    for (const name of ['libcusolver.so.11', 'libcufft.so.11', 'libcusparse.so.12'])
      await writeFile(join(system, name), 'of another CUDA');
    await writeFile(join(system, 'ptxas'), `#!/bin/sh\n: > '${system}/used'\nexit 1\n`, {
      mode: 0o755,
    });
    const first = (variable: string) => ({
      [variable]: `${system}${delimiter}${environment[variable]}`,
    });
    const worker = await loadedWorker(t, {
      ...environment,
      ...first('PATH'),
      ...first('LD_LIBRARY_PATH'),
      CUDA_HOME: system,
    });
    assert.match(worker.output(), /Backend cuda on Stand-in A100 \(GPU 0\)/);
    assert.doesNotMatch(worker.output(), /WARN (?!Cannot connect yet)/);
    const solver = /\S+libcusolver\.so\.11/.exec(
      await readFile(`/proc/${worker.child.pid}/maps`, 'utf8'),
    )![0];
    assert.equal(
      solver,
      await realpath(join(storeDirectory(), 'cuda/nvidia/cusolver/lib/libcusolver.so.11')),
    );
    assert.equal(existsSync(join(system, 'used')), false);
  });

  test('a worker prints no TensorFlow notices, even with oneDNN on', async (t) => {
    const { environment } = await machine(t);
    const worker = await loadedWorker(t, { ...environment, TF_ENABLE_ONEDNN_OPTS: '1' });
    assert.match(worker.output(), /^\S+ INFO Backend cuda on Stand-in A100 .*\n$/);
  });

  test('names a missing library, in a warning if falling back to jit', async (t) => {
    const { directory, environment } = await machine(t);
    const whole = join(storeDirectory(), 'cuda');
    const damaged = join(directory, 'native/cuda');
    await mkdir(join(damaged, 'nvidia'), { recursive: true });
    for (const name of await readdir(whole))
      if (!['nvidia', 'tensorflow'].includes(name))
        await cp(join(whole, name), join(damaged, name));
    const folders = (await readdir(join(whole, 'nvidia')))
      .filter((name) => name !== 'cusolver')
      .map((name) => join('nvidia', name));
    for (const name of ['tensorflow', ...folders])
      await symlink(join(whole, name), join(damaged, name));
    const worker = await loadedWorker(
      t,
      { ...environment, LOCKSTEP_NATIVE_DIR: join(directory, 'native') },
      [],
    );
    assert.match(
      worker.output(),
      /WARN Backend cuda was skipped on the GPU: .*libcusolver\.so\.11.*lockstep-native --cuda[^]*Backend jit on/,
    );
  });

  const generations = {
    '6.0': '525.60.13',
    '7.0': '525.60.13',
    '7.5': '535.183.01',
    '8.9': '550.54.15',
    '9.0': '555.42.02',
    '10.0': '570.86.10',
    '12.0': '575.57.08',
  };
  // The last test trains on the newest of them.
  for (const [computeCapability, driver] of Object.entries(generations))
    test(
      `compute capability ${computeCapability} trains with driver ${driver}`,
      { skip: longOnly },
      async (t) => {
        const { environment } = await machine(t, { computeCapability, driver });
        const run = await startRun(t, {
          args: ['--recipe', 'dcgan', '--spawn', '--steps', '2', ...waiting],
          environment,
          timeoutMs,
        });
        await run.completed();
        assert.deepEqual(
          (await eventsNamed(run, 'worker-joined')).map(({ backend }) => backend),
          ['cuda'],
        );
      },
    );

  for (const [computeCapability, driver, needed] of [
    ['8.0', '470.256.02', '525.60'],
    ['9.0', '535.183.01', '555'],
  ] as const)
    test(`a worker rejects driver ${driver} for compute capability ${computeCapability} and names a newer one`, async (t) => {
      const worker = await loadedWorker(
        t,
        (await machine(t, { computeCapability, driver })).environment,
      );
      assert.ok(
        worker
          .output()
          .includes(
            `The GPU needs NVIDIA's driver ${needed} or newer, and this machine has ${driver}`,
          ),
        worker.output(),
      );
      assert.equal((await worker.exited).code, 12);
    });

  test("a run trains with the recipe's learning rate for GPUs, also when it is resumed", async (t) => {
    const { directory, environment } = await machine(t, { computeCapability: '12.0' });
    const recipe = join(directory, 'recipe.mjs');
    // losses.jsonl has the rates that follow a schedule.
    const classifier = {
      kind: 'adam',
      learningRate: 1e-3,
      schedule: { kind: 'constant', warmupSteps: 1 },
    };
    const changes = {
      optimizers: { classifier },
      onGpu: { batchSize: 64, mostShards: 16, learningRate: 2e-3 },
    };
    await cp(
      new URL('../../fixtures/tiny-classifier.mjs', import.meta.url),
      join(directory, 'tiny.mjs'),
    );
    await writeFile(
      recipe,
      `import tiny from './tiny.mjs';\nexport default { ...tiny, ...${JSON.stringify(changes)} };\n`,
    );
    const run = await startRun(t, {
      args: ['--recipe', recipe, ...allDigits, '--spawn', '--steps', '2', ...waiting],
      environment,
      timeoutMs,
    });
    await run.completed();
    assert.match(
      run.output(),
      /batch size 256 in 16 shards \(micro-batches\), learning rate 0\.004,/,
    );
    await (
      await startRun(t, {
        args: ['--resume', '--steps', '3'],
        directory: run.directory,
        environment,
        timeoutMs,
      })
    ).completed();
    const rates = (await run.losses()).map(({ learningRate }) => learningRate);
    assert.deepEqual(rates.slice(1), [{ classifier: 0.004 }, { classifier: 0.004 }]);
  });
});
