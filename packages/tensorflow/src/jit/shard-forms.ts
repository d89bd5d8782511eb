/** Chooses how one plan computes several shards. No bit depends on it. Pure. */
import { countActivations, type Graph } from '@lockstep/compiler';

export interface ShardForm {
  /** The number of groups of threads that work side by side, each on a subtree of the shards. */
  readonly threadGroups: number;
  /** Whether a thread group computes its shards as one larger batch, or else one after the other. */
  readonly isStacked: boolean;
}

/** Each further shard of a thread group adds to the code, and to the time of compiling. */
const mostShards = 8;
/** A larger plan would take long to compile, or much memory for the weights that it has prepared. */
const mostRepeatedNodes = 12_000;
const mostRepeatedWeights = 2 ** 23;
/**
 * Each thread group has its own activations and gradient. Beyond so many elements, ops are large
 * enough to be split.
 */
const mostElementsOfGroups = 2 ** 25;
/** Thread groups have equal sizes, and must not leave more of the threads idle. */
const mostIdleShare = 0.2;

/** No tensor of a pass with so many activations is too large, and its kernels fill any GPU. */
const mostElementsOnGpu = 2 ** 29;
/** A pass may need several times its activations, and other workers may share the card. */
const shareOfFreeMemory = 1 / 8;

/** A GPU stacks shards if it has the memory, since small kernels would each leave most of it idle. */
export function createGpuShardForms(
  graph: Graph,
  length: number,
  freeBytes: number,
): ReturnType<typeof createShardForms> {
  const elements = countActivations(graph) + length;
  const most = Math.min(mostElementsOnGpu, (shareOfFreeMemory * freeBytes) / 4) / elements;
  return {
    formFor: (shardCount) =>
      shardCount <= Math.min(mostShards, most) ? { threadGroups: 1, isStacked: true } : undefined,
    isSmall: most >= 1,
  };
}

/**
 * Chooses how one pass computes several shards. `graph` computes one shard, whose gradient has `length`
 * elements. The model sets two limits on the shards of a thread group, each rounded down and kept
 * between 1 and 8:
 *
 * - stacked into one larger batch: 4 * length / activations, the elements that a shard keeps;
 * - repeated one after the other: 12,000 / the graph's nodes, or 1 if `length` is above 2^23.
 *
 * `formFor(shardCount)` takes one thread group if all shards can be stacked. Otherwise it tries
 * `shardCount` groups, half as many, and so on while that is a whole number. It takes the first count
 * that leaves at most a fifth of the threads idle (`threads % count`), and whose activations and
 * gradients together have at most 2^25 elements, or else one group. A group's shards are then stacked
 * if they are within the first limit, and else repeated. Beyond both, the result is undefined.
 *
 * Invariant: each group has a whole subtree of the summation tree, so no bit depends on the choice.
 *
 * Example: a small graph with twice as many activations as gradient elements can stack 2 shards and
 * repeat 8. With 2 threads, 2 shards get one group, stacked; 4 get two groups, stacked; 8 get two
 * groups, repeated; and 32 get undefined.
 */
export function createShardForms(graph: Graph, length: number, threads: number) {
  const activations = countActivations(graph);
  const atMost = (count: number): number => Math.max(1, Math.min(mostShards, Math.floor(count)));
  // Stacking pays for dense networks, whose weights outweigh their activations. Convolutions and
  // recurrent layers would only push their activations out of the cache.
  const mostStacked = atMost((4 * length) / Math.max(1, activations));
  const mostRepeated =
    length > mostRepeatedWeights ? 1 : atMost(mostRepeatedNodes / graph.nodes.length);
  const hasRoomFor = (threadGroups: number): boolean =>
    threadGroups * (activations + length) <= mostElementsOfGroups;

  /**
   * The shards of a thread group are a subtree of the summation tree if their number is a power of
   * two.
   */
  function countThreadGroups(shardCount: number): number {
    for (
      let threadGroups = shardCount;
      threadGroups > 1 && Number.isInteger(threadGroups);
      threadGroups /= 2
    )
      if (threads % threadGroups <= mostIdleShare * threads && hasRoomFor(threadGroups))
        return threadGroups;
    return 1;
  }

  return {
    /** Undefined if the shards are better computed in several passes. */
    formFor(shardCount: number): ShardForm | undefined {
      const threadGroups = shardCount <= mostStacked ? 1 : countThreadGroups(shardCount);
      const isStacked = shardCount / threadGroups <= mostStacked;
      return isStacked || shardCount / threadGroups <= mostRepeated
        ? { threadGroups, isStacked }
        : undefined;
    },
    /** Whether a round is so short that an early stage gains more than its plan takes to compile. */
    isSmall: mostRepeated > 1 && hasRoomFor(1),
  };
}
