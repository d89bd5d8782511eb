/**
 * The replica of a team: each of its processes keeps one. If the team is the only member of its
 * loan, they add up among themselves, as workers of one host do. Otherwise this process adds their
 * sums, so that one copy crosses the network, and hands them the total.
 *
 * They update only when all have the total, so those that outlive a death are at the same round.
 */
import {
  assignShards,
  atOnce,
  cover,
  createFlatPool,
  createTreeSum,
  type KeyedFlat,
  LockstepError,
  type Rounded,
  roundedInSlice,
  type Threads,
  type Packed,
} from '@lockstep/shared';
import { createScratch, sumsOnHost } from '../compute/replica/host-sums.ts';
import {
  type LentNetwork,
  type Replica,
  ReplicasDiffer,
  type Update,
} from '../compute/replica-interface.ts';
import type { GradientAnswer } from '../compute/gradient-job.ts';
import { ascending } from '../compute/round/read-job.ts';
import { MissingSlices } from '../mesh/inbox.ts';
import { type Holder, samplesFlat } from './member.ts';
import { type Answers, joinCosts } from './messages.ts';

export interface Team {
  /** The processes that can compute now. */
  readonly holders: () => Promise<readonly Holder[]>;
  /**
   * Asks several processes at once. The answer of one that has ended, or hangs and is ended, is
   * undefined.
   */
  readonly together: <Answer>(
    holders: readonly Holder[],
    ask: (holder: Holder, index: number) => Promise<Answer>,
  ) => Promise<(Answer | undefined)[]>;
  readonly shardCount: number;
  readonly rounded: readonly Rounded[];
  readonly threads: Threads;
}

/**
 * The last version that an array got in shared memory. Every process reads it there, and it is
 * written once.
 */
let version = 0;

function keyed(name: string, flats: readonly Float32Array[]): KeyedFlat[] {
  version += 1;
  return flats.map((live, index) => ({ key: `${name} ${index}`, version, live }));
}

export async function createTeamReplica(
  team: Team,
  lent: readonly LentNetwork[],
): Promise<Replica> {
  const { together, shardCount } = team;
  // Processes that add up among themselves need a shard each.
  const atMost = async (): Promise<readonly Holder[]> =>
    (await team.holders()).slice(0, shardCount);
  const holders = await atMost();
  const networks = lent.map((network) => ({ ...network, scalars: {} }));
  const question = { ask: 'borrow', networks } as const;
  const borrowed = await together(holders, ({ ask, peer }) => ask({ ...question, peer }));
  const scratch = createScratch();
  const addUp = createAdding(team, holders);
  /** Whether the processes add up among themselves, in the loan under way. */
  let addsUp = false;
  return {
    async resume(loan) {
      const present = await atMost();
      // A process that was started since has no replica.
      if (
        borrowed.includes(undefined) ||
        present.length !== holders.length ||
        !holders.every(({ isAlive }) => isAlive())
      )
        return false;
      addsUp = loan.members.length === 1;
      const members = holders.map(({ peer }, index) => ({
        peer,
        contact: borrowed[index]!.contact,
      }));
      const terms = { ...loan, members: addsUp ? members : [], sharesMemory: true } as const;
      return isWhole(
        await together(holders, ({ ask, peer }) =>
          ask({ ask: 'resume', loan: { ...terms, peer } }),
        ),
      );
    },
    async gradient({ shards, samples, shardDone, ...job }) {
      const sampled = ascending(shards);
      const shares = assignShards(sampled, Array<number>(holders.length).fill(1), shardCount);
      const flats = samples.length === 0 ? [] : [samplesFlat(samples, -(version += 1))];
      const asked = { ask: 'round', sampleBytes: samples.length, addsUp } as const;
      const answers = await together(holders, ({ ask, pack }, index) =>
        ask({
          ...asked,
          // The processes all-reduce dense sums, also if their team is a loan's only member.
          job: { ...job, shards: shares[index]!, sampled, takesSparse: false },
          ...pack(flats),
        }),
      );
      if (!isWhole(answers)) throw new MissingSlices([]);
      const whole = answers as Answers['round'][];
      shards.forEach(() => shardDone?.());
      const rounded = team.rounded[job.phase]!;
      const own = addsUp ? undefined : addUp(whole, rounded);
      return {
        outcomes: addsUp ? whole[0]!.outcomes : whole.flatMap(({ outcomes }) => outcomes),
        ...joinCosts(whole),
        ...(own && { sums: sumsOnHost(own, rounded, shardCount, scratch) }),
        update: (update) => updateAll(team, holders, update, own?.flats[0]),
        close() {},
      };
    },
    ...createSegmentAccess(team, holders),
    isLost: () => !holders.some(({ isAlive }) => isAlive()),
    // Each process frees its replica when it is asked for something else.
    dispose() {},
  };
}

/** Creates the functions that write, compare and read segments of the processes' replicas. */
function createSegmentAccess(
  { together }: Team,
  holders: readonly Holder[],
): Pick<Replica, 'write' | 'checksum' | 'read'> {
  return {
    async write(segment, values) {
      const flats = keyed('model segment', [values]);
      await together(holders, ({ ask, pack }) => ask({ ask: 'write', segment, ...pack(flats) }));
    },
    async checksum(segments) {
      const answers = await together(holders, ({ ask }) => ask({ ask: 'checksum', segments }));
      const [checksum, other] = new Set(answers.flatMap((each) => each?.checksum ?? []));
      if (other !== undefined) throw new ReplicasDiffer();
      return checksum;
    },
    async read(segment) {
      for (const holder of holders) {
        const [found] = await together([holder], ({ ask }) => ask({ ask: 'read', segment }));
        if (found !== undefined) return holder.unpack(found)[0]!;
      }
      throw new LockstepError(
        'compute-failed',
        'The processes of this worker have ended, and with them its replica of the model.',
      );
    },
  };
}

function isWhole(answers: readonly ({ readonly isBroken: boolean } | undefined)[]): boolean {
  return answers.every((each) => each?.isBroken === false);
}

type TeamSums = Pick<GradientAnswer, 'nodes' | 'flats' | 'pending' | 'overlap'>;

/**
 * Creates the function that adds the sums of a team's processes, as far as the team has whole
 * subtrees: at once, or bucket by bucket if their answers have an order.
 */
function createAdding({ shardCount, threads, together }: Team, holders: readonly Holder[]) {
  const memory = createScratch();
  return (answers: readonly Answers['round'][], rounded: Rounded): TeamSums => {
    // Processes without shards are left out.
    const busy = answers.flatMap((answer, at) =>
      answer.nodes.length > 0 ? { ...answer, holder: holders[at]! } : [],
    );
    const nodes = cover(
      busy.flatMap(({ outcomes }) => outcomes.map(({ shard }) => shard)),
      shardCount,
    );
    const added = (tensors: readonly Packed[], part: Rounded): Float32Array[] => {
      const sum = createTreeSum(shardCount, createFlatPool(0), part, threads);
      for (const [at, answer] of busy.entries()) {
        const flats = answer.holder.unpack(tensors[at]!);
        for (const [index, node] of answer.nodes.entries()) atOnce(sum.add(node, flats[index]!));
      }
      return sum.sums().map(({ flat }) => flat);
    };
    // A process that has computed its shard whole can give its ranges in any order.
    const [order] = busy
      .flatMap((each) => (each.order ? [each.order] : []))
      .toSorted((left, right) => right.length - left.length);
    if (order === undefined)
      return { nodes, flats: added(busy, rounded), overlap: busy[0]!.overlap };
    const length = Math.max(...order.map(({ end }) => end));
    const flats = nodes.map((_, index) => memory(index, length));
    const waiting = [...order];
    async function computeNext(): Promise<void> {
      const bounds = waiting.shift()!;
      const buckets = await together(
        busy.map(({ holder }) => holder),
        ({ ask }) => ask({ ask: 'bucket', bounds }),
      );
      if (!buckets.every((bucket) => bucket !== undefined)) throw new MissingSlices([]);
      for (const [index, sum] of added(buckets, roundedInSlice(bounds, rounded)).entries())
        flats[index]!.set(sum, bounds.start);
    }
    // Each process ends its round when it is asked for something else.
    return { nodes, flats, pending: { order, computeNext, close() {} } };
  };
}

/**
 * Has every process update its replica. `total`: of the round, unless the processes have it
 * already.
 */
async function updateAll(
  { together }: Team,
  holders: readonly Holder[],
  update: Update,
  total: Float32Array | undefined,
) {
  const flats = keyed('total', total === undefined ? [] : [total]);
  const updates = await together(holders, ({ ask, pack }) =>
    ask({ ask: 'update', update, ...pack(flats) }),
  );
  const [first, ...others] = updates.flatMap((each) => each ?? []);
  if (first === undefined) throw new MissingSlices([]);
  const norms = ({ updated }: Answers['update']): string =>
    JSON.stringify(updated?.map((each) => [each.gradientNorm, each.weightNorm]));
  if (others.every((other) => norms(other) === norms(first))) return first.updated;
  throw new ReplicasDiffer();
}
