import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { gpuNumber, selectGpus, visibleGpus } from '../machine/gpus.ts';
import { printed } from '../program/user-message.ts';
import { claimGpus, type GpuRequest } from './gpu-claims.ts';
import { scratchDirectory } from './testing.ts';

/** A machine whose GPUs have 16 GiB, of which others use so many MiB. */
function machineWith(
  t: TestContext,
  used: readonly number[],
  {
    models = used.map(() => 'L4'),
    visible = undefined as string | undefined,
    /** The utilization and compute mode of GPU 0, and the memory and name of its process. */
    first = '0, Default',
    app = '',
  } = {},
) {
  const folder = scratchDirectory(t);
  const echo = (lineOf: (mebibytes: number, index: number) => string): string =>
    used.map((each, index) => `echo '${lineOf(each, index)}'`).join('; ');
  const script = `#!/bin/sh
case $1 in
  -L) ${echo((_, index) => `GPU ${index}: ${models[index]} (UUID: GPU-0${index})`)} ;;
  --query-gpu=uuid,memory.free,memory.used,memory.total,utilization.gpu,compute_mode) ${echo((each, index) => `GPU-0${index}, ${16384 - each}, ${each}, 16384, ${index === 0 ? first : '0, Default'}`)} ;;
  --query-compute-apps=gpu_uuid,used_memory,process_name) ${app === '' ? 'exit 3' : `echo 'GPU-00, ${app}'`} ;;
esac`;
  writeFileSync(join(folder, 'nvidia-smi'), script, { mode: 0o755 });
  const environment = { PATH: folder, CUDA_VISIBLE_DEVICES: visible };
  return async (request: GpuRequest, chosen?: readonly (number | string)[]) => {
    const said: string[] = [];
    const say = (sentence: Parameters<typeof printed>[0]): void =>
      void said.push(printed(sentence));
    const listed = await visibleGpus(environment);
    const gpus = chosen === undefined ? listed : selectGpus(listed, chosen);
    const claim = await claimGpus(
      gpus,
      { ...request, isChosen: chosen !== undefined },
      environment,
      { info: say, warn: say },
    );
    t.after(claim.release);
    return { numbers: claim.gpus.map(gpuNumber), said: said.join(' '), release: claim.release };
  };
}

describe(
  'claimGpus',
  { skip: process.platform === 'win32' && 'needs sh, for a fake nvidia-smi' },
  () => {
    test('skips GPUs in use, but not one that only runs a desktop', async (t) => {
      const { numbers, said } = await machineWith(t, [16000, 900, 5000, 0])({});
      assert.deepEqual(numbers, [1, 3]);
      assert.match(
        said,
        /^Passing over GPU 0 \(other processes hold 15\.6 of its 16 GiB\), GPU 2 \(/,
      );
    });

    for (const [what, used, reported, isFree] of [
      ['a small job', 2300, { app: '2290, python' }, false],
      ['a job outside the container', 2300, { first: '100, Default' }, false],
      ['a process under WSL', 0, { first: '[N/A], [N/A]', app: '[N/A], [Not Found]' }, true],
      ['a desktop', 900, {}, true],
      ['a remote desktop', 300, { app: '258, gnome-remote-desktop-daemon' }, true],
      ['prohibited compute mode', 0, { first: '0, Prohibited' }, false],
      ['an exclusive process', 99, { first: '0, Exclusive_Process', app: '99, python' }, false],
      [
        'an MPS server',
        30,
        { first: '0, Exclusive_Process', app: '30, nvidia-cuda-mps-server' },
        true,
      ],
    ] as const)
      test(`${isFree ? 'ranks last' : 'skips'} a GPU with ${what}`, async (t) => {
        const claim = machineWith(t, [used, 4, 1], reported);
        assert.deepEqual((await claim({ count: 1 })).numbers, [1]);
        assert.deepEqual((await claim({})).numbers, isFree ? [0, 2] : [2]);
      });

    test('shares a GPU in use before one whose compute mode keeps it out', async (t) => {
      const claim = machineWith(t, [0, 9000], { first: '0, Prohibited' });
      assert.deepEqual((await claim({ count: 1 })).numbers, [1]);
    });

    test('advises --workers if --gpus is the number of GPUs', async (t) => {
      await assert.rejects(machineWith(t, [0, 0, 0, 0])({}, [4]), /give --workers 4 instead/);
    });

    test('gives runs that start together different GPUs, until one ends', async (t) => {
      const claim = machineWith(t, [0, 0, 0, 0]);
      const [one, other] = await Promise.all([claim({ count: 2 }), claim({ count: 2 })]);
      assert.deepEqual(
        [...one.numbers, ...other.numbers].toSorted((a, b) => a - b),
        [0, 1, 2, 3],
      );
      assert.match(
        (await claim({ count: 1 })).said,
        /Too few GPUs are free\. Sharing GPU 0 \(another run, in process \d+,/,
      );
      await one.release();
      assert.deepEqual((await claim({})).numbers, one.numbers);
    });

    test('shares the GPUs with the most free memory if too few are free', async (t) => {
      assert.deepEqual(
        (await machineWith(t, [16300, 9000, 5000, 0])({ count: 3 })).numbers,
        [3, 2, 1],
      );
      assert.deepEqual((await machineWith(t, [16300, 9000, 5000])({})).numbers, [2, 1]);
    });

    test('picks GPUs of one model, switching models only for a new run', async (t) => {
      const models = ['A100', 'A100', 'L4', 'L4'];
      assert.deepEqual(
        (await machineWith(t, [9000, 0, 0, 0], { models })({ count: 2 })).numbers,
        [2, 3],
      );
      assert.deepEqual(
        (await machineWith(t, [9000, 0, 0, 0], { models })({ count: 2, keepsModel: true })).numbers,
        [1, 0],
      );
      assert.deepEqual(
        (await machineWith(t, [9000, 0, 9000, 0], { models })({ count: 2 })).numbers,
        [1, 0],
      );
    });

    test('claims explicitly chosen nvidia-smi indices, even if in use', async (t) => {
      const claim = machineWith(t, [0, 0, 9000, 0], { visible: '3,2' });
      const { numbers, said } = await claim({}, [2, 'GPU-03']);
      assert.deepEqual(numbers, [2, 3]);
      assert.match(said, /^Sharing GPU 2 /);
      await assert.rejects(claim({}, [0]), {
        code: 'gpu-unavailable',
        message: /no visible GPU 0\. .*: 3 \(L4/,
      });
    });
  },
);
