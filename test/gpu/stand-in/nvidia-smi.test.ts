/** Finding and watching GPUs with an nvidia-smi that is slow, missing or partly failing. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { describe, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  chooseGpu,
  driverTimeoutMs,
  findPlace,
  freestGpu,
  type Gpu,
  hasLibcuda,
  installedGpus,
  listGpus,
  silentLogger,
  type Logger,
  slowDriverMs,
  visibleGpus,
} from '@lockstep/shared';
import { examineGpus } from '../../../packages/coordinator/src/commands/doctor/gpus.ts';
import { gpusForWorkers } from '../../../packages/coordinator/src/machine/local-workers/gpus.ts';
import { createMetrics, gpusEveryMs } from '../../../packages/worker/src/metrics/metrics.ts';
import { findDevices } from '../../../packages/worker/src/team/devices.ts';
import { temporaryDirectory } from '../../support/harness.ts';
import { driverFolder, gpuUuid, type NvidiaSmi, writeNvidiaSmi } from './nvidia-smi.ts';
import { oneA100, standIn, withoutCuda } from './stand-in.ts';

const cudaWorks = { whyNot: async () => undefined, findCuda: () => 'store' as const };
const gpusForAuto = async (env: NodeJS.ProcessEnv, log: Logger): Promise<readonly Gpu[]> =>
  (await gpusForWorkers({ backend: 'auto', workers: undefined }, ['cuda'], env, log, cudaWorks))
    .gpus;
const indices = (gpus: readonly Gpu[]): number[] => gpus.map(({ index }) => index);

/** A machine with four GPUs, and nothing of the stand-in but its nvidia-smi. */
async function createMachine(t: TestContext, first: NvidiaSmi) {
  const directory = await temporaryDirectory(t);
  const change = (nvidiaSmi: NvidiaSmi): Promise<void> =>
    writeNvidiaSmi(directory, { ...oneA100, gpus: 4, nvidiaSmi });
  await change(first);
  const warnings: string[] = [];
  const log = {
    ...silentLogger,
    warn: (line: unknown) => void warnings.push(JSON.stringify(line)),
  };
  return {
    env: { PATH: directory, LD_LIBRARY_PATH: driverFolder(directory) },
    log,
    warnings,
    change,
  };
}

const withRealDriver = (await hasLibcuda({})) && "needs a machine without NVIDIA's driver";

describe('nvidia-smi', () => {
  test('waits for a slow driver and prints working advice', async (t) => {
    if (findPlace().isWsl) return t.skip('needs persistence mode, which WSL lacks');
    const { env, log, warnings } = await createMachine(t, { delaySeconds: 600 });
    t.mock.timers.enable({ apis: ['setTimeout'] });
    const found = gpusForAuto(env, log);
    t.mock.timers.tick(6 * slowDriverMs);
    execFileSync('nvidia-smi', /'nvidia-smi (.+?)'/.exec(warnings[0]!)![1]!.split(' '), { env });
    assert.deepEqual([indices(await found), warnings.length], [[0, 1, 2, 3], 1]);
    t.mock.timers.reset();
  });

  test('waits once for a hung driver, then uses the CPU with a warning', async (t) => {
    const { env, log, warnings } = await createMachine(t, { delaySeconds: 600 });
    t.mock.timers.enable({ apis: ['setTimeout'] });
    const found = gpusForAuto(env, log);
    t.mock.timers.tick(driverTimeoutMs);
    assert.deepEqual(await found, []);
    assert.match(warnings[1]!, /Workers run on the CPU.*did not answer within.*120/);
    await assert.rejects(visibleGpus(env), { fault: 'slow' });
    t.mock.timers.reset();
  });

  for (const nvidiaSmi of [
    { lostGpus: [1] },
    { lostGpus: [1], lostExitCode: 0 },
    { lostGpus: [0], failsWholeQueries: true },
    { lostGpus: [3] },
    { lostGpus: [0, 2] },
  ])
    test(`healthy GPUs keep their indices when others are lost: ${JSON.stringify(nvidiaSmi)}`, async (t) => {
      const { env, log, warnings } = await createMachine(t, nvidiaSmi);
      const healthy = [0, 1, 2, 3].filter((index) => !nvidiaSmi.lostGpus.includes(index));
      const { gpus, problem } = await listGpus(env);
      for (const index of healthy)
        assert.equal(chooseGpu(gpus, String(index)).uuid, gpuUuid(index));
      for (const index of nvidiaSmi.lostGpus)
        assert.throws(() => chooseGpu(gpus, String(index), problem), /Unknown Error/);
      assert.deepEqual(indices(await gpusForAuto(env, log)), healthy);
      assert.match(warnings.join(), /Unknown Error/);
      const team = await findDevices({ backend: 'auto', processes: healthy.length }, env, log);
      assert.deepEqual(team.gpus, healthy.map(String));
      assert.equal((await freestGpu(env))!.index, healthy[0]);
      const { installed, findings } = await examineGpus(env, undefined);
      assert.deepEqual(
        installed.map(({ uuid }) => uuid),
        healthy.map(gpuUuid),
      );
      assert.match(findings.find(({ state }) => state === 'problem')!.found, /Unknown Error/);
    });

  test('a lost GPU keeps its place in CUDA_VISIBLE_DEVICES', async (t) => {
    const { env } = await createMachine(t, { lostGpus: [1] });
    for (const CUDA_VISIBLE_DEVICES of ['1,3', [1, 3].map(gpuUuid).join()])
      assert.deepEqual(await visibleGpus({ ...env, CUDA_VISIBLE_DEVICES }), [
        { index: 1, systemIndex: 3, uuid: gpuUuid(3), name: oneA100.name },
      ]);
    await assert.rejects(visibleGpus({ ...env, CUDA_VISIBLE_DEVICES: '1' }), { fault: 'broken' });
  });

  test(
    'a multi-process worker uses the CPU with a warning if all GPUs are lost',
    { skip: withRealDriver },
    async (t) => {
      const { env, log, warnings } = await createMachine(t, { lostGpus: [0, 1, 2, 3] });
      const { gpus } = await findDevices({ backend: 'auto', processes: 2 }, env, log);
      assert.deepEqual(gpus, [undefined, undefined]);
      assert.match(warnings.join(), /on the CPU.*Unknown Error/);
    },
  );

  test('nvidia-smi is found beside the driver', async (t) => {
    const { env } = await createMachine(t, { location: 'beside-driver' });
    assert.deepEqual(indices(await visibleGpus(env)), [0, 1, 2, 3]);
  });

  test(
    'without nvidia-smi, libcuda lists the GPUs',
    { skip: withoutCuda || withRealDriver },
    async (t) => {
      const { env, log, warnings } = await createMachine(t, { location: 'missing' });
      const withGpus = async (gpus: number): Promise<NodeJS.ProcessEnv> => ({
        ...(await standIn(env.PATH, { gpus, nvidiaSmi: { location: 'missing' } })),
        PATH: env.PATH,
      });
      const four = { ...(await withGpus(4)), CUDA_VISIBLE_DEVICES: '2' };
      assert.deepEqual(await visibleGpus(four), [
        { index: 0, systemIndex: 2, uuid: gpuUuid(2), name: oneA100.name },
      ]);
      const { memoryBytes, computeCapability } = (await installedGpus(four))[3]!;
      assert.deepEqual([memoryBytes, computeCapability], [40 * 2 ** 30, '8.0']);
      assert.deepEqual(await gpusForAuto(await withGpus(0), log), []);
      assert.match(warnings.join(), /Workers run on the CPU.*CUDA_ERROR_NO_DEVICE/);
    },
  );

  test(
    'libcuda lists the GPUs if nvidia-smi fails',
    { skip: withoutCuda || withRealDriver },
    async (t) => {
      const { env, log, warnings } = await createMachine(t, {});
      const machine = await standIn(env.PATH, { isWsl: true, nvidiaSmi: { location: 'missing' } });
      const gpus = await visibleGpus({ ...machine, PATH: env.PATH }, { log });
      assert.deepEqual(gpus, [{ index: 0, uuid: gpuUuid(0), name: oneA100.name }]);
      assert.match(warnings.join(), /nvidia-smi fails, but the driver works/);
    },
  );

  test(
    'metrics reflect lost GPUs and a slow driver during a run',
    { skip: withRealDriver },
    async (t) => {
      const { env, change } = await createMachine(t, {});
      let timeMs = 0;
      const { registry } = createMetrics({
        backend: 'cuda',
        device: '',
        gpuEnvironment: env,
        nowMs: () => (timeMs += gpusEveryMs),
      });
      const scrapeTemperatures = async (): Promise<string | undefined> =>
        (await registry.metrics()).match(/(?<=temperature_celsius\S+ )\d+/g)?.join();
      const stages = [
        [{}, '60,61,62,63'],
        [{ lostGpus: [1] }, '60,62,63'],
        [{ lostGpus: [1, 2], failsWholeQueries: true }, '60,63'],
        [{ lostGpus: [0, 1, 2, 3] }, undefined],
        [{ delaySeconds: 0.2 }, '60,61,62,63'],
      ] as const;
      for (const [nvidiaSmi, expected] of stages) {
        await change(nvidiaSmi);
        let seen = await scrapeTemperatures();
        for (let tries = 0; seen !== expected && tries < 2000; tries += 1)
          seen = await sleep(30).then(scrapeTemperatures);
        assert.equal(seen, expected);
      }
    },
  );
});
