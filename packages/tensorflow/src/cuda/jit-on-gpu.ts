/** Backend `jit` on an NVIDIA GPU. It needs only the driver, and loads no TensorFlow. */
import {
  type Card,
  compileForGpu,
  type Graph,
  isAmpere,
  oldestCapability,
  TensorTooLarge,
} from '@lockstep/compiler';
import {
  cacheFolder,
  cudaCacheEnvironment,
  elementCount,
  type Gpu,
  gpuEnvironment,
  LockstepError,
  msg,
  sizeText,
  type Tf,
} from '@lockstep/shared';
import type { Backend } from '../backend/backend.ts';
import type { GpuMemory } from '../backend/gpu.ts';
import { jitBackend } from '../jit/backend.ts';
import { type Heap, openHeap } from '../jit/heap.ts';
import type { Engine, GpuEngine } from '../jit/program.ts';
import { smallerShards } from '../jit/runtime/memory.ts';
import { findProcessor } from '../jit/runtime/processor.ts';
import { nativeCommand } from '../native/store/installation.ts';
import { loadWasm } from '../wasm/wasm.ts';
import {
  CudaError,
  cudaVersion,
  describeCard,
  driverFault,
  isBeforeCuda12,
  loadDriver,
  openContext,
  pinsReadOnlyMemory,
} from './cuda-driver.ts';
import { loadGpuPlan } from './gpu-executable.ts';
import { gpuRefusal } from './gpu-failure.ts';
import { openJitRuntime } from './jit-runtime.ts';
import { type RunGraph, testCard } from './self-test.ts';

/**
 * Throws `gpu-unavailable` if the GPU cannot be opened, or computes wrongly. `profile` is told the time of
 * each kernel.
 */
export async function loadJitOnGpu(gpu: Gpu, profile?: Engine['onLaunch']): Promise<Backend> {
  const processor = findProcessor();
  // The driver reads them when it starts.
  Object.assign(process.env, cudaCacheEnvironment, gpuEnvironment(gpu));
  process.env['CUDA_CACHE_PATH'] ??= cacheFolder('gpu-code');
  await loadDriver();
  const { tf } = await loadWasm();
  const name = `GPU ${gpu.index} (${gpu.name})`;
  function refuse(problem: string): never {
    throw new LockstepError('gpu-unavailable', `Backend jit cannot use ${name}: ${problem}`);
  }
  const refuseWrongCard = (difference: string): never =>
    refuse(
      `its results differ from the CPU's: ${difference}. Check the GPU with 'nvidia-smi -q'. If it is sound, please report this as a bug, and train with the backend cuda, which '${nativeCommand('cuda')}' installs.`,
    );

  const problem = isBeforeCuda12() ? 'the driver does not support CUDA 12' : undefined;
  let opened: ReturnType<typeof openCard>;
  try {
    const memory = openContext();
    const card = describeCard();
    if (card.capability < oldestCapability)
      refuse(
        `its compute capability is ${card.capability.toFixed(1)}, and Lockstep needs ${oldestCapability.toFixed(1)} or newer. Train on the CPU, or on another GPU.`,
      );
    if (problem !== undefined) throw await gpuRefusal(gpu, problem, 'jit');
    opened = openCard(tf, openHeap(tf, processor.calls), gpu, card, memory);
  } catch (error) {
    const isOfDriver =
      error instanceof CudaError ||
      (!(error instanceof LockstepError) && driverFault() !== undefined);
    throw isOfDriver ? await gpuRefusal(gpu, error, 'jit') : error;
  }
  const {
    card,
    engine,
    tensorOver,
    members,
    verdict: { difference, underflow },
  } = opened;
  if (difference !== undefined) refuseWrongCard(difference);

  function backendIn(usesTf32: boolean): Backend {
    const own = [usesTf32 && `tf32 ${gpu.name}`, underflow && `underflow ${underflow}`].filter(
      Boolean,
    );
    return jitBackend(tf, processor, profile, {
      usesTf32,
      tensorOver,
      engine: { ...engine, refuse: own.length === 0 ? refuseWrongCard : undefined },
      members: {
        ...members,
        device: `${gpu.name} (GPU ${gpu.index})`,
        ...(gpu.systemIndex !== undefined && { card: `${gpu.name} (GPU ${gpu.systemIndex})` }),
        mode: ['jit', ...own].join(' '),
        ...(underflow && {
          remark: `${name} rounds numbers near 1e-38 otherwise than a CPU, so it trains only with cards that do the same, and its weights may differ from a CPU's.`,
        }),
        usesTf32,
        configure: ({ precision }) =>
          precision === 'tf32' && isAmpere(card) ? (inTf32 ??= backendIn(true)) : inFloat32,
      },
      onEagerPhase(obstacle) {
        throw new LockstepError(
          'backend-unavailable',
          `The backend jit computes only compiled steps on a GPU, and this model's cannot be compiled: ${obstacle.replace(/\.?$/, '.')} Train it on CPUs, or with the backend cuda, which '${nativeCommand('cuda')}' installs.`,
        );
      },
    });
  }
  let inTf32: Backend | undefined;
  const inFloat32 = backendIn(false);
  return inFloat32;
}

/** Throws the driver's errors. */
function openCard(tf: Tf, heap: Heap, gpu: Gpu, card: Card, memory: GpuMemory) {
  const { runtime, tensors, accelerator, copied } = openJitRuntime(
    tf,
    heap,
    memory,
    `${gpu.name} ${cudaVersion()}`,
  );
  const engine: GpuEngine = {
    allocate: (length) => tf.keep(tensors.allocate([length])),
    freeBytes: () => openContext().freeMebibytes * 2 ** 20,
    load(graph, options) {
      try {
        const plan = compileForGpu(graph, {
          card,
          lateInputs: options.early?.lateInputs,
          dump: options.dump,
        });
        return {
          ...loadGpuPlan(runtime, plan, options),
          hasEarlyStage: plan.earlyLaunches > 0,
          order: [...plan.outputSizes.keys()],
        };
      } catch (error) {
        if (!(error instanceof TensorTooLarge)) throw error;
        throw new LockstepError(
          'backend-unavailable',
          msg`A shard (micro-batch) has a tensor of ${sizeText(error.bytes)}, and those of the backend jit must be below 8 GB on a GPU. ${smallerShards()}.`,
        );
      }
    },
  };
  const run: RunGraph = (graph: Graph, inputs) => {
    const { begin, close } = engine.load(graph, {});
    const outputs = graph.outputs.map(({ shape }) => new Int32Array(elementCount(shape)));
    const started = begin({
      inputs: inputs.map(heap.bindArray),
      outputs: outputs.map(heap.bindArray),
    });
    started.compute();
    started.close();
    close();
    return outputs;
  };
  const members = { accelerator, copied, memory, pinsOnlyWritable: !pinsReadOnlyMemory() };
  return { card, engine, tensorOver: tensors.tensorOver, members, verdict: testCard(run) };
}
