/** Finds the `--shards` to advise for a run that does not fit into a GPU's memory. */
import { LockstepError, maximumShardsOption, type RunSettings } from '@lockstep/shared';

type Batch = Pick<RunSettings, 'batchSize' | 'shardCount'>;

export const isMemoryFull = (error: unknown): error is LockstepError =>
  error instanceof LockstepError && error.code === 'gpu-unavailable';

/** Returns twice as many shards, as far as the batch allows; `none` if it allows no more. */
export function doubleShards({ batchSize, shardCount }: Batch): number | 'none' {
  const most = Math.min(batchSize, maximumShardsOption);
  return shardCount < most ? Math.min(most, 2 * shardCount) : 'none';
}

/**
 * Tries more and more shards until `compute` has enough memory, in large strides, since TensorFlow
 * takes ten seconds to give up. Returns twice that number, which leaves room for what only training
 * needs, such as the data.
 */
export async function findFittingShards(
  { batchSize, shardCount }: Batch,
  compute: (shardCount: number) => Promise<unknown>,
): Promise<number | 'none'> {
  const most = Math.min(batchSize, maximumShardsOption);
  for (let factor = 2; shardCount < most; factor *= 2) {
    shardCount = Math.min(most, factor * shardCount);
    try {
      await compute(shardCount);
      return Math.min(most, 2 * shardCount);
    } catch (error) {
      if (!isMemoryFull(error)) break;
    }
  }
  return 'none';
}
