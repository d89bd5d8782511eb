/** The loss and the metrics of a shard, from the numbers that a device has computed. */
import type { ShardOutcome } from '@lockstep/shared';
import { statsOf } from '../inputs/tensors.ts';

/** `values`: the loss, and then the metrics of these names. */
export function readOutcome(
  shard: number,
  metricNames: readonly string[],
  [loss, ...metrics]: Iterable<number>,
): ShardOutcome {
  const stats = statsOf(
    metricNames,
    metrics.map((value) => [value]),
  );
  return { shard, loss: stats.weight === 0 ? 0 : loss!, ...stats };
}

/** False if the recipe may have ignored every sample of the shard, as it does with padding. */
export const hasCounted = ({ loss, weight }: ShardOutcome): boolean =>
  !Number.isNaN(loss) && weight !== 0;
