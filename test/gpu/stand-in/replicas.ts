/**
 * Replicas on `cuda`, with workers in this process: Lockstep's kernels, streams, copies and
 * registered shared memory. replicas.test.ts runs this file on the stand-in that computes.
 */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import {
  coordinatesOf,
  dataInputsOf,
  inputRows,
  sampleBlocks,
  sampleBytes,
} from '@lockstep/shared';
import { openAccelerator } from '../../../packages/tensorflow/src/cuda/accelerator.ts';
import type { NativeAccelerator } from '../../../packages/tensorflow/src/native/graph/backend.ts';
import type { GpuDependencies } from '../../../packages/tensorflow/src/cuda/accelerator.ts';
import { tfjsNodeBackend } from '../../../packages/tensorflow/src/native/graph/backend.ts';
import {
  type Driver,
  nvidiaDriver,
  pinnedStaging,
} from '../../../packages/tensorflow/src/cuda/cuda-driver.ts';
import { backendFor } from '../../../packages/tensorflow/src/backend/execution.ts';
import { loadBackend } from '../../../packages/tensorflow/src/load/load-backend.ts';
import { createCompute } from '../../../packages/worker/src/compute/compute.ts';
import { fixedSamples } from '../../../packages/worker/src/compute/inputs/fixed-rows.ts';
import { findDisagreement } from '../../../packages/worker/src/compute/replica/check-gpu.ts';
import { trainHere } from '../../support/here.ts';
import { assertLent, everyUpdateRun, resultOf } from '../../support/replicas.ts';
import { eventsNamed, topologyReasons } from '../../support/scenarios.ts';
import { isLong } from '../../support/form.ts';
import * as buckets from '../../native/buckets.ts';
import { replicaOf } from '../replica.ts';
import { countsOf } from './stand-in.ts';

const { tf } = (await loadBackend('cuda', undefined)).backend;

/** A worker's accelerator lasts as long as its process, and keeps registered memory mapped. */
const accelerators: NativeAccelerator[] = [];

interface Faults extends Partial<GpuDependencies> {
  readonly wrap?: (accelerator: NativeAccelerator) => NativeAccelerator;
}

/** A backend with streams of its own, as each worker has. */
async function gpuBackend({ wrap = (accelerator) => accelerator, ...faults }: Faults = {}) {
  const dependencies = { driver: nvidiaDriver, staging: pinnedStaging, ...faults };
  const accelerator = wrap(openAccelerator(tf, pinnedStaging(), dependencies)!);
  accelerators.push(accelerator);
  return tfjsNodeBackend('cuda', 'the stand-in', tf, { accelerator });
}

async function train(t: TestContext, args: readonly string[], faults?: Faults) {
  return trainHere(t, {
    args: [...(await everyUpdateRun(t, isLong ? 7 : 4)), ...args],
    backendOf: () => gpuBackend(faults),
  });
}

/** The driver, with one of its functions replaced by what `change` makes of it. */
function driverWith(
  name: string,
  change: (real: ReturnType<Driver>) => ReturnType<Driver>,
): Driver {
  return (prototype) =>
    prototype.startsWith(`${name}(`) ? change(nvidiaDriver(prototype)) : nvidiaDriver(prototype);
}

/** CUDA_ERROR_INVALID_VALUE. */
const invalidValue = 1;
const stars = new Map<string, ReturnType<typeof resultOf>>();

/** The result of one worker in a star, which every other run must have. */
function starResult(t: TestContext, wire = 'float32'): ReturnType<typeof resultOf> {
  const args = ['--wire', wire, '--workers', '1', '--topology', 'star'];
  if (!stars.has(wire)) stars.set(wire, train(t, args).then(resultOf));
  return stars.get(wire)!;
}

/** rounds.ts has a single replica. The check of a GPU, below, tries the kernels of every format. */
const workersByWire: Record<string, number[]> = isLong
  ? { float32: [1, 2, 3], 'bf16-both': [2], 'fp8-int8': [3] }
  : { float32: [3] };

/** Where a GPU's memory can run out once it holds a replica. */
type Place = 'the first round' | 'a later round' | 'an exchange' | 'an evaluation';

/** Makes one allocation of one worker fail at that place, with TensorFlow's words. */
function runOutOfMemory(place: Place) {
  let loanCount = 0;
  let updateCount = 0;
  let hasFailed = false;
  const failing =
    <Arguments extends unknown[], Result>(
      work: (...args: Arguments) => Result,
      here: () => Place | false,
    ) =>
    (...args: Arguments): Result => {
      if (hasFailed || loanCount === 0 || here() !== place) return work(...args);
      hasFailed = true;
      throw new Error('OOM when allocating tensor with shape[9] on /device:GPU:0');
    };
  const wrap: Faults['wrap'] = (accelerator) => {
    let isInRound = false;
    return {
      ...accelerator,
      openPhase(...args) {
        const session = accelerator.openPhase(...args);
        const here = () => {
          isInRound = true;
          return updateCount === 0 ? 'the first round' : updateCount > 3 && 'a later round';
        };
        return { ...session, run: failing(session.run, here) };
      },
      compile(eager) {
        const compiled = accelerator.compile!(eager);
        return {
          ...compiled,
          run: failing(compiled.run, () => updateCount > 0 && 'an evaluation'),
        };
      },
      openGpu(warn) {
        const gpu = accelerator.openGpu!(warn);
        return {
          ...gpu,
          allocate: failing(gpu.allocate, () => isInRound && 'an exchange'),
          // A replica calls this at the start of each loan.
          unpinUnused() {
            [loanCount, isInRound] = [loanCount + 1, false];
            gpu.unpinUnused();
          },
          update(...update) {
            if (loanCount > 0) updateCount += 1;
            gpu.update(...update);
          },
        };
      },
    };
  };
  return { wrap, hasFailed: () => hasFailed };
}

const shortages = [
  ['the first round', 1],
  ['an exchange', 2],
  ['a later round', 2],
  ['an evaluation', 1],
] as const;

const staged = [
  ['dcgan', { wire: 'bf16' }],
  ['gpt', {}],
  ['gan', { precision: 'bf16' }],
] as const;

/** The driver, with the first `find` of each kernel of this name replaced. */
const miscompiling = (kernel: string, find: string, replace: string): Driver =>
  driverWith('cuModuleLoadData', (real) => (module, given) => {
    const ptx = given as string;
    const entry = ptx.indexOf(`.entry ${kernel}(`);
    if (entry < 0) return real(module, ptx);
    return real(module, ptx.slice(0, entry) + ptx.slice(entry).replace(find, replace));
  });

const everyOptimizer = [
  { kind: 'adam', learningRate: 1e-3, clipValue: 1, average: { decay: 0.9 } },
  { kind: 'rmsprop', learningRate: 1e-3, momentum: 0.9 },
  { kind: 'sgd', learningRate: 0.1 },
  { kind: 'sgd', learningRate: 0.1, momentum: 0.9 },
  { kind: 'sgd', learningRate: 0.1, momentum: 0.9, nesterov: true },
  { kind: 'adamax', learningRate: 1e-3 },
  { kind: 'adadelta', learningRate: 1 },
] as const;

describe('GPU replicas', () => {
  for (const [wire, workerCounts] of Object.entries(workersByWire))
    test(`--wire ${wire}: ${workerCounts.join(', ')} replicas match the parameter server's weights, losses and evaluations`, async (t) => {
      for (const workers of workerCounts) {
        const results: number[] = [];
        const driver = driverWith('cuMemHostRegister_v2', (register) => (...args) => {
          results.push(register(...args));
          return results.at(-1)!;
        });
        const run = await train(t, ['--wire', wire, '--workers', String(workers)], { driver });
        assert.deepEqual(await resultOf(run), await starResult(t, wire));
        await assertLent(run);
        assert.match(await topologyReasons(run), /weights and optimizer stay on the GPU/);
        // Only the memory of exchanges is registered, and the driver refuses none of it.
        if (workers === 1) assert.deepEqual(results, []);
        else assert.ok(results.includes(0) && !results.includes(invalidValue), results.join());
      }
    });

  test('match the parameter server when gradient slices are sent as messages', async (t) => {
    const run = await train(t, ['--workers', '2', '--carrier', 'inline']);
    assert.deepEqual(await resultOf(run), await starResult(t));
  });

  for (const wait of ['cuStreamWaitEvent', 'cuStreamSynchronize'])
    test(`the GPU self-check detects wrong results without ${wait}`, async () => {
      const { accelerator } = await gpuBackend({ driver: driverWith(wait, () => () => 0) });
      assert.match(
        findDisagreement(accelerator!.openGpu!(assert.fail)) ?? 'nothing',
        / instead of /,
      );
      // Kernels that nobody has waited for would write into the tensors of later tests.
      assert.equal(nvidiaDriver('cuCtxSynchronize()')(), 0);
    });

  for (const [place, workers] of isLong ? shortages : shortages.slice(0, 2))
    test(`a replica out of memory in ${place} moves to the host with identical results`, async (t) => {
      const { wrap, hasFailed } = runOutOfMemory(place);
      const run = await train(t, ['--workers', String(workers)], { wrap });
      assert.deepEqual(await resultOf(run), await starResult(t));
      await assertLent(run);
      assert.ok(hasFailed());
    });

  test('a tensor overwritten by a kernel is downloaded again', async () => {
    const gpu = (await gpuBackend()).accelerator!.openGpu!(assert.fail);
    const flat = gpu.allocate(2);
    for (const values of [Float32Array.of(1, 2), Float32Array.of(3, 4)]) {
      gpu.upload(flat, values);
      gpu.wait();
      assert.deepEqual(flat.tensor.dataSync(), values);
    }
  });

  test('leak neither pinned memory nor tensors between runs', async () => {
    const recipe = builtInRecipe('gan');
    const run = { seed: 5, batchSize: 2, shardCount: 1 };
    const backend = backendFor({ ...run, execution: 'graph' }, await gpuBackend());
    const samples = new Uint8Array(2 * 784);
    const held = new Set<string>();
    for (let life = 0; life < 3; life += 1) {
      const compute = await createCompute({ backend, recipe, run });
      const replica = await replicaOf(compute, recipe);
      (await replica.gradient({ phase: 0, round: 0, shards: [0], samples })).close(false);
      await replica.read({ array: 0, start: 0, end: 1000 });
      replica.dispose();
      compute.dispose();
      const { pinnedBytes } = countsOf(process.env['STAND_IN_DIRECTORY']!, process.pid);
      held.add(`${pinnedBytes} bytes, ${tf.memory().numTensors} tensors`);
    }
    assert.equal(held.size, 1, [...held].join('; '));
  });

  for (const [name, way] of isLong ? staged : staged.slice(0, 1))
    test(`${name}: staged gradients match the parameter server's sums in every round`, async () => {
      const recipe = builtInRecipe(name);
      const run = {
        seed: 5,
        batchSize: 3,
        shardCount: 3,
        execution: 'graph' as const,
        ...way,
      };
      const backend = backendFor(run, await gpuBackend());
      const compute = await createCompute({ backend, recipe, run, warn: assert.fail });
      const replica = await replicaOf(compute, recipe);
      const blocks = sampleBlocks(dataInputsOf(recipe, recipe.phases[0]!), run.batchSize);
      const tensorCounts = new Set<number>();
      for (const round of isLong ? [0, 2, 4] : [0, 2]) {
        const samples = new Uint8Array(sampleBytes(blocks));
        samples.set(
          fixedSamples(blocks[0]!.input, run.batchSize + round).subarray(-samples.length),
        );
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

  // The stand-in takes minutes for the larger recipes.
  for (const [name, recipe, way] of isLong ? buckets.cases : buckets.cases.slice(0, 2))
    test(`gradient buckets are bit-identical to the whole gradient, with ${name}`, async () => {
      const run = {
        ...buckets.run,
        execution: 'graph' as const,
        ...way,
      };
      const backend = backendFor(run, await gpuBackend());
      const compute = await createCompute({ backend, recipe, run, warn: assert.fail });
      const replica = await replicaOf(compute, recipe);
      const counts = await buckets.assertEqualInBuckets(replica, recipe, compute.tensorCount);
      assert.ok(counts.includes(8));
      replica.dispose();
      compute.dispose();
    });

  test("every optimizer has the coordinator's bits, also with denormals", async () => {
    const gpu = (await gpuBackend()).accelerator!.openGpu!(assert.fail);
    assert.equal(findDisagreement(gpu, everyOptimizer), undefined);
  });

  test('the self-check detects any miscomputing kernel before training', async () => {
    const disagreement = async (driver: Driver) =>
      findDisagreement((await gpuBackend({ driver })).accelerator!.openGpu!(assert.fail));
    assert.equal(await disagreement(nvidiaDriver), undefined);
    for (const [kernel, find, replace] of [
      ['sweep', 'add.rn.f32', 'sub.rn.f32'],
      ['sweep', 'sub.rn.f32', 'sub.rn.ftz.f32'],
      ['sweep', 'mul.rn.f32', 'mul.rn.ftz.f32'],
      ['sweep', 'div.rn.f32', 'mul.rn.f32'],
      ['sweep', 'sqrt.rn.f32', 'mov.f32'],
      ['sweep', 'setp.lt.f32', 'setp.gt.f32'],
      ['multiply', 'mul.rn.f64', 'add.rn.f64'],
      ['roundToBfloat16', '32767', '32768'],
      ['roundToBytes', 'max.u32', 'min.u32'],
      ['squares', 'mul.rn.f64', 'mul.rn.f32'],
      ['scatter', 'ld.global.f32', 'ld.global.u16'],
      ['noise', 'mul.hi.u32', 'mul.lo.s32'],
      ['noise', 'sqrt.rn.f64', 'mov.f64'],
    ] as const)
      assert.match(
        (await disagreement(miscompiling(kernel, find, replace))) ?? 'nothing',
        / instead of /,
        `${find} of ${kernel}`,
      );
  });

  test('a failed self-check waits for running kernels before freeing their memory', async () => {
    const { accelerator } = await gpuBackend({
      driver: miscompiling('squares', 'mul.rn.f64', 'mul.rn.f32'),
    });
    const gpu = accelerator!.openGpu!(assert.fail);
    const calls: string[] = [];
    const disagreement = findDisagreement({
      ...gpu,
      update(...update) {
        calls.push('update');
        gpu.update(...update);
      },
      wait() {
        calls.push('wait');
        gpu.wait();
      },
    });
    assert.match(disagreement!, /^the norm of a gradient/);
    assert.deepEqual(calls.slice(-2), ['update', 'wait']);
  });

  test('GPU noise is bit-identical to CPU noise over many arguments', async () => {
    const gpu = (await gpuBackend()).accelerator!.openGpu!(assert.fail);
    const length = 1001;
    const count = isLong ? 20_000 : 100;
    const flat = gpu.allocate(length * count);
    const found = gpu.staging('noise')(length * count);
    gpu.drawRows(flat, 'normal', length, coordinatesOf(5, 6, 7, 8));
    gpu.download(found, flat);
    gpu.wait();
    const expected = inputRows({ shape: [length], distribution: 'normal' }, 5, 6, 7, 8, count);
    assert.equal(
      expected.findIndex((number, index) => !Object.is(number, found[index])),
      -1,
    );
  });

  test('a GPU that fails the self-check falls back to the star topology with a warning', async (t) => {
    const faulty = await train(t, ['--workers', '1'], {
      driver: miscompiling('sweep', 'sqrt.rn.f32', 'mov.f32'),
    });
    assert.match(
      faulty.output(),
      /warn.*Worker local-0: The results of this worker's GPU differ from the coordinator's: an update by \w+ gives/i,
    );
    assert.deepEqual(
      (await eventsNamed(faulty, 'topology')).map(({ way }) => way),
      ['star'],
    );
    assert.deepEqual(await resultOf(faulty), await starResult(t));
  });
});
