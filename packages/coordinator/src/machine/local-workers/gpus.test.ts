import assert from 'node:assert/strict';
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import {
  hasLibcuda,
  LockstepError,
  type Logger,
  printed,
  type UserMessage,
} from '@lockstep/shared';
import { gpusForWorkers, gpusOfOneModel, mixesModels, takeGpus } from './gpus.ts';

const folder = await mkdtemp(join(tmpdir(), 'lockstep-gpus-'));
after(() => rm(folder, { recursive: true }));

interface Circumstances {
  readonly gpus?: 'auto' | number[];
  readonly minWorkers?: number;
  readonly audit?: number;
  readonly gpuBackends?: readonly ('cuda' | 'jit')[];
  /** By the backend: why it does not work. */
  readonly faults?: Readonly<Record<string, string>>;
  readonly cuda?: 'store' | 'addon' | 'missing';
}

/** The GPUs that these workers get where nvidia-smi is this script, and what is logged above debug. */
async function gpusOf(
  script: string,
  backend: 'auto' | 'cuda' | 'jit' | 'wasm' | 'webgpu',
  workers: number | undefined,
  {
    gpus: wanted,
    gpuBackends = ['cuda', 'jit'],
    faults = {},
    cuda = 'store',
    ...flags
  }: Circumstances = {},
) {
  await writeFile(join(folder, 'nvidia-smi'), `#!/bin/sh\n${script}\n`);
  await chmod(join(folder, 'nvidia-smi'), 0o755);
  const lines: string[] = [];
  const logLine = (level: string) => (sentence: UserMessage | string) =>
    void lines.push(`${level}: ${printed(sentence)}`);
  const log: Logger = {
    debug: () => {},
    info: logLine('info'),
    warn: logLine('warn'),
    error: logLine('error'),
  };
  const { gpus, gpuBackend } = await gpusForWorkers(
    { backend, workers, gpus: wanted, ...flags },
    gpuBackends,
    { PATH: folder },
    log,
    {
      whyNot: async (name) => faults[name],
      findCuda: () => (cuda === 'missing' ? undefined : cuda),
    },
  );
  return { count: gpus.length, ...(gpuBackend && { gpuBackend }), said: lines };
}

const two = "printf '%s\\n' 'GPU 0: L4 (UUID: GPU-0a)' 'GPU 1: L4 (UUID: GPU-0b)'";

const on = (gpuBackend: string) => ({ count: 2, gpuBackend, said: [] });

const withDriver = (await hasLibcuda({})) && "needs a machine without NVIDIA's driver";

describe(
  'GPUs of spawned workers',
  { skip: process.platform === 'win32' && 'needs sh, for a fake nvidia-smi' },
  () => {
    test('auto takes GPUs if cuda works and each worker gets one', async () => {
      for (const workers of [1, 2, undefined])
        assert.deepEqual(await gpusOf(two, 'auto', workers), on('cuda'));
    });

    test('auto takes jit on the GPUs without cuda, and warns if that is broken', async () => {
      assert.deepEqual(await gpusOf(two, 'auto', 2, { cuda: 'missing' }), on('jit'));
      assert.deepEqual(await gpusOf(two, 'auto', 2, { faults: { cuda: 'No addon.' } }), {
        ...on('jit'),
        said: ['warn: Workers use the backend jit: No addon.'],
      });
    });

    test('auto explains once why it uses the CPU, and how to change that', async () => {
      const few =
        'warn: Workers run on the CPU: there are 2 GPUs for 4 workers (--workers 2 would use them).';
      assert.deepEqual(await gpusOf(two, 'auto', 4), { count: 0, said: [few] });
      const faults = { cuda: 'No addon.', jit: 'No AVX2.' };
      assert.deepEqual(await gpusOf(two, 'auto', 2, { faults }), {
        count: 0,
        said: ['warn: Workers run on the CPU: No addon. No AVX2.'],
      });
      const { count, said } = await gpusOf(two, 'auto', 2, {
        gpuBackends: ['cuda'],
        cuda: 'missing',
      });
      assert.equal(count, 0);
      assert.match(
        said.join(),
        /^warn: Workers run on the CPU: .*--precision .*lockstep-native --cuda/,
      );
    });

    test('auto uses the CPU if --min-workers or --audit need more GPUs than there are', async () => {
      assert.deepEqual(
        await gpusOf(two, 'auto', undefined, { minWorkers: 2, audit: 1 }),
        on('cuda'),
      );
      assert.deepEqual(await gpusOf(two, 'auto', undefined, { minWorkers: 3 }), {
        count: 0,
        said: ['warn: Workers run on the CPU: there are 2 GPUs for --min-workers 3.'],
      });
      const one = "echo 'GPU 0: L4 (UUID: GPU-0a)'";
      assert.deepEqual(await gpusOf(one, 'auto', undefined, { audit: 0.5 }), {
        count: 0,
        said: ['warn: Workers run on the CPU: there is 1 GPU, and --audit needs two workers.'],
      });
    });

    test('jit takes GPUs only with --gpus', async () => {
      assert.deepEqual(await gpusOf(two, 'jit', 2), { count: 0, said: [] });
      assert.deepEqual(await gpusOf(two, 'jit', 2, { gpus: [0, 1] }), on('jit'));
      assert.deepEqual(await gpusOf(two, 'jit', 2, { gpus: 'auto' }), on('jit'));
      assert.deepEqual(await gpusOf('', 'jit', 2, { gpus: 'auto' }), { count: 0, said: [] });
    });

    test('GPUs that --gpus names are never left for the CPU', async () => {
      const faults = { cuda: 'No addon.', jit: 'No AVX2.' };
      const backendWith = async (more: Circumstances) =>
        (await gpusOf(two, 'auto', 2, { gpus: [0, 1], faults, ...more })).gpuBackend;
      assert.equal(await backendWith({ cuda: 'store' }), 'cuda');
      assert.equal(await backendWith({ cuda: 'addon' }), 'jit');
      assert.equal(await backendWith({ cuda: 'missing' }), 'jit');
      assert.equal(await backendWith({ cuda: 'missing', gpuBackends: ['cuda'] }), 'cuda');
    });

    test('auto reports a broken driver, but not a missing GPU', { skip: withDriver }, async () => {
      const broken = await gpusOf('echo "No devices were found"; exit 6', 'auto', 4);
      assert.equal(broken.count, 0);
      assert.match(
        broken.said.join('\n'),
        /^warn: Workers run on the CPU: nvidia-smi failed \('No devices were found'\)\.[^\n]*$/,
      );
      assert.deepEqual(await gpusOf('', 'auto', 4), { count: 0, said: [] });
    });

    test('cuda never falls back to the CPU', { skip: withDriver }, async () => {
      assert.deepEqual(await gpusOf(two, 'cuda', 4, { faults: { cuda: 'No addon.' } }), on('cuda'));
      await assert.rejects(gpusOf('exit 6', 'cuda', 4), LockstepError);
    });

    test('a weaker display card stays idle, even at index 0', async () => {
      const script = `#!/bin/sh
        if [ "$1" = -L ]; then echo 'GPU 0: T400 (UUID: GPU-0a)'; echo 'GPU 1: L4 (UUID: GPU-0b)'
        else echo 'GPU-0a, T400, 575.57, 2048, [N/A], 7.5'; echo 'GPU-0b, L4, 575.57, 23034, [N/A], 8.9'; fi`;
      await writeFile(join(folder, 'nvidia-smi'), script, { mode: 0o755 });
      const logged: string[] = [];
      const log = { info: (sentence: string) => void logged.push(sentence) } as Logger;
      const choose = async (CUDA_VISIBLE_DEVICES?: string) => {
        const environment = { PATH: folder, CUDA_VISIBLE_DEVICES };
        return gpusOfOneModel(
          { workers: undefined, allowMixedNumerics: false },
          await gpusForWorkers({ backend: 'cuda', workers: undefined }, [], environment, log),
          log,
        );
      };
      assert.deepEqual(await choose(), [{ index: 1, uuid: 'GPU-0b', name: 'L4' }]);
      assert.deepEqual(await choose('0'), [{ index: 0, uuid: 'GPU-0a', name: 'T400' }]);
      assert.deepEqual(await choose(''), []);
      assert.match(
        logged.join('\n'),
        /^Only the GPUs named L4 are used, and not GPU 0 \(T400\).*$/,
      );
    });

    test('other backends do not query the NVIDIA driver', async () => {
      for (const backend of ['wasm', 'webgpu'] as const)
        assert.deepEqual(await gpusOf('exit 6', backend, 4), { count: 0, said: [] });
    });
  },
);

test('takeGpus says that --gpus 2 is one GPU, and how to get two', async () => {
  const said: string[] = [];
  const info = (sentence: UserMessage | string): void => void said.push(printed(sentence));
  const log = { debug: info, info, warn() {}, error: info };
  const found = [{ index: 2, uuid: 'GPU-0c', name: 'L4' }];
  const take = (workers: number | undefined) =>
    takeGpus({ workers, gpus: [2], allowMixedNumerics: false }, { gpus: found }, undefined, log);
  await (await take(undefined)).release();
  assert.deepEqual(said, ['--gpus names only GPU 2. To use 2 GPUs, give --workers 2 instead.']);
  await assert.rejects(take(2), { code: 'gpu-unavailable', message: /only GPU 2\..*--gpus auto/ });
});

test('mixesModels lets jit in float32 use named GPUs of several models', () => {
  const named = { workers: undefined, gpus: [0, 1], allowMixedNumerics: false };
  assert.ok(mixesModels(named, 'jit'));
  assert.ok(!mixesModels(named, 'cuda'));
  assert.ok(!mixesModels({ ...named, precision: 'tf32' }, 'jit'));
  assert.ok(!mixesModels({ ...named, gpus: 'auto' }, 'jit'));
});
