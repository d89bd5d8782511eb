/**
 * The members of a loan as a group, in which each can send slices to every other: through shared
 * memory on one host, however they were started, and in messages between hosts. Every wait has a
 * deadline.
 */
import {
  type Carrier,
  carrierBetween,
  type Clock,
  encode,
  inlineCarrier,
  inTurns,
  type KeyedFlat,
  lengthsOf,
  type Loan,
  type Chunked,
  type Rounded,
  type Slices,
} from '@lockstep/shared';
import { type Ballot, elected } from './bucket-vote.ts';
import type { Buffers } from './buffers.ts';
import { type Inbox, MissingSlices } from './inbox.ts';
import type { Links } from './links.ts';
import { createPeerClocks } from './peer-clocks.ts';

/** Identifies one message of an exchange. */
export type Turn = Pick<Slices, 'round' | 'stage' | 'segment'>;
type SliceFields = Partial<
  Pick<Slices, 'nodes' | 'outcomes' | 'bucketVotes' | 'region' | 'isAccepted'>
>;

/**
 * An array to send, and the name of the buffer that it lies in, or is copied to. It must not change
 * before its receivers have it.
 */
export interface Slice {
  readonly key: string;
  readonly flat: Float32Array;
  readonly rounded: Rounded;
}

/** Like a process group in PyTorch. Members are identified by their index in the loan. */
export interface Group {
  readonly size: number;
  /**
   * This worker's index. `others` lists the rest from `rank + 1` on: if all sent to the same member
   * first, only its link would be busy.
   */
  readonly rank: number;
  readonly others: readonly number[];
  readonly segmentBytes: number;
  readonly buffer: Buffers['buffer'];
  /** Whether slices go to every member through shared memory. */
  sharesMemory(): boolean;
  readonly ballot: Ballot;
  /** Whether the members exchange this phase's gradient in buckets. */
  hasBuckets(phase: number): boolean;
  /** Takes the votes of all members. They count from the next round on. */
  countVotes(votes: readonly (readonly number[])[]): void;
  /** Registers local work of the exchange, such as a copy, for `serve` to wait for. */
  during<T>(work: Promise<T>): Promise<T>;
  /**
   * Lets the exchange do all that it can with what has arrived, before computing blocks the thread
   * again. Rejects with `MissingSlices`.
   */
  serve(): Promise<void>;
  /** Returns the bytes of the messages, without those of tensors in shared memory. */
  send(
    members: readonly number[],
    turn: Turn,
    fields: SliceFields,
    slices: readonly Slice[],
  ): Promise<number>;
  /**
   * Resolves with a member's message, or rejects with `MissingSlices`. Its arrays have `length`
   * elements each, and are valid until the next round. Arrays that came over the socket are
   * unpacked to `into`. `departedMs` is when it was sent, by this worker's clock.
   */
  receive(
    member: number,
    turn: Turn,
    length: number,
    into?: Float32Array,
  ): Promise<Slices & { readonly flats: readonly Float32Array[]; readonly departedMs: number }>;
  /**
   * Like `Promise.all`, but a failure cancels the other waits, and it rejects only when none of
   * them can touch memory any more.
   */
  all(work: readonly Promise<unknown>[]): Promise<void>;
  /**
   * Runs the exchange of a round, and ends it with `MissingSlices` once nothing has arrived for
   * `timeoutMs`. `onDelay` is called every few seconds while it lasts.
   */
  within<T>(
    round: number,
    timeoutMs: number,
    exchange: () => Promise<T>,
    onDelay?: () => void,
  ): Promise<T>;
}

interface GroupResources {
  readonly links: Links;
  readonly inbox: Inbox;
  readonly buffers: Buffers;
  readonly ballot: Ballot;
  readonly clock: Clock;
}

/**
 * The carriers to and from each member. Tensors travel in messages unless `greet` finds shared
 * memory.
 */
type Carriers = Readonly<Record<'outward' | 'inward', Map<number, Carrier>>>;

const delayEveryMs = 5000;

export function createGroup(loan: Loan, resources: GroupResources) {
  const { inbox, buffers, ballot, clock } = resources;
  const { peer, members, segmentBytes } = loan;
  const rank = members.findIndex((member) => member.peer === peer);
  const others = members.slice(1).map((_, index) => (rank + 1 + index) % members.length);
  const carriers: Carriers = { outward: new Map(), inward: new Map() };
  const activity = createActivity(resources);
  let bucketed: ReadonlySet<number> = new Set();
  const group: Group = {
    size: members.length,
    rank,
    others,
    segmentBytes,
    buffer: buffers.buffer,
    sharesMemory: () =>
      carriers.outward.size === others.length &&
      [...carriers.outward.values()].every(({ name }) => name === 'shm'),
    ballot,
    hasBuckets: (phase) => bucketed.has(phase),
    countVotes: (votes) => void (bucketed = elected(votes)),
    ...activity,
    ...createPost(loan, resources, carriers, activity.during),
    async all(work) {
      try {
        await Promise.all(work);
      } catch (error) {
        inbox.fail([]);
        await Promise.allSettled(work);
        throw error;
      }
    },
    async within(round, timeoutMs, exchange, onDelay) {
      inbox.forgetBefore(round);
      let arrivals = inbox.arrivals();
      const check = (): void => {
        if (arrivals === inbox.arrivals() && inbox.absent().length > 0)
          return inbox.fail(inbox.absent());
        arrivals = inbox.arrivals();
        timer = clock.after(timeoutMs, check);
      };
      let timer = clock.after(timeoutMs, check);
      const remind = (): void => {
        onDelay!();
        reminder = clock.after(delayEveryMs, remind);
      };
      let reminder = onDelay && clock.after(delayEveryMs, remind);
      try {
        return await exchange();
      } finally {
        timer.cancel();
        reminder?.cancel();
      }
    },
  };
  return { group, greet: () => greet(loan, group, buffers, carriers) };
}

/**
 * Finds out with which members memory is shared: each offers its own, and says whether it could
 * open the other's. Offers also bring the votes from earlier loans.
 */
async function greet(
  loan: Loan,
  group: Group,
  buffers: Buffers,
  carriers: Carriers,
): Promise<void> {
  const [offer, accept] = (['offer', 'accept'] as const).map((stage) => ({
    round: loan.round,
    stage,
    segment: 0,
  })) as [Turn, Turn];
  const region = loan.sharesMemory && buffers.region;
  const bucketVotes = group.ballot.votes();
  const votes: (readonly number[])[] = [bucketVotes];
  await group.send(
    group.others,
    offer,
    { bucketVotes, ...(region && { region: region.offer }) },
    [],
  );
  const meet = async (member: number): Promise<void> => {
    const { region: offered, bucketVotes = [] } = await group.receive(member, offer, 0);
    votes.push(bucketVotes);
    const reader =
      region && offered ? buffers.open(loan.members[member]!.peer, offered) : undefined;
    await group.send([member], accept, reader === undefined ? {} : { isAccepted: true }, []);
    const carrier = carrierBetween(buffers.region, reader);
    carriers.inward.set(member, carrier);
    if ((await group.receive(member, accept, 0)).isAccepted) carriers.outward.set(member, carrier);
  };
  await group.all(group.others.map(meet));
  group.countVotes(votes);
}

/**
 * The most turns of the event loop that a message needs from the socket to the code that awaits it.
 */
const quietTurns = 3;

/** Tracks whether the exchange has local work in progress. */
function createActivity({ inbox, clock }: GroupResources): Pick<Group, 'during' | 'serve'> {
  let begun = 0;
  let ended = 0;
  return {
    during(work) {
      begun += 1;
      return work.finally(() => (ended += 1));
    },
    async serve() {
      for (let quiet = 0; quiet < quietTurns;) {
        const before = ended;
        await new Promise<void>((goOn) => clock.after(0, goOn));
        quiet = begun === before ? quiet + 1 : 0;
      }
      inbox.throwIfFailed();
    },
  };
}

function createPost(
  loan: Loan,
  { links, inbox, buffers, clock }: GroupResources,
  { outward, inward }: Carriers,
  during: Group['during'],
): Pick<Group, 'send' | 'receive'> {
  const { runId, term, peer, members } = loan;
  const fixed = {
    type: 'slices',
    runId,
    term,
    peer,
    loan: loan.loan,
    nodes: [],
    outcomes: [],
  } as const;
  const clocks = createPeerClocks();
  const paused = <T>(work: Chunked<T>): Promise<T> =>
    during(inTurns(work, (goOn) => void clock.after(0, goOn)));
  /** The version NaN equals no other, so shared memory treats each slice as new. */
  const keyed = ({ key, flat, rounded }: Slice, carrier: Carrier): KeyedFlat => ({
    key,
    version: NaN,
    rounded,
    // Checksums are cached by typed-array view, so a reused buffer needs a new view in each round.
    live: carrier === inlineCarrier ? flat.subarray() : flat,
    allocate: (length) => buffers.buffer(`packed ${key}`, length),
  });
  return {
    async send(receivers, turn, fields, slices) {
      const packed = new Map<string, readonly Uint8Array[]>();
      let bytes = 0;
      for (const member of receivers) {
        const carrier = outward.get(member) ?? inlineCarrier;
        if (!packed.has(carrier.name)) {
          const { payload, frames } = await paused(
            carrier.pack(slices.map((slice) => keyed(slice, carrier))),
          );
          const leastLagMs = receivers.length === 1 ? clocks.leastLagMs(member) : undefined;
          const header = {
            sentMs: clock.nowMs(),
            leastLagMs,
            payload,
            ...fixed,
            ...turn,
            ...fields,
          };
          packed.set(carrier.name, encode(header, frames));
        }
        const frames = packed.get(carrier.name)!;
        bytes += frames.reduce((sum, { byteLength }) => sum + byteLength, 0);
        links.send(members[member]!, frames);
      }
      return bytes;
    },
    async receive(member, turn, length, into) {
      const sender = members[member]!.peer;
      const { message, frames } = await inbox.expect({ peer: sender, ...turn });
      const { payload, stage, segment } = message;
      const departedMs = clocks.note(member, message, clock.nowMs());
      let index = 0;
      const memory = {
        take: () =>
          into ??
          buffers.buffer(`from ${member}: ${stage} ${segment} ${length} ${(index += 1)}`, length),
        give() {},
      };
      const carrier = inward.get(member) ?? inlineCarrier;
      const isFitting = lengthsOf(payload).every((each) => each === length);
      const flats = isFitting
        ? await paused(
            carrier.unpack(payload, frames, payload.carrier === 'shm' ? undefined : memory),
          )
        : undefined;
      if (flats === undefined || flats === 'damaged') throw new MissingSlices([sender]);
      return { flats, departedMs, ...message };
    },
  };
}
