import {
  chooseGpu,
  claimGpus,
  type GpuListing,
  listGpus,
  type Logger,
  noteGpuInUse,
} from '@lockstep/shared';

/**
 * Lists the GPUs for a worker that computes in its own process, and has other runs pass over the one
 * that it takes. Without `--gpu`, the list has only that one, which is free if any is.
 */
export async function findOwnGpu(
  wanted: string | undefined,
  environment: NodeJS.ProcessEnv,
  log: Logger,
): Promise<GpuListing> {
  const listing = await listGpus(environment, { log });
  if (wanted !== undefined) {
    await noteGpuInUse(chooseGpu(listing.gpus, wanted, listing.problem), environment);
    return listing;
  }
  const { gpus } = await claimGpus(listing.gpus, { count: 1 }, environment, log);
  return { ...listing, gpus: [...gpus] };
}
