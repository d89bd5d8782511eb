/** A GPU that fails under a worker's computations. failures.test.ts runs this file on the stand-in. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import { initialFlat, mnistArguments } from '@lockstep/shared';
import { loadBackend } from '@lockstep/tensorflow';
import { gpuRefusal } from '../../../packages/tensorflow/src/cuda/gpu-failure.ts';
import { storeDirectory } from '../../../packages/tensorflow/src/native/store/store-directory.ts';
import { createCompute } from '../../../packages/worker/src/compute/compute.ts';
import { gpuUuid } from './nvidia-smi.ts';
import { breakGpu, oneA100, takeMemory } from './stand-in.ts';

const directory = process.env['STAND_IN_DIRECTORY']!;
const { backend } = await loadBackend('cuda', undefined);
const recipe = builtInRecipe('conv-gan', mnistArguments({ width: 2, depth: 0 }));
const run = { seed: 1, batchSize: 8, shardCount: 2 };
const compute = await createCompute({ backend, recipe, run });
for (const [network, manifest] of Object.entries(compute.manifests))
  compute.setWeights(network, 0, initialFlat(manifest, 1, 0));
const job = { phase: 1, round: 1, shards: [0], samples: new Uint8Array(0) };
await compute.gradient(job);

describe('broken CUDA libraries', () => {
  for (const [part, message] of [
    [
      'cudnn',
      /^cuDNN has failed on this GPU \(.*CUDNN_STATUS_EXECUTION_FAILED.* --arithmetic-without pinsCudnnEngine,/,
    ],
    ['cublas', /^The GPU may have failed \(.*failed to launch/],
  ] as const)
    test(`a failure of ${part} is reported in training and in the startup checks`, async (t) => {
      breakGpu(directory, process.pid, part);
      t.after(() => breakGpu(directory, process.pid, 'none'));
      await assert.rejects(compute.gradient(job), { code: 'compute-failed', message });
      await assert.rejects(compute.fingerprint(), { code: 'compute-failed', message });
    });

  test('CUDA is told to load its kernels lazily', () => {
    assert.equal(process.env['CUDA_MODULE_LOADING'], 'LAZY');
  });

  test('a TensorFlow that finds no GPU recommends the installer, unless installed by it', async (t) => {
    const refuse = async (): Promise<string> =>
      (await gpuRefusal({ index: 0, uuid: gpuUuid(0), name: oneA100.name }, 'it takes the CPU'))
        .message;
    assert.match(await refuse(), /TF_CPP_MIN_LOG_LEVEL=0/);
    const store = storeDirectory();
    t.after(() => (process.env['LOCKSTEP_NATIVE_DIR'] = store));
    process.env['LOCKSTEP_NATIVE_DIR'] = directory;
    assert.match(await refuse(), /own addon.*lockstep-native\S* --cuda'/);
  });

  test('running out of GPU memory fails the round without leaking tensors', async () => {
    takeMemory(directory, process.pid, oneA100.memoryMebibytes - 200);
    const before = compute.tensorCount();
    await assert.rejects(compute.gradient({ ...job, batchSize: 20_000 }), {
      code: 'gpu-unavailable',
      message: /memory is full.* --shards 4,.*other processes/,
    });
    assert.equal(compute.tensorCount(), before);
  });
});
