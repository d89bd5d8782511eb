/** The backend of a process that computes: a worker's own, or one of its team. A run may change it. */
import type { BackendChoice, BackendLists, GpuListing } from '@lockstep/shared';
import {
  type Backend,
  loadBackend,
  type LoadedBackend,
  ownLoaders,
  type Skipped,
} from '@lockstep/tensorflow';

export interface LoadedFacts {
  readonly backend: string;
  readonly device: string;
  /** Whether the device is an NVIDIA GPU. */
  readonly isOnGpu: true | undefined;
  readonly card?: string | undefined;
  readonly instructionSet?: string | undefined;
  readonly remark: string | undefined;
  readonly hasThreads: boolean;
  readonly pinsOnlyWritable: boolean;
  readonly skipped: readonly Skipped[];
}

export function createLoader(
  findGpus: () => Promise<GpuListing> = ownLoaders.findGpus,
  load: typeof loadBackend = loadBackend,
) {
  // Opening a GPU hides the others from the process, so a second listing would number it anew.
  let listing: Promise<GpuListing> | undefined;
  const loaders = { ...ownLoaders, findGpus: () => (listing ??= findGpus()) };
  let loaded: LoadedBackend;
  return {
    /** As `loadBackend`. After a failure, the former backend stays. */
    async load(choice: BackendChoice, wanted?: string, tried?: BackendLists): Promise<LoadedFacts> {
      loaded = await load(choice, wanted, loaders, tried);
      const { backend, gpu, skipped } = loaded;
      const { name, device, card, instructionSet, remark, pinsOnlyWritable = false } = backend;
      return {
        backend: name,
        device,
        isOnGpu: gpu && true,
        card,
        instructionSet,
        remark,
        hasThreads: backend.threads !== undefined,
        pinsOnlyWritable,
        skipped,
      };
    },
    backend: (): Backend => loaded.backend,
    /** The NVIDIA GPU of that backend, as `load` takes it. */
    gpu: () => loaded.gpu?.index.toString(),
  };
}
