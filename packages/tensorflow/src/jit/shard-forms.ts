/** Chooses how one plan computes several shards. No bit depends on it. Pure. */
import { countActivations, type Graph } from '@lockstep/compiler';

export interface ShardForm {
  /** So many teams of threads work side by side, each on a subtree of the shards. */
  readonly teams: number;
  /** Whether a team computes its shards as one larger batch, or else one after the other. */
  readonly isStacked: boolean;
}

/** Each further shard of a team adds to the code, and to the time of compiling. */
const mostShards = 8;
/** A larger plan would take long to compile, or much memory for the weights that it has prepared. */
const [mostRepeatedNodes, mostRepeatedWeights] = [12_000, 2 ** 23];
/** Each team has its own activations and gradient. Beyond so many elements, ops are large enough to be split. */
const mostElementsOfTeams = 2 ** 25;
/** Teams have equal sizes, and must not leave more of the threads idle. */
const mostIdleShare = 0.2;

/** `graph` computes one shard, whose gradient has `length` elements. */
export function createShardForms(graph: Graph, length: number, threads: number) {
  const activations = countActivations(graph);
  const atMost = (count: number): number => Math.max(1, Math.min(mostShards, Math.floor(count)));
  // Stacking pays for dense networks, whose weights outweigh their activations. Convolutions and
  // recurrent layers would only push their activations out of the cache.
  const mostStacked = atMost((4 * length) / Math.max(1, activations));
  const mostRepeated =
    length > mostRepeatedWeights ? 1 : atMost(mostRepeatedNodes / graph.nodes.length);
  const hasRoomFor = (teams: number): boolean =>
    teams * (activations + length) <= mostElementsOfTeams;

  /** The shards of a team are a subtree of the summation tree if their number is a power of two. */
  function countTeams(shardCount: number): number {
    for (let teams = shardCount; teams > 1 && Number.isInteger(teams); teams /= 2)
      if (threads % teams <= mostIdleShare * threads && hasRoomFor(teams)) return teams;
    return 1;
  }

  return {
    /** Undefined if the shards are better computed in several passes. */
    formFor(shardCount: number): ShardForm | undefined {
      const teams = shardCount <= mostStacked ? 1 : countTeams(shardCount);
      const isStacked = shardCount / teams <= mostStacked;
      return isStacked || shardCount / teams <= mostRepeated ? { teams, isStacked } : undefined;
    },
    /** Whether a round is so short that an early stage gains more than its plan takes to compile. */
    isSmall: mostRepeated > 1 && hasRoomFor(1),
  };
}
