/** The finding of shards that are too small for batch normalization. Pure. */
import {
  type Manifests,
  msg,
  type RunSettings,
  shardSizes,
  findNormalizing,
} from '@lockstep/shared';
import type { Finding, Remedy } from './advise.ts';

/** The fewest samples that a shard needs: the mean and variance of fewer are too noisy. */
const fewestSamples = 3;

/** The layers are known only from the manifests, once a worker has built the networks. */
export function findNoisyBatchNorm(
  manifests: Manifests,
  { batchSize, shardCount }: Pick<RunSettings, 'batchSize' | 'shardCount'>,
): Finding | undefined {
  const samples = Math.min(...shardSizes(batchSize, shardCount));
  const networks = findNormalizing(manifests);
  if (samples >= fewestSamples || networks.length === 0) return undefined;
  const size = samples === 1 ? 'one sample' : `${samples} samples`;
  const facts = `Batch normalization (${networks.join(', ')}) uses the statistics of each shard (micro-batch), and shards of ${size} are too small: it needs at least ${fewestSamples}.`;
  const shards = Math.floor(batchSize / fewestSamples);
  const choices = [
    ...(shards === 0 ? [] : [{ shards }]),
    { batchSize: fewestSamples * shardCount, shards: shardCount },
  ];
  const remedies = choices.map((add): Remedy => ({
    add,
    describe: ({ flags }) => msg`${facts} A new run with ${flags} has enough.`,
  }));
  const problem = `${facts} Use larger shards in a new run, or instance or layer normalization.`;
  return { topic: 'batch-normalization', problem, remedies };
}
