/**
 * Gives every member of a loan the sum of all shards' gradients (an all-reduce). Member k gets
 * slice k of all sums, adds them in the fixed tree, and sends its slice of the total to all: the
 * bits are those of a star, which a ring's would not be.
 *
 * Slices travel in segments, each added while the next arrives. So links, and a GPU's bus, are busy
 * in both directions at once.
 */
import {
  type Bounds,
  isNode,
  type NodeSum,
  type Rounded,
  roundedInSlice,
  segmentsOf,
  type ShardOutcome,
  shardsUnder,
  sliceBounds,
  type TreeNode,
} from '@lockstep/shared';
import { MissingSlices } from './inbox.ts';
import type { Group, Slice } from './group.ts';

/**
 * A member's sums of one round, wherever it computed them. Copies may still be under way when a
 * method returns: see `copied`.
 */
export interface Sums {
  /** The node of the summation tree that each sum stands for. */
  readonly nodes: readonly TreeNode[];
  readonly length: number;
  readonly rounded: Rounded;
  /**
   * Returns a slice of a sum in the host's memory: where it lies, or in the memory that `buffer`
   * gives.
   */
  read(index: number, bounds: Bounds, buffer: () => Float32Array): Float32Array;
  /**
   * Adds the others' slices, which stay as they are, and its own. Keeps that slice of the total,
   * and copies it to `into`.
   */
  reduce(bounds: Bounds, others: readonly NodeSum[], into: Float32Array): void;
  /** Where `write` keeps a slice, if a message can be unpacked straight to there. */
  placeOf?(bounds: Bounds): Float32Array;
  /** Keeps a slice of the total that another member has added. */
  write(bounds: Bounds, total: Float32Array): void;
  /** Resolves when the slices that `read` and `reduce` have begun to copy so far are there. */
  copied(): Promise<void>;
}

export interface AllReduceResult {
  /** Of every shard of the batch, in shard order. */
  readonly outcomes: readonly ShardOutcome[];
  /** Time of this member's additions, and the bytes that it sent in messages. */
  readonly reduceMs: number;
  readonly sentBytes: number;
  /** By member, how long it took until all of its sums were here. */
  readonly waitedMs: readonly number[];
}

interface Round {
  readonly round: number;
  readonly shardCount: number;
  /** Of this member's shards. */
  readonly outcomes: readonly ShardOutcome[];
  readonly nowMs: () => number;
}

/**
 * Makes `sums` hold the total. Rejects with `MissingSlices`.
 *
 * Nothing is overwritten too soon: a member has every slice of the total only when all have read
 * its sums, and the next round's sums only from members that have read its slice of this total.
 */
export async function allReduce(
  group: Group,
  sums: Sums,
  { round, shardCount, outcomes: own, nowMs }: Round,
): Promise<AllReduceResult> {
  const { size, rank, others } = group;
  const { nodes } = sums;
  const { segments, boundsOf, sliceAt } = createSlicing(group, sums);
  const outcomes = [...own];
  let reduceMs = 0;
  const beganMs = nowMs();
  const waitedMs = Array<number>(size).fill(0);

  const scatter = async (segment: number): Promise<number> => {
    const slices = others.map((member) => {
      const bounds = boundsOf(member, segment);
      return nodes.map((_, index) =>
        sliceAt(bounds, `sum ${index}`, (buffer) => sums.read(index, bounds, buffer)),
      );
    });
    await sums.copied();
    const said = { nodes, outcomes: segment === 0 ? own : [] };
    let bytes = 0;
    for (const [at, member] of others.entries())
      bytes += await group.send([member], { round, stage: 'scatter', segment }, said, slices[at]!);
    return bytes;
  };

  const reduce = async (segment: number): Promise<number> => {
    const bounds = boundsOf(rank, segment);
    const turn = { round, stage: 'scatter', segment } as const;
    const received = await Promise.all(
      others.map(async (member) => {
        const message = await group.receive(member, turn, bounds.end - bounds.start);
        waitedMs[member] = nowMs() - beganMs;
        return message;
      }),
    );
    const parts = received.flatMap(({ nodes, flats }) =>
      nodes.map((node, index) => ({ node, flat: flats[index]! })),
    );
    if (
      parts.some(({ flat }) => flat === undefined) ||
      !coversOnce([...nodes, ...parts.map(({ node }) => node)], shardCount)
    )
      throw new MissingSlices([]);
    if (segment === 0) outcomes.push(...received.flatMap((each) => each.outcomes));
    const total = sliceAt(bounds, 'total', (buffer) => buffer());
    const startMs = nowMs();
    sums.reduce(bounds, parts, total.flat);
    reduceMs += nowMs() - startMs;
    await sums.copied();
    return group.send(others, { round, stage: 'gather', segment }, {}, [total]);
  };

  const gather = async (member: number, segment: number): Promise<void> => {
    const bounds = boundsOf(member, segment);
    const into = sums.placeOf?.(bounds);
    const { flats, peer } = await group.receive(
      member,
      { round, stage: 'gather', segment },
      bounds.end - bounds.start,
      into,
    );
    if (flats.length !== 1) throw new MissingSlices([peer]);
    if (flats[0] !== into) sums.write(bounds, flats[0]!);
  };

  const sent = [...segments.map(scatter), ...segments.map(reduce)];
  await group.all([
    ...sent,
    ...segments.flatMap((segment) => others.map((member) => gather(member, segment))),
  ]);
  outcomes.sort((left, right) => left.shard - right.shard);
  if (outcomes.length !== shardCount || outcomes.some(({ shard }, index) => shard !== index))
    throw new MissingSlices([]);
  return {
    outcomes,
    reduceMs,
    waitedMs,
    sentBytes: (await Promise.all(sent)).reduce((sum, bytes) => sum + bytes, 0),
  };
}

/** Cuts the sums into a slice for each member, and each slice into segments. */
function createSlicing(group: Group, sums: Sums) {
  const { size } = group;
  const { length } = sums;
  const segments = Array.from(
    { length: segmentsOf(length, size, group.segmentBytes) },
    (_, segment) => segment,
  );
  const boundsOf = (member: number, segment: number): Bounds =>
    sliceBounds(length, size * segments.length, member * segments.length + segment);
  const sliceAt = (
    bounds: Bounds,
    name: string,
    fill: (buffer: () => Float32Array) => Float32Array,
  ): Slice => {
    const key = `${name} ${bounds.start} to ${bounds.end} of ${length}`;
    return {
      key,
      flat: fill(() => group.buffer(key, bounds.end - bounds.start)),
      rounded: roundedInSlice(bounds, sums.rounded),
    };
  };
  return { segments, boundsOf, sliceAt };
}

function coversOnce(nodes: readonly TreeNode[], shardCount: number): boolean {
  if (!nodes.every((node) => isNode(node, shardCount))) return false;
  const shards = nodes.flatMap((node) => shardsUnder(node, shardCount));
  return shards.length === shardCount && new Set(shards).size === shardCount;
}
