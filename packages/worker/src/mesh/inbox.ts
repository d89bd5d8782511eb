/**
 * Messages from other members of a loan. They may arrive before this worker waits for them, and
 * before it knows of their loan.
 */
import {
  decode,
  type PeerId,
  type Pieces,
  type ServerTransport,
  type Slices,
  slices as schema,
} from '@lockstep/shared';

/**
 * Thrown if the `absent` members have sent nothing usable. If the list is empty, this worker ended
 * the wait itself.
 */
export class MissingSlices extends Error {
  readonly absent: readonly PeerId[];
  /** The address of the first absent member, if connecting to it failed. */
  readonly unreachableAt: string | undefined;
  constructor(absent: readonly PeerId[], unreachableAt?: string) {
    super(`No all-reduce slices received from: ${absent.join()}`);
    this.unreachableAt = unreachableAt;
    this.absent = absent;
  }
}

export interface ReceivedSlices {
  readonly message: Slices;
  readonly frames: readonly Pieces[];
}

export type LoanId = Pick<Slices, 'runId' | 'term' | 'loan'>;
type Place = Pick<Slices, 'peer' | 'round' | 'stage' | 'segment'>;

/**
 * The most messages that are buffered before they are awaited. The oldest is dropped. The limit
 * matters because, without keys, anyone can send them.
 */
const maximumEarly = 8192;

const keyOf = ({ runId, term, loan, peer, round, stage, segment }: LoanId & Place): string =>
  `${runId} ${term} ${loan} ${round} ${stage} ${segment} ${peer}`;

export function createInbox(server: Pick<ServerTransport, 'serve'>) {
  const early = new Map<string, ReceivedSlices>();
  const waiting = new Map<
    string,
    {
      readonly peer: PeerId;
      readonly take: (arrived: ReceivedSlices) => void;
      readonly fail: (error: Error) => void;
    }
  >();
  /**
   * The current loan: the members that have disconnected since it began, and the error that has
   * ended all waits.
   */
  let current:
    | { readonly id: LoanId; readonly lost: Set<PeerId>; failure?: MissingSlices }
    | undefined;
  let arrivals = 0;

  const absent = (): PeerId[] => [...new Set([...waiting.values()].map(({ peer }) => peer))];
  function fail(peers: readonly PeerId[], unreachableAt?: string): void {
    if (current === undefined) return;
    current.failure ??= new MissingSlices(peers, unreachableAt);
    for (const wait of waiting.values()) wait.fail(current.failure);
    waiting.clear();
  }

  server.serve({
    message(peer, pieces) {
      const arrived = decode(schema, pieces);
      if (!arrived.ok || arrived.message.peer !== peer) return;
      const key = keyOf(arrived.message);
      const wait = waiting.get(key);
      if (waiting.delete(key)) arrivals += 1;
      if (wait !== undefined) return wait.take(arrived);
      early.set(key, arrived);
      if (early.size > maximumEarly) early.delete(early.keys().next().value!);
    },
    down(peer) {
      current?.lost.add(peer);
      if (absent().includes(peer)) fail([peer]);
    },
  });

  return {
    /** The members that are waited for. */
    absent,
    /** How many messages have come that were waited for. */
    arrivals: (): number => arrivals,
    /**
     * Ends every wait of the loan with an error that names these members, also waits that begin
     * later.
     */
    fail,
    throwIfFailed(): void {
      if (current?.failure !== undefined) throw current.failure;
    },
    begin(id: LoanId): void {
      fail([]);
      current = { id, lost: new Set() };
    },
    /**
     * Drops what has come for earlier rounds and loans: repeated messages, and those that came too
     * late.
     */
    forgetBefore(round: number): void {
      const { id } = current!;
      for (const [key, { message }] of early) {
        const order = message.term - id.term || message.loan - id.loan || message.round - round;
        if (message.runId !== id.runId || order < 0) early.delete(key);
      }
    },
    /** Resolves with a member's message. Rejects with `MissingSlices`. */
    expect(place: Place): Promise<ReceivedSlices> {
      const { id, lost } = current!;
      const key = keyOf({ ...id, ...place });
      const arrived = early.get(key);
      if (arrived === undefined && lost.has(place.peer)) fail([place.peer]);
      if (current!.failure !== undefined) return Promise.reject(current!.failure);
      if (early.delete(key)) return Promise.resolve(arrived!);
      return new Promise((take, reject) =>
        waiting.set(key, { peer: place.peer, take, fail: reject }),
      );
    },
  };
}

export type Inbox = ReturnType<typeof createInbox>;
