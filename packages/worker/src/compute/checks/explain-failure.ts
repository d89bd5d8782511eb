import { type RunSettings, shardSizes } from '@lockstep/shared';

/**
 * Words an error from a recipe's function for its author: without TensorFlow's status code, and
 * with a reminder of shards if a shape in it begins with the size of the whole batch.
 */
export function explainFailure(
  message: string,
  { batchSize, shardCount }: Pick<RunSettings, 'batchSize' | 'shardCount'>,
): string {
  const reason = message
    .replace(/^Invalid TF_Status: \d+\s+Message: /, '')
    // `jit` takes some kernels of `wasm`, which name their own backend.
    .replace(/(the )?wasm backend/i, 'this backend');
  const wholeBatch = new RegExp(`(\\[|(?<!,) )${batchSize}(,\\s?-?\\d|\\])`);
  if (shardCount === 1 || !wholeBatch.test(reason)) return reason;
  const shard = shardSizes(batchSize, shardCount)[0]!;
  return `${reason.replace(/\.$/, '')}. The function gets one shard of the batch, ${shard} of its ${batchSize} samples: if ${batchSize} is meant as the batch size, read it from a tensor, as in x.shape[0]`;
}
