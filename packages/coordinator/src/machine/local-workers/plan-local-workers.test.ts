import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type LockstepError, silentLogger } from '@lockstep/shared';
import { resolveOptions } from '../../options/resolve-options.ts';
import { commandLineOf } from '../../session/run-in-program.ts';
import {
  findDevices,
  type LocalWorkerOptions,
  mayTrainAlone,
  planLocalWorkers,
  threadsOnCpu,
  workersOnCpu,
} from './plan-local-workers.ts';

const gpus = [0, 1].map((index) => ({ index, uuid: `GPU-${index}`, name: 'L4' }));
const options: LocalWorkerOptions = {
  backend: 'auto',
  arithmeticWithout: 'pinsCudnnEngine',
  logLevel: 'info',
  metricsHost: '127.0.0.1',
  metricsToken: undefined,
  endpoint: 'ipc:///x',
  recipeFile: undefined,
};

describe('local workers', () => {
  test('each worker gets its own GPU', () => {
    const planned = planLocalWorkers(options, { workers: 2, gpus, gpuBackend: 'jit', cores: [] });
    assert.deepEqual(
      planned.map(({ args, environment }) => [args.slice(-4), environment]),
      ['0', '1'].map((index) => [
        ['--gpu', index, '--backend', 'jit'],
        { LOCKSTEP_ARITHMETIC_WITHOUT: 'pinsCudnnEngine' },
      ]),
    );
  });

  test("--gpu is the GPU's own index, not its position in the list", () => {
    const chosen = [2, 0].map((index) => ({ index, uuid: `GPU-${index}`, name: 'L4' }));
    const planned = planLocalWorkers(options, { workers: 2, gpus: chosen, cores: [] });
    assert.deepEqual(
      planned.map(({ args }) => args[args.indexOf('--gpu') + 1]),
      ['2', '0'],
    );
  });

  test('no worker takes a GPU if none are assigned', () => {
    for (const { args, environment } of planLocalWorkers(options, {
      workers: 2,
      gpus: [],
      cores: [],
    })) {
      assert.deepEqual(args.slice(-2), ['--backend', 'auto']);
      assert.deepEqual(environment, {
        CUDA_VISIBLE_DEVICES: '-1',
        LOCKSTEP_ARITHMETIC_WITHOUT: 'pinsCudnnEngine',
      });
    }
  });

  test('more workers than GPUs are refused', () => {
    assert.throws(
      () => planLocalWorkers({ ...options, backend: 'cuda' }, { workers: 3, gpus, cores: [] }),
      (error: LockstepError) =>
        error.code === 'gpu-unavailable' &&
        /--workers 3 .*Use --workers 2, or --backend jit/.test(error.message),
    );
  });

  test('default to one per core, limited by shards and memory', () => {
    const gibibyte = 2 ** 30;
    const count = ({
      cores = 8,
      memory = 64,
      shards = 16,
      weights = 0,
      backend = 'auto' as const,
      minWorkers = 1,
      audit = 0,
    }) =>
      workersOnCpu(
        { backend, minWorkers, audit },
        { shards, weightBytes: weights },
        { cores, memoryBytes: memory * gibibyte },
      );
    assert.equal(count({}), 8);
    assert.equal(count({ shards: 4 }), 4);
    assert.equal(count({ memory: 4 }), 3, 'beside the coordinator');
    assert.equal(
      count({ memory: 8, weights: 82e6 * 4 }),
      1,
      'distilgpt2 takes 8.6 GB with two workers',
    );
    assert.equal(count({ memory: 0.5 }), 1);
    assert.equal(count({ cores: 1, audit: 0.1 }), 2, 'an audit compares two');
    assert.equal(count({ cores: 2, minWorkers: 3 }), 3);
  });

  test('fill two cores in a small container, by what the model needs', () => {
    const planIn = (mebibytes: number, shardLength?: number, weightBytes = 0) => {
      const machine = { cores: 2, memoryBytes: mebibytes * 2 ** 20 };
      const size = { weightBytes, shardLength };
      const options = { backend: 'auto', minWorkers: 1, audit: 0 } as const;
      const workers = workersOnCpu(options, { ...size, shards: 4 }, machine);
      return `${workers} x ${threadsOnCpu(workers, size, machine)}`;
    };
    const digits = 32 * 785;
    assert.equal(planIn(2048, digits), '2 x 1');
    assert.equal(planIn(1024, digits), '1 x 2');
    assert.equal(planIn(512, digits), '1 x 1');
    assert.equal(planIn(2048), '1 x 2', 'a model of unknown size');
    assert.equal(planIn(2048, 4 * 3 * 256 ** 2), '1 x 2', 'large images');
    assert.equal(planIn(2048, digits, 1e8), '1 x 1', 'large weights');
  });

  test('use the spare cores for threads, limited by memory', async () => {
    const plan = async ({ cores = 16, workerBytes = 1e9 }, flags = {}) => {
      const given = {
        backend: 'tensorflow',
        workers: undefined,
        workerThreads: undefined,
        minWorkers: 1,
        audit: 0,
        allowMixedNumerics: false,
        ...flags,
      } as const;
      const run = { shardCount: 4, execution: 'graph' } as const;
      const workload = { run, weightBytes: 0, workerBytes, cpuBackend: given.backend };
      const machine = { cores, memoryBytes: 2 ** 34 };
      const devices = await findDevices(given, silentLogger, workload, { gpus: [] }, machine);
      if (devices.threads! > 1) assert.deepEqual(devices.cores, [], 'not bound to one core');
      return planLocalWorkers(options, devices).map(({ args }) =>
        Number(args[args.indexOf('--threads') + 1]),
      );
    };
    assert.deepEqual(await plan({}), [4, 4, 4, 4]);
    assert.deepEqual(await plan({ cores: 10 }), [2, 2, 2, 2]);
    assert.deepEqual(await plan({ cores: 2 }), [1, 1]);
    assert.deepEqual(await plan({ cores: 128 }, { workers: 1 }), [16]);
    assert.deepEqual(await plan({ workerBytes: 12e9 }), [4]);
    assert.deepEqual(await plan({ workerBytes: 16e9 }), [1]);
    assert.deepEqual(await plan({ cores: 2 }, { workerThreads: 3 }), [3, 3]);
    assert.deepEqual(await plan({}, { backend: 'wasm' }), [1, 1, 1, 1]);
    assert.deepEqual(await plan({}, { backend: 'jit' }), [4, 4, 4, 4]);
  });

  test('are one with all cores on jit, with a reserve for an uncompiled model', async () => {
    const plan = async (
      flags: object,
      { cores = 8, cpuBackend = 'jit', execution = 'graph' } = {},
    ) => {
      const given = resolveOptions(commandLineOf({ spawn: true, ...flags }), undefined);
      const run = { shardCount: 4, execution };
      const workload = { run, weightBytes: 0, cpuBackend, isAloneAllowed: mayTrainAlone(given) };
      const machine = { cores, memoryBytes: 2 ** 36 };
      const found = await findDevices(
        given,
        silentLogger,
        workload as never,
        { gpus: [] },
        machine,
      );
      return [found.workers, found.threads, found.ifUncompiled];
    };
    assert.deepEqual(await plan({}), [1, 8, { workers: 4, threads: 2 }]);
    assert.deepEqual(await plan({}, { cores: 1 }), [1, 1, undefined]);
    assert.deepEqual(await plan({}, { cores: 32 }), [4, 8, undefined]);
    assert.deepEqual(await plan({}, { cpuBackend: 'wasm' }), [4, 1, undefined]);
    assert.deepEqual(await plan({}, { cpuBackend: 'tensorflow' }), [4, 2, undefined]);
    assert.deepEqual(await plan({}, { execution: 'eager' }), [4, 1, undefined]);
    for (const flags of [
      { workers: 4 },
      { workerThreads: 2 },
      { minWorkers: 2 },
      { audit: 0.1 },
      { epsilon: 8 },
      { topology: 'star' },
      { topology: 'mesh' },
    ])
      assert.deepEqual(await plan(flags), [4, 2, undefined], JSON.stringify(flags));
  });

  test('default to a single worker with webgpu', () => {
    const machine = { cores: 8, memoryBytes: 2 ** 36 };
    const options = { backend: 'webgpu', minWorkers: 1, audit: 0 } as const;
    assert.equal(workersOnCpu(options, { shards: 16, weightBytes: 0 }, machine), 1);
    assert.equal(
      workersOnCpu({ ...options, audit: 0.1 }, { shards: 16, weightBytes: 0 }, machine),
      2,
    );
  });
});
