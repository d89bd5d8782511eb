import { availableParallelism } from 'node:os';
import { countAllowedCores, cpuQuotaCores } from '../../machine/control-groups.ts';

/** Most threads for long arrays. More would wait for memory. */
const maximumThreads = 16;

/**
 * Default number of threads for long arrays. `computing`: processes of this host that compute
 * meanwhile. `cores`: those that this process may use.
 */
export function threadsBeside(computing: number, cores = usableCores()): number {
  return Math.min(maximumThreads, Math.max(1, cores - computing));
}

/**
 * Cores that this process may use: fewer than the machine's under Slurm, Docker, Kubernetes or
 * taskset.
 */
export function usableCores(): number {
  const quota = cpuQuotaCores();
  if (quota === Infinity) return availableParallelism();
  // Node 22 rounds a quota down, and 22.12 multiplies it by the group's weight. A sandbox may show
  // no affinity mask.
  return Math.min(quota, countAllowedCores() || availableParallelism());
}
