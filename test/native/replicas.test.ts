/**
 * Replicas on a GPU, with numbers: TensorFlow's CPU device plays the GPU, and an emulator
 * (test/gpu/emulator) its driver. The committed PTX, the launches, streams, copies and registered
 * shared memory are the real ones. How a real GPU runs that PTX, only `npm run test:gpu` shows.
 */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import {
  coordinatesOf,
  dataInputsOf,
  inputRows,
  newestArithmetic,
  sampleBlocks,
  sampleBytes,
} from '@lockstep/shared';
import { openAccelerator } from '../../packages/tensorflow/src/backends/accelerator/accelerator.ts';
import { kernelsPtx } from '../../packages/tensorflow/src/backends/accelerator/kernels.ptx.ts';
import { tfjsNodeBackend } from '../../packages/tensorflow/src/backends/compile/backend.ts';
import { backendFor } from '../../packages/tensorflow/src/backends/execution.ts';
import { loadNativePackage } from '../../packages/tensorflow/src/backends/native-library.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { fixedSamples } from '../../packages/worker/src/compute/fixed-rows.ts';
import { findDisagreement } from '../../packages/worker/src/compute/replica/check-gpu.ts';
import { trainHere } from '../e2e/here.ts';
import { assertLent, everyUpdateRun, resultOf } from '../e2e/replicas.ts';
import { eventsNamed } from '../e2e/scenarios.ts';
import { isLong } from '../form.ts';
import { emulatedGpu } from '../gpu/emulator/driver.ts';
import { replicaOf } from '../gpu/replica.ts';
import { requireBuild } from './tensorflow.ts';

let loading: ReturnType<typeof loadNativePackage> | undefined;

async function gpuBackend(means = emulatedGpu()) {
  const tf = await (loading ??= loadNativePackage(
    'tensorflow',
    '@tensorflow/tfjs-node',
    { CUDA_VISIBLE_DEVICES: '-1' },
    'cuda',
  ));
  return tfjsNodeBackend('cuda', 'an emulated GPU', tf, {
    accelerator: openAccelerator(tf, means.staging(), means),
  });
}

async function train(t: TestContext, args: readonly string[], means = emulatedGpu) {
  return trainHere(t, {
    args: [...(await everyUpdateRun(t, 7)), ...args],
    backendOf: () => gpuBackend(means()),
  });
}

for (const [wire, workerCounts] of [
  ['float32', [1, 2, 3]],
  ['bf16-both', [2]],
  ['fp8-int8', [3]],
] as const)
  test(`--wire ${wire}: ${workerCounts.join(', ')} replicas on GPUs give the weights, losses and evaluations of a star`, async (t) => {
    if (!requireBuild(t)) return;
    const star = await resultOf(
      await train(t, ['--wire', wire, '--workers', '1', '--topology', 'star']),
    );
    for (const workers of workerCounts) {
      const gpus: ReturnType<typeof emulatedGpu>[] = [];
      const run = await train(
        t,
        ['--wire', wire, '--workers', String(workers)],
        () => gpus[gpus.push(emulatedGpu()) - 1]!,
      );
      assert.deepEqual(await resultOf(run), star);
      await assertLent(run);
      assert.match(run.output(), /weights and optimizer stay on the GPU/);
      if (workers > 1 && process.platform === 'linux')
        for (const { pinned } of gpus) assert.ok(pinned.size > 0, 'shared memory is registered');
    }
  });

test('so they do when their slices travel in messages', async (t) => {
  if (!requireBuild(t)) return;
  const star = await resultOf(await train(t, ['--workers', '1', '--topology', 'star']));
  assert.deepEqual(await resultOf(await train(t, ['--workers', '2', '--carrier', 'inline'])), star);
});

for (const [name, way] of [
  ['dcgan', { wire: 'bf16' }],
  ['gpt', {}],
  ['gan', { precision: 'bf16' }],
] as const)
  test(`${name}: a replica's one graph for all its shards has the bits of a call for each, round after round`, async (t) => {
    if (!requireBuild(t)) return;
    const recipe = builtInRecipe(name);
    const run = {
      seed: 5,
      batchSize: 3,
      shardCount: 3,
      arithmetic: newestArithmetic,
      execution: 'graph' as const,
      ...way,
    };
    const backend = backendFor(run, await gpuBackend());
    const compute = await createCompute({ backend, recipe, run });
    const replica = await replicaOf(compute, recipe);
    const blocks = sampleBlocks(dataInputsOf(recipe, recipe.phases[0]!), run.batchSize);
    const tensorCounts = new Set<number>();
    for (const round of [0, 2, 4]) {
      const samples = new Uint8Array(sampleBytes(blocks));
      samples.set(fixedSamples(blocks[0]!.input, run.batchSize + round).subarray(-samples.length));
      const job = { phase: 0, round, shards: [0, 1, 2], samples };
      const { sums, outcomes, close } = await replica.gradient(job);
      const total = sums!.read(
        0,
        { start: 0, end: sums!.length },
        () => new Float32Array(sums!.length),
      );
      close(false);
      const apart = await compute.gradient(job);
      assert.deepEqual(outcomes, apart.outcomes);
      assert.equal(
        total.findIndex((sum, index) => !Object.is(sum, apart.flats[0]![index])),
        -1,
      );
      tensorCounts.add(compute.tensorCount());
    }
    assert.equal(tensorCounts.size, 1, 'no tensor leaks');
    replica.dispose();
    compute.dispose();
  });

/** The PTX with the first `find` of a kernel replaced. */
function changed(kernel: string, find: string, replace: string): string {
  const at = kernelsPtx.indexOf(find, kernelsPtx.indexOf(`.entry ${kernel}(`));
  assert.ok(at > 0, `${kernel} has ${find}`);
  return kernelsPtx.slice(0, at) + replace + kernelsPtx.slice(at + find.length);
}

test('a GPU that computes any kernel otherwise is noticed before training', async (t) => {
  if (!requireBuild(t)) return;
  const disagreement = async (ptx?: string) =>
    findDisagreement((await gpuBackend(emulatedGpu(ptx))).accelerator!.openGpu!(assert.fail));
  assert.equal(await disagreement(), undefined);
  for (const [kernel, find, replace] of [
    ['add', 'add.rn.f32', 'sub.rn.f32'],
    ['multiply', 'mul.rn.f64', 'add.rn.f64'],
    ['roundToBfloat16', '32767', '32768'],
    ['roundToBytes', 'max.u32', 'min.u32'],
    ['squares', 'mul.rn.f64', 'mul.rn.f32'],
    ['update', 'sqrt.rn.f32', 'mov.f32'],
    ['moveState', 'mul.rn.f32', 'div.rn.f32'],
    ['scatter', 'ld.global.f32', 'ld.global.u32'],
    ['noise', 'mul.hi.u32', 'mul.lo.s32'],
    ['noise', 'sqrt.rn.f64', 'mov.f64'],
  ] as const)
    assert.match(
      (await disagreement(changed(kernel, find, replace))) ?? 'nothing',
      / instead of /,
      kernel,
    );
});

test("a GPU draws the noise of a CPU, over many of its logarithms' and sines' arguments", async (t) => {
  if (!requireBuild(t)) return;
  const gpu = (await gpuBackend()).accelerator!.openGpu!(assert.fail);
  const [length, count] = [1001, isLong ? 20_000 : 100];
  const [flat, found] = [gpu.allocate(length * count), gpu.staging('noise')(length * count)];
  gpu.drawRows(flat, 'normal', length, coordinatesOf(5, 6, 7, 8));
  gpu.download(found, flat);
  gpu.wait();
  const expected = inputRows({ shape: [length], distribution: 'normal' }, 5, 6, 7, 8, count);
  assert.equal(
    expected.findIndex((number, index) => !Object.is(number, found[index])),
    -1,
  );
});

test('a GPU that was noticed trains in a star, with a warning, to the same weights', async (t) => {
  if (!requireBuild(t)) return;
  const faulty = await train(t, ['--workers', '1'], () =>
    emulatedGpu(changed('update', 'sqrt.rn.f32', 'mov.f32')),
  );
  assert.match(
    faulty.output(),
    /warn.*Worker local-0: Its GPU does not compute as the coordinator does: an update by \w+ gives/i,
  );
  assert.deepEqual(
    (await eventsNamed(faulty, 'topology')).map(({ way }) => way),
    ['star'],
  );
  assert.deepEqual(await resultOf(faulty), await resultOf(await train(t, ['--workers', '1'])));
});
