/**
 * Splits a global batch into shards, and assigns shards to workers. The split depends only on the
 * batch size and the number of shards. The assignment has no effect on the bits.
 */
import { childrenOf, cover, shardsUnder, type TreeNode } from '../numbers/tensor/tree.ts';

/** Samples in a shard, unless the run or the recipe's defaults for GPUs say otherwise. */
export const defaultShardSamples = 64;
/**
 * The number of shards for a small batch, and for a recipe's default batch on GPUs. It is low,
 * since a single GPU launches all kernels again for each shard.
 */
export const minDefaultShards = 4;
const maxDefaultShards = 64;
/** The largest value that `--shards` takes. */
export const maximumShardsOption = 1024;

export function defaultShardCount(batchSize: number): number {
  const full = Math.floor(batchSize / defaultShardSamples);
  return Math.min(batchSize, Math.max(minDefaultShards, Math.min(maxDefaultShards, full)));
}

/** Samples in each shard: as equal as can be, the larger ones first. */
export function shardSizes(batchSize: number, shardCount: number): number[] {
  const base = Math.floor(batchSize / shardCount);
  const larger = batchSize % shardCount;
  return Array.from({ length: shardCount }, (_, shard) => base + (shard < larger ? 1 : 0));
}

/** Samples in each shard of the `rows` of a WORK that evaluates. None is empty. */
export function evaluationShardSizes(
  { count, hasWholeBatches }: { readonly count: number; readonly hasWholeBatches?: boolean },
  { batchSize, shardCount }: { readonly batchSize: number; readonly shardCount: number },
): number[] {
  if (hasWholeBatches !== true) return shardSizes(count, Math.min(count, shardCount));
  const length = Math.ceil(count / batchSize);
  return Array.from({ length }, (_, shard) => Math.min(batchSize, count - shard * batchSize));
}

/** Position in the batch of each shard's first sample. */
export function shardStarts(batchSize: number, shardCount: number): number[] {
  return startsOf(shardSizes(batchSize, shardCount));
}

/** Position of the first sample of each of consecutive shards with these sizes. */
export function startsOf(sizes: readonly number[]): number[] {
  let start = 0;
  return sizes.map((size) => {
    const first = start;
    start += size;
    return first;
  });
}

/**
 * Assigns the `waiting` shards to workers, so that all are done at about the same time. Returns each
 * worker's shards, ascending. `slowness`: how many times longer than usual each takes for a shard.
 *
 * First each worker gets a quota (`shardQuotas`). Each gets one shard, or only the fastest do if there
 * are too few. Each further shard goes to the worker that would then be done first, which has the
 * least (quota + 1) * slowness. A tie goes to the faster worker, and then to the earlier one.
 *
 * Then the quotas are filled with subtrees of the summation tree, since a worker sends one array for
 * each. The worker with the most quota left, or the first such, takes the largest subtree that fits
 * it: a free one, or the left end of a free one, which is halved until it fits. Of equally large ones,
 * it takes that from the smallest free subtree, and then the leftmost. This repeats until none is free.
 *
 * Invariant: every waiting shard goes to exactly one worker, if there is any, and each gets its quota.
 *
 * Example: 8 shards, and the slowness [1, 1, 2], give the quotas [4, 3, 1]. The first worker takes 0-3,
 * the second 4-5 and then 6, and the third 7.
 */
export function assignShards(
  waiting: readonly number[],
  slowness: readonly number[],
  shardCount: number,
): number[][] {
  if (slowness.length === 0) return [];
  const left = shardQuotas(waiting.length, slowness);
  const assigned: number[][] = slowness.map(() => []);
  let free = cover(waiting, shardCount);
  while (free.length > 0) {
    // Large subtrees first, so that no worker gets many small ones.
    const taker = left.indexOf(Math.max(...left));
    const taken = takeSubtree(free, left[taker]!, shardCount);
    const shards = shardsUnder(taken.node, shardCount);
    assigned[taker]!.push(...shards);
    left[taker]! -= shards.length;
    free = taken.free;
  }
  return assigned.map((shards) => shards.toSorted((a, b) => a - b));
}

/** How many shards each worker gets, so that the last one is done as early as possible. */
export function shardQuotas(count: number, slowness: readonly number[]): number[] {
  const takers = [...slowness.keys()]
    .toSorted((a, b) => slowness[a]! - slowness[b]!)
    .slice(0, count);
  const quotas = slowness.map(() => 0);
  for (const taker of takers) quotas[taker] = 1;
  for (let given = takers.length; given < count; given += 1) {
    let next = takers[0]!;
    for (const taker of takers)
      if ((quotas[taker]! + 1) * slowness[taker]! < (quotas[next]! + 1) * slowness[next]!)
        next = taker;
    quotas[next]! += 1;
  }
  return quotas;
}

/**
 * Takes the largest subtree with at most `limit` shards, from the smallest unassigned one that has
 * it. Returns what is left, too.
 */
function takeSubtree(
  free: readonly TreeNode[],
  limit: number,
  shardCount: number,
): { readonly node: TreeNode; readonly free: TreeNode[] } {
  const size = (node: TreeNode): number =>
    Math.min(shardCount, (node.index + 1) * 2 ** node.level) - node.index * 2 ** node.level;
  const firstWithin = (node: TreeNode): TreeNode =>
    size(node) <= limit ? node : firstWithin(childrenOf(node, shardCount)[0]!);
  let from = 0;
  for (const [index, node] of free.entries()) {
    const gain = size(firstWithin(node)) - size(firstWithin(free[from]!));
    if (gain > 0 || (gain === 0 && size(node) < size(free[from]!))) from = index;
  }
  let node = free[from]!;
  const rest: TreeNode[] = [];
  while (size(node) > limit) {
    const [first, ...others] = childrenOf(node, shardCount);
    rest.unshift(...others);
    node = first!;
  }
  return { node, free: free.toSpliced(from, 1, ...rest) };
}
