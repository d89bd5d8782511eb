/** Messages with slices from other workers. They may arrive before this worker knows of the exchange that they belong to. */
import { decode, type PeerId, type Pieces, type ServerTransport, type Slices, slices as schema } from '@lockstep/shared';

/** Members of an exchange (`absent`) did not send their slices, or the coordinator's own slices arrived damaged. */
export class MissingSlices extends Error {
  readonly absent: readonly PeerId[] | 'damaged';
  constructor(absent: readonly PeerId[] | 'damaged') {
    super(`No slices: ${String(absent)}`);
    this.absent = absent;
  }
}

export interface Arrived {
  readonly message: Slices;
  readonly frames: readonly Pieces[];
}

/** Which exchange a segment belongs to, and its number there. A segment is the part of a slice that one message carries. */
export type SegmentId = Pick<Slices, 'runId' | 'term' | 'exchange' | 'segment'>;

export type Expected = ReturnType<typeof expectFrom>;

/** Most messages kept for exchanges that have not begun here: without keys, strangers can send them. */
const maximumEarly = 4096;

export function createInbox(server: Pick<ServerTransport, 'serve'>) {
  /** Messages for exchanges that this worker has not begun: the newest one by segment and sender. */
  const early = new Map<string, { readonly sender: PeerId; readonly arrived: Arrived }>();
  const expecting = new Set<Expected>();

  function take(sender: PeerId, arrived: Arrived): void {
    for (const each of expecting) if (each.take(sender, arrived)) return;
    const key = `${arrived.message.segment} ${sender}`;
    const before = early.get(key)?.arrived.message;
    if (before === undefined ? early.size < maximumEarly : isNewer(arrived.message, before)) early.set(key, { sender, arrived });
  }

  server.serve({
    message(peer, pieces) {
      const arrived = decode(schema, pieces);
      if (arrived.ok && arrived.message.peer === peer) take(peer, arrived);
    },
    down(peer) {
      for (const each of expecting) if (each.absent().includes(peer)) each.fail([peer]);
    },
  });

  return {
    take,
    /** Ends every wait for slices with an error. */
    abandon(): void {
      for (const each of expecting) each.fail([]);
    },
    expect(segmentId: SegmentId, peers: readonly PeerId[]): Expected {
      const expected = expectFrom(segmentId, peers);
      expecting.add(expected);
      const end = (): void => void expecting.delete(expected);
      expected.messages.then(end, end);
      for (const [key, { sender, arrived }] of early)
        if (expected.take(sender, arrived) || isNewer(segmentId, arrived.message)) early.delete(key);
      return expected;
    },
  };
}

function expectFrom(segmentId: SegmentId, peers: readonly PeerId[]) {
  const arrived = new Map<PeerId, Arrived>();
  const absent = (): PeerId[] => peers.filter((peer) => !arrived.has(peer));
  let resolve!: (messages: ReadonlyMap<PeerId, Arrived>) => void;
  let reject!: (error: MissingSlices) => void;
  const messages = new Promise<ReadonlyMap<PeerId, Arrived>>((...settle) => ([resolve, reject] = settle));
  if (peers.length === 0) resolve(arrived);
  return {
    /** Resolves with the messages of all peers for this segment. Rejects with `MissingSlices`. */
    messages,
    absent,
    /** Ends the wait with an error that names the missing peers. Has no effect once all messages are here. */
    fail: (missing: readonly PeerId[]): void => void (absent().length > 0 && reject(new MissingSlices(missing))),
    /** Takes a message if it belongs to this segment and comes from one of the peers. Returns whether it does. */
    take(sender: PeerId, each: Arrived): boolean {
      const { runId, term, exchange, segment } = each.message;
      const isHere =
        runId === segmentId.runId && term === segmentId.term && exchange === segmentId.exchange && segment === segmentId.segment;
      if (!isHere || !peers.includes(sender)) return false;
      arrived.set(sender, each);
      if (absent().length === 0) resolve(arrived);
      return true;
    },
  };
}

/** Whether `one` belongs to a later exchange than `than`. */
function isNewer(one: SegmentId, than: SegmentId): boolean {
  if (one.runId !== than.runId) return true;
  return one.term === than.term ? one.exchange > than.exchange : one.term > than.term;
}
