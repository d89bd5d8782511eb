/**
 * The all-reduce, which gives every member of a loan the sum of all shards' gradients. It is a
 * reduce-scatter followed by an all-gather: member k receives slice k from everyone, adds in the
 * order of the fixed tree, and sends its slice of the total to everyone. Unlike a ring, this gives
 * the same bits as a star.
 *
 * The gradient is split into segments, and each segment into one slice for each member. One segment
 * is added while the next arrives, which keeps links and a GPU's bus busy in both directions. With
 * buckets, a segment is sent as soon as the backward pass has completed it.
 */
import {
  type Bounds,
  bucketCount,
  isNode,
  type NodeSum,
  overlaps,
  type ShardOutcome,
  shardsUnder,
  type TreeNode,
} from '@lockstep/shared';
import type { ExchangeTimeout } from './exchange-timeout.ts';
import { MissingSlices } from './inbox.ts';
import type { Group } from './group.ts';
import { createSlicing, type Slicing } from './slicing.ts';
import type { Sums } from './sums.ts';

export interface AllReduceResult {
  /** The losses and metrics of all shards of the batch, in shard order. */
  readonly outcomes: readonly ShardOutcome[];
  /** Time of this member's additions, and the bytes that it sent in messages. */
  readonly reduceMs: number;
  readonly sentBytes: number;
  /** When the member had its first bucket, if it computed in buckets; and when it had all. */
  readonly firstBucketMs: number | undefined;
  readonly computedMs: number;
  /**
   * For each other member, how long this one waited, after computing, for slices in transit from
   * it.
   */
  readonly waitedMs: readonly number[];
}

export interface Round {
  readonly round: number;
  readonly phase: number;
  readonly shardCount: number;
  /** The losses and metrics of this member's shards. */
  readonly outcomes: readonly ShardOutcome[];
  /** When this member began to compute. */
  readonly startMs: number;
  readonly nowMs: () => number;
  readonly timeout: ExchangeTimeout;
  /** Called when its sums are complete. */
  readonly onComputed?: () => void;
  /** Called every few seconds from then on, with the times so far. */
  readonly onDelay?:
    | ((times: Pick<AllReduceResult, 'computedMs' | 'waitedMs'>) => void)
    | undefined;
}

/**
 * Computes any pending buckets, and all-reduces `sums` in place. Rejects with `MissingSlices`.
 *
 * Buffers are reused without a barrier. A slice of the total arrives only after its owner has read
 * the slice that it overwrites. And a member sends the next round's sums only after it has read all
 * of this total.
 */
export async function allReduce(group: Group, sums: Sums, round: Round): Promise<AllReduceResult> {
  const { phase, shardCount, startMs, nowMs, timeout } = round;
  const hasBuckets = group.hasBuckets(phase);
  const buckets = computeBuckets(group, sums, nowMs);
  const slicing = createSlicing(group, sums, hasBuckets);
  const { stages, tally } = createStages(group, sums, round, { ...slicing, ...buckets });
  const work = group.all([buckets.computed, ...stages]);
  // The timeout starts only when this member has finished computing. If computing fails, `work`
  // rejects too.
  await Promise.race([buckets.computed, work]).catch(() => work);
  const computedMs = nowMs();
  round.onComputed?.();
  const timeoutMs = timeout.after(computedMs - startMs, hasBuckets ? phase : undefined);
  const waitedMs = (): number[] => tally.transits.map((each) => measureWait(each, computedMs));
  // The slices of a member that has sent nothing yet may have been in transit all the time.
  const waitedSoFarMs = (): number[] =>
    waitedMs().map((ms, member) =>
      member === group.rank || tally.transits[member]!.length > 0 ? ms : nowMs() - computedMs,
    );
  const onDelay =
    round.onDelay && (() => round.onDelay!({ computedMs, waitedMs: waitedSoFarMs() }));
  await group.within(round.round, timeoutMs, () => work, onDelay);
  const outcomes = tally.outcomes.toSorted((left, right) => left.shard - right.shard);
  if (outcomes.length !== shardCount || outcomes.some(({ shard }, index) => shard !== index))
    throw new MissingSlices([]);
  group.countVotes(tally.votes);
  const { overlap } = sums;
  const canHide = overlap !== undefined && (overlap.hidesCopies || !group.sharesMemory());
  if (canHide && timeout.allowsCut(computedMs - startMs))
    group.ballot.note(phase, {
      lastShardMs: overlap.share * (computedMs - startMs),
      exchangeMs: nowMs() - computedMs,
      sharesMemory: group.sharesMemory(),
      // Two stages, each with a message to and from every other member.
      extraMessages: 4 * group.others.length * Math.max(0, bucketCount - slicing.segments.length),
    });
  return {
    outcomes,
    reduceMs: tally.reduceMs,
    sentBytes: tally.sentBytes,
    firstBucketMs: await buckets.firstMs,
    computedMs,
    waitedMs: waitedMs(),
  };
}

/** When a message left its sender, and when it was here. */
type Transit = readonly [departedMs: number, arrivedMs: number];

/**
 * The total time after `sinceMs` during which at least one of these messages was in transit. They
 * must be in order of arrival.
 */
function measureWait(transits: readonly Transit[], sinceMs: number): number {
  let waitedMs = 0;
  for (const [departedMs, arrivedMs] of transits) {
    waitedMs += Math.max(0, arrivedMs - Math.max(departedMs, sinceMs));
    sinceMs = Math.max(sinceMs, arrivedMs);
  }
  return waitedMs;
}

/** Computes the pending buckets one by one, and lets the exchange make progress between them. */
function computeBuckets(group: Group, { pending }: Sums, nowMs: () => number) {
  let computed = Promise.resolve();
  const buckets = (pending?.order ?? []).map((bounds, index) => {
    computed = computed.then(index === 0 ? undefined : group.serve).then(pending!.computeNext);
    return { bounds, done: computed };
  });
  return {
    computed,
    firstMs: buckets[0]?.done.then(nowMs, () => undefined),
    /** Resolves when this range of the sums is complete. */
    complete: (range: Bounds): Promise<unknown> =>
      Promise.all(buckets.filter(({ bounds }) => overlaps(bounds, range)).map(({ done }) => done)),
  };
}

type Layout = Slicing & ReturnType<typeof computeBuckets>;

/**
 * Starts scatter, reduce and gather for every segment. Once all have finished, `tally` has the
 * losses, votes and timings.
 */
function createStages(
  group: Group,
  sums: Sums,
  { round, shardCount, outcomes: own, nowMs }: Round,
  { segments, rangeOf, boundsOf, sliceAt, complete }: Layout,
) {
  const { size, rank, others } = group;
  const { nodes } = sums;
  const bucketVotes = group.ballot.votes();
  const tally = {
    outcomes: [...own],
    votes: [bucketVotes] as (readonly number[])[],
    transits: Array.from({ length: size }, (): Transit[] => []),
    reduceMs: 0,
    sentBytes: 0,
  };
  const send = async (...message: Parameters<Group['send']>): Promise<void> => {
    const bytes = await group.send(...message);
    tally.sentBytes += bytes;
  };
  const receive: Group['receive'] = async (member, ...expected) => {
    const message = await group.receive(member, ...expected);
    tally.transits[member]!.push([message.departedMs, nowMs()]);
    return message;
  };

  // Between hosts, a slice should be sent before the next bucket blocks the thread. On one host the
  // GPU's bus is the bottleneck, so the copy overlaps with that bucket instead.
  const copied = (): Promise<void> =>
    group.sharesMemory() ? sums.copied() : group.during(sums.copied());

  const scatter = async (segment: number): Promise<void> => {
    await complete(rangeOf(segment));
    const slices = others.map((member) => {
      const bounds = boundsOf(member, segment);
      return nodes.map((_, index) =>
        sliceAt(bounds, `sum ${index}`, (buffer) => sums.read(index, bounds, buffer)),
      );
    });
    await copied();
    const fields = { nodes, ...(segment === 0 && { outcomes: own, bucketVotes }) };
    for (const [at, member] of others.entries())
      await send([member], { round, stage: 'scatter', segment }, fields, slices[at]!);
  };

  const reduce = async (segment: number): Promise<void> => {
    const bounds = boundsOf(rank, segment);
    const turn = { round, stage: 'scatter', segment } as const;
    const received = await Promise.all(
      others.map((member) => receive(member, turn, bounds.end - bounds.start)),
    );
    const parts = partsOf(received, nodes, shardCount);
    for (const { outcomes, bucketVotes = [] } of segment === 0 ? received : []) {
      tally.outcomes.push(...outcomes);
      tally.votes.push(bucketVotes);
    }
    await complete(rangeOf(segment));
    const total = sliceAt(bounds, 'total', (buffer) => buffer());
    const startMs = nowMs();
    sums.reduce(bounds, parts, total.flat);
    tally.reduceMs += nowMs() - startMs;
    await copied();
    await send(others, { round, stage: 'gather', segment }, {}, [total]);
  };

  const gather = async (member: number, segment: number): Promise<void> => {
    const bounds = boundsOf(member, segment);
    const into = sums.placeOf?.(bounds);
    const turn = { round, stage: 'gather', segment } as const;
    const { flats, peer } = await receive(member, turn, bounds.end - bounds.start, into);
    if (flats.length !== 1) throw new MissingSlices([peer]);
    if (flats[0] !== into) sums.write(bounds, flats[0]!);
  };

  const gathers = segments.flatMap((segment) => others.map((member) => gather(member, segment)));
  return { stages: [...segments.map(scatter), ...segments.map(reduce), ...gathers], tally };
}

/** The others' sums by their nodes. With this member's, they must cover every shard once. */
function partsOf(
  received: readonly Awaited<ReturnType<Group['receive']>>[],
  own: readonly TreeNode[],
  shardCount: number,
): NodeSum[] {
  const parts = received.flatMap(({ nodes, flats }) =>
    nodes.map((node, index) => ({ node, flat: flats[index]! })),
  );
  if (
    parts.some(({ flat }) => flat === undefined) ||
    !coversOnce([...own, ...parts.map(({ node }) => node)], shardCount)
  )
    throw new MissingSlices([]);
  return parts;
}

function coversOnce(nodes: readonly TreeNode[], shardCount: number): boolean {
  if (!nodes.every((node) => isNode(node, shardCount))) return false;
  const shards = nodes.flatMap((node) => shardsUnder(node, shardCount));
  return shards.length === shardCount && new Set(shards).size === shardCount;
}
