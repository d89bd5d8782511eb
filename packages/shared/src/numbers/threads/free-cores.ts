import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';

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
  return Math.min(availableParallelism(), coresOfGroup());
}

/** Cores that the process's control group may use. Node ignores this limit before version 22. */
function coresOfGroup(): number {
  try {
    return coresIn(readFileSync('/sys/fs/cgroup/cpu.max', 'latin1'));
  } catch {
    return Infinity;
  }
}

/**
 * Cores in the text of a control group's `cpu.max`: microseconds of processor time, and the period
 * that they are for.
 */
export function coresIn(text: string): number {
  const [quota, period] = text.trim().split(' ').map(Number);
  return quota! > 0 && period! > 0 ? Math.ceil(quota! / period!) : Infinity;
}
