/** Loads the chosen backend. The packages of a backend are loaded only when it is tried. */
import {
  autoBackends,
  autoGpuBackend,
  type BackendChoice,
  type BackendName,
  type BackendOn,
  chooseGpu,
  DriverError,
  type Gpu,
  type GpuListing,
  listGpus,
  LockstepError,
  runsOn,
  traitsOf,
} from '@lockstep/shared';
import type { Backend } from '../backend/backend.ts';

/** A backend that the choice `auto` tried in vain. */
export interface Skipped {
  readonly backend: BackendName;
  readonly reason: string;
  /**
   * The level at which `reason` is logged: `warn` if the machine has a GPU, or may have one, that
   * stays idle, and for `jit`, which needs no installation.
   */
  readonly level: 'debug' | 'warn';
}

export interface LoadedBackend {
  readonly backend: Backend;
  readonly skipped: readonly Skipped[];
}

export type Loaders = { readonly findGpus: () => Promise<GpuListing> } & {
  readonly [Name in BackendOn<'cpu'>]: () => Promise<Backend>;
} & {
  readonly [Name in BackendOn<'nvidia-gpu'>]: (gpu: Gpu) => Promise<Backend>;
} & {
  /**
   * Loads a backend for GPUs of any vendor. Takes the adapter's number; undefined means the first
   * GPU.
   */
  readonly [Name in BackendOn<'any-gpu'>]: (adapter: number | undefined) => Promise<Backend>;
};

export const ownLoaders: Loaders = {
  findGpus: () => listGpus(process.env),
  cuda: async (gpu) => (await import('../cuda/cuda.ts')).loadCuda(gpu),
  jit: async () => (await import('../jit/backend.ts')).loadJit(),
  tensorflow: async () => (await import('../native/tensorflow.ts')).loadTensorflow(),
  wasm: async () => (await import('../wasm/wasm.ts')).loadWasm(),
  webgpu: async (adapter) => (await import('../webgpu/webgpu.ts')).loadWebgpu(adapter),
};

/**
 * Loads a backend; `auto` takes the first of `tried` that works. With `gpu` (`--gpu`) it uses that GPU, or
 * throws `gpu-unavailable`.
 */
export async function loadBackend(
  choice: BackendChoice,
  gpu: string | undefined,
  loaders: Loaders = ownLoaders,
  tried: readonly BackendName[] = autoBackends,
): Promise<LoadedBackend> {
  if (choice === 'auto' && gpu === undefined) return firstThatWorks(tried, loaders);
  return {
    backend: await loadOne(choice === 'auto' ? autoGpuBackend : choice, gpu, loaders),
    skipped: [],
  };
}

async function loadOne(
  name: BackendName,
  gpu: string | undefined,
  loaders: Loaders,
): Promise<Backend> {
  if (runsOn(name, 'nvidia-gpu')) {
    const { gpus, problem } = await loaders.findGpus();
    return loaders[name](chooseGpu(gpus, gpu ?? String(gpus[0]?.index ?? 0), problem));
  }
  if (runsOn(name, 'any-gpu')) return loaders[name](gpu === undefined ? undefined : Number(gpu));
  if (gpu !== undefined)
    throw new Error(`a GPU was selected, but the backend ${name} runs on the CPU`);
  return loaders[name]();
}

async function firstThatWorks(
  tried: readonly BackendName[],
  loaders: Loaders,
): Promise<LoadedBackend> {
  const skipped: Skipped[] = [];
  let failure: unknown;
  let listing: GpuListing = { gpus: [] };
  const findGpus = async (): Promise<GpuListing> => (listing = await loaders.findGpus());
  for (const name of tried) {
    try {
      return { backend: await loadOne(name, undefined, { ...loaders, findGpus }), skipped };
    } catch (error) {
      // Any other error is a bug in Lockstep, or a wrong setting.
      if (!(error instanceof LockstepError) || error.code === 'usage') throw error;
      const isIdle =
        error instanceof DriverError
          ? error.fault !== 'missing'
          : runsOn(name, 'nvidia-gpu') && listing.gpus.length > 0;
      const level = isIdle || traitsOf(name).generatesCode === true ? 'warn' : 'debug';
      skipped.push({ backend: name, reason: error.message, level });
      failure = error;
    }
  }
  throw failure;
}
