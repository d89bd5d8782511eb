/** What becomes of a model that `jit` cannot compute on a worker's GPU. */
import { LockstepError, needsGpu } from '@lockstep/shared';
import { adviseCuda, findCuda } from '@lockstep/tensorflow';
import type { Compute } from '../compute/compute-interface.ts';
import { GpuFailed } from '../compute/failing-as.ts';
import type { Identity, Run } from '../core/events.ts';

interface Builder {
  readonly identify: () => Identity;
  readonly isGpuOptional: boolean;
}

/**
 * Builds a run's networks with `build`, which may change the backend. If that is `jit` on a GPU, they
 * are tried at once, and an error either is a `GpuFailed` or advises the backend `cuda`.
 */
export async function buildOnGpu(
  { generatesOnly, skipsFingerprint }: Run,
  { identify, isGpuOptional }: Builder,
  build: () => Promise<Compute>,
): Promise<Compute> {
  const isJitOnGpu = (): boolean => identify().isOnGpu === true && !needsGpu(identify().backend);
  let compute: Compute | undefined;
  try {
    compute = await build();
    if (!isJitOnGpu()) return compute;
    // This computes every function of the recipe. Its result is kept for READY.
    if ((generatesOnly ?? skipsFingerprint) !== true) await compute.fingerprint();
    return compute;
  } catch (error) {
    compute?.dispose();
    if (!isJitOnGpu() || !(error instanceof LockstepError) || error.code === 'stopped') throw error;
    const { code, structured } = adviseCuda(error, findCuda()) as LockstepError;
    throw new (isGpuOptional ? GpuFailed : LockstepError)(code, structured, { cause: error });
  }
}
