/** Which phases a worker can compute in buckets. */
import type { Overlap } from '../../mesh/sums.ts';
import type { ComputeContext } from '../compute-context.ts';
import type { GradientJob } from '../gradient-job.ts';
import type { NotCut } from './last-shard.ts';

export function createBucketPolicy({ backend, recipe, device, warn }: ComputeContext) {
  const uncut = new Set<number>();
  return {
    allows: ({ phase, poisson }: GradientJob): boolean =>
      backend.hasBuckets === true && poisson === undefined && !uncut.has(phase),
    overlapOf: ({ shards }: GradientJob): Overlap => ({
      share: 1 / shards.length,
      hidesCopies: device !== undefined,
    }),
    /** Returns the function that hears why a job's last shard is computed whole. */
    refusal:
      ({ phase }: GradientJob) =>
      ({ reason }: NotCut): void => {
        if (reason === undefined) return;
        uncut.add(phase);
        warn?.(
          `Phase '${recipe.phases[phase]!.name}' cannot be computed in buckets (${reason}). Its gradient is sent after the backward pass instead, to the same weights; please report it.`,
        );
      },
  };
}
