/** The default batch of a fine-tuning on GPUs. */

/** With fewer tokens at a time, a GPU waits for the host's launches. */
const shardTokens = 2048;
/** With eight shards for each of four GPUs, the update of the adapter is a small part of a step. */
const mostShards = 32;
const fewestShards = 4;
/** Batches in an epoch: three epochs then have about a hundred steps. */
const fewestBatches = 32;

/**
 * As large a batch as the data allows, of `rows` rows of `length` tokens. Undefined if they are too
 * few for more than a CPU takes.
 */
export function gpuBatch(
  rows: number,
  length: number,
): { readonly batchSize: number; readonly shards: number } | undefined {
  const shardRows = powerOfTwoUpTo(Math.max(1, shardTokens / length));
  const batchSize = Math.min(mostShards * shardRows, powerOfTwoUpTo(rows / fewestBatches));
  return batchSize > fewestShards
    ? { batchSize, shards: Math.max(fewestShards, batchSize / shardRows) }
    : undefined;
}

const powerOfTwoUpTo = (limit: number): number => 2 ** (31 - Math.clz32(limit));
