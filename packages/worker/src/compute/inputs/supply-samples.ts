/** Puts the samples into jobs that only say where their batch begins. */
import type { Compute } from '../compute-interface.ts';
import type { GradientJob } from '../gradient-job.ts';

/** Wraps `compute`, and its replicas, so that each job of a gradient passes through `supply`. */
export function supplyingSamples(
  compute: Compute,
  supply: (job: GradientJob) => GradientJob,
): Compute {
  return {
    ...compute,
    gradient: (job, memory) => compute.gradient(supply(job), memory),
    async createReplica(networks, options) {
      const replica = await compute.createReplica?.(networks, options);
      return replica && { ...replica, gradient: (job) => replica.gradient(supply(job)) };
    },
  };
}
