/** Loads the chosen backend. The packages of a backend are loaded only when it is tried. */
import {
  autoBackends,
  type BackendChoice,
  type BackendLists,
  type BackendName,
  type BackendOn,
  chooseGpu,
  DriverError,
  type Gpu,
  type GpuListing,
  listGpus,
  LockstepError,
  msg,
  needsGpu,
  option,
  runsOn,
  system,
  traitsOf,
} from '@lockstep/shared';
import type { Backend } from '../backend/backend.ts';
import { isInStore, isNativeInstalled, nativeCommand } from '../native/store/installation.ts';

/** A backend that the choice `auto` tried in vain. */
export interface Skipped {
  readonly backend: BackendName;
  readonly isOnGpu?: true;
  readonly reason: string;
  /**
   * The level at which `reason` is logged: `warn` if it has failed on a GPU, or the machine may have
   * one, and for `jit`, which needs no installation.
   */
  readonly level: 'debug' | 'warn';
}

export interface LoadedBackend {
  readonly backend: Backend;
  /** The NVIDIA GPU on which it computes, if any. */
  readonly gpu: Gpu | undefined;
  readonly skipped: readonly Skipped[];
}

export interface Loaders {
  readonly findGpus: () => Promise<GpuListing>;
  readonly findCuda: () => CudaSource | undefined;
  readonly onCpu: Readonly<Record<BackendOn<'cpu'>, () => Promise<Backend>>>;
  readonly onGpu: Readonly<Record<BackendOn<'nvidia-gpu'>, (gpu: Gpu) => Promise<Backend>>>;
  /** For GPUs of any vendor. Each takes the adapter's number; undefined means the first GPU. */
  readonly onAdapter: Readonly<
    Record<BackendOn<'any-gpu'>, (adapter: number | undefined) => Promise<Backend>>
  >;
}

/**
 * Where the backend `cuda` comes from: `lockstep-native --cuda`, or only the install script of
 * tfjs-node-gpu. That runs unasked, and its addon fails on a machine without CUDA 11.
 */
type CudaSource = 'store' | 'addon';

export function findCuda(): CudaSource | undefined {
  if (isInStore('cuda')) return 'store';
  return isNativeInstalled('cuda') ? 'addon' : undefined;
}

export const ownLoaders: Loaders = {
  findGpus: () => listGpus(process.env),
  findCuda,
  onCpu: {
    jit: async () => (await import('../jit/backend.ts')).loadJit(),
    tensorflow: async () => (await import('../native/tensorflow.ts')).loadTensorflow(),
    wasm: async () => (await import('../wasm/wasm.ts')).loadWasm(),
  },
  onGpu: {
    cuda: async (gpu) => (await import('../cuda/cuda.ts')).loadCuda(gpu),
    jit: async (gpu) => (await import('../cuda/jit-on-gpu.ts')).loadJitOnGpu(gpu),
  },
  onAdapter: {
    webgpu: async (adapter) => (await import('../webgpu/webgpu.ts')).loadWebgpu(adapter),
  },
};

/**
 * Loads a backend; `auto` takes the first of `tried` that works. With `gpu` (`--gpu`) it uses that GPU, or
 * throws `gpu-unavailable`.
 */
export async function loadBackend(
  choice: BackendChoice,
  gpu: string | undefined,
  loaders: Loaders = ownLoaders,
  tried: BackendLists = autoBackends,
): Promise<LoadedBackend> {
  if (choice === 'auto') return firstThatWorks(tried, gpu, loaders);
  if (runsOn(choice, 'nvidia-gpu') && (gpu !== undefined || needsGpu(choice))) {
    const card = takeGpu(await loaders.findGpus(), gpu);
    return { backend: await loadOnGpu(choice, card, loaders), gpu: card, skipped: [] };
  }
  const elsewhere = { gpu: undefined, skipped: [] };
  if (runsOn(choice, 'any-gpu')) {
    const adapter = gpu === undefined ? undefined : Number(gpu);
    return { backend: await loaders.onAdapter[choice](adapter), ...elsewhere };
  }
  if (gpu !== undefined || !runsOn(choice, 'cpu'))
    throw new Error(`a GPU was selected, but the backend ${choice} runs on the CPU`);
  return { backend: await loaders.onCpu[choice](), ...elsewhere };
}

const takeGpu = ({ gpus, problem }: GpuListing, wanted: string | undefined): Gpu =>
  chooseGpu(gpus, wanted ?? String(gpus[0]?.index ?? 0), problem);

function loadOnGpu(name: BackendOn<'nvidia-gpu'>, gpu: Gpu, loaders: Loaders): Promise<Backend> {
  return loaders.onGpu[name](gpu).catch((error: unknown) => {
    // A busy card or an old driver would stop `cuda` too, and has its own remedy.
    const isOfCard = error instanceof LockstepError && error.code === 'gpu-unavailable';
    throw needsGpu(name) || isOfCard ? error : adviseCuda(error, loaders.findCuda());
  });
}

/** Adds to an error of `jit` on a GPU that the backend `cuda` may serve instead, unless it says so. */
export function adviseCuda(error: unknown, source: CudaSource | undefined): unknown {
  const isOfBackend =
    error instanceof LockstepError &&
    ['backend-unavailable', 'gpu-unavailable'].includes(error.code);
  if (!isOfBackend || !system.hasCudaBackend || error.message.includes('backend cuda'))
    return error;
  const advice =
    source === 'store'
      ? msg`A new run with ${option({ backend: 'cuda' })} may be able to use the GPU.`
      : `The backend cuda may be able to use the GPU: '${nativeCommand('cuda')}' installs it, and new runs with --backend auto then take it.`;
  return new LockstepError(error.code, msg`${error.structured} ${advice}`, { cause: error });
}

/** Throws any error that is a bug in Lockstep, or a wrong setting. */
function asFailure(error: unknown): LockstepError {
  if (error instanceof LockstepError && error.code !== 'usage') return error;
  throw error;
}

async function firstThatWorks(
  { gpuBackends, backends }: BackendLists,
  wanted: string | undefined,
  loaders: Loaders,
): Promise<LoadedBackend> {
  const skipped: Skipped[] = [];
  let failure: unknown;
  let gpu: Gpu | undefined;
  try {
    if (gpuBackends.length > 0) gpu = takeGpu(await loaders.findGpus(), wanted);
  } catch (error) {
    if (wanted !== undefined) throw error;
    const level = error instanceof DriverError && error.fault !== 'missing' ? 'warn' : 'debug';
    skipped.push({ backend: gpuBackends[0]!, reason: asFailure(error).message, level });
  }
  for (const name of gpu === undefined ? [] : gpuBackends) {
    const source = needsGpu(name) ? loaders.findCuda() : 'not needed';
    // The last is tried all the same, for its advice on what to install.
    if (source === undefined && name !== gpuBackends.at(-1)) continue;
    try {
      return { backend: await loadOnGpu(name, gpu!, loaders), gpu, skipped };
    } catch (error) {
      // Who has installed TensorFlow and names a GPU is not given another backend.
      if (wanted !== undefined && source === 'store') throw error;
      skipped.push({
        backend: name,
        isOnGpu: true,
        reason: asFailure(error).message,
        level: 'warn',
      });
      failure = error;
    }
  }
  for (const name of wanted === undefined ? backends : []) {
    try {
      return { backend: await loaders.onCpu[name](), gpu: undefined, skipped };
    } catch (error) {
      const level = traitsOf(name).generatesCode === true ? 'warn' : 'debug';
      skipped.push({ backend: name, reason: asFailure(error).message, level });
      failure = error;
    }
  }
  throw failure;
}
