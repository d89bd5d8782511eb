/**
 * A worker's part in a loan: for each round that it is handed, it computes its shards, adds up with
 * the others, and updates its replica.
 */
import {
  batchStats,
  type Clock,
  type Draft,
  type Loan,
  type RoundReport,
  shardSizes,
  splitFence,
  type StopCause,
  type Stopped,
} from '@lockstep/shared';
import type { Event, RoundOrder, Run } from '../../core/events.ts';
import { allReduce, type AllReduceResult } from '../../mesh/all-reduce.ts';
import { MissingSlices } from '../../mesh/inbox.ts';
import type { Group } from '../../mesh/group.ts';
import type { Mesh } from '../../mesh/mesh.ts';
import { createExchangeTimeout } from '../../mesh/exchange-timeout.ts';
import type { Observer } from '../../metrics/observer.ts';
import { type Replica, type ReplicaRound, ReplicasDiffer } from './replica.ts';

export interface LoanTools {
  readonly run: Pick<Run, 'batchSize' | 'shardCount'>;
  readonly mesh: Mesh | undefined;
  readonly clock: Clock;
  readonly observer: Observer;
  readonly emit: (event: Event) => void;
  /**
   * Moves the replica to the host if an error says that its GPU is full, and says whether it did.
   */
  readonly makeRoom: (error: unknown) => Promise<boolean>;
}

/** Thrown where the loan cannot go on. */
class LoanEnded extends Error {
  readonly why: StopCause;
  constructor(why: StopCause) {
    super(why);
    this.why = why;
  }
}

/** Before which round a member has stopped, and why. */
export type Halt = Pick<Stopped, 'round' | 'cause' | 'absent' | 'unreachableAt'>;

export type ActiveLoan = ReturnType<typeof createLoan>;

/** Creates a loan, which takes rounds at once, and trains when `train` is called. */
export function createLoan(order: Loan, clock: Clock) {
  const rounds = new Map<number, RoundOrder & { readonly receivedMs: number }>();
  let round = order.round;
  let ended: StopCause | undefined;
  let wake = (): void => {};

  async function nextRound(): Promise<NonNullable<ReturnType<typeof rounds.get>>> {
    // The report leaves, and messages come in.
    await new Promise<void>((goOn) => clock.after(0, goOn));
    const mayGoOn = (): boolean => ended !== undefined || rounds.has(round);
    while (!mayGoOn()) await new Promise<void>((goOn) => (wake = goOn));
    if (ended !== undefined) throw new LoanEnded(ended);
    const next = rounds.get(round)!;
    rounds.delete(round);
    return next;
  }

  async function trainUntilEnded(replica: Replica, tools: LoanTools): Promise<never> {
    const exchangeTimeout = createExchangeTimeout(order.timeoutMs);
    let group: Group | undefined;
    for (let idleSinceMs = clock.nowMs(); ; idleSinceMs = clock.nowMs()) {
      const next = await nextRound();
      const idleMs = clock.nowMs() - idleSinceMs;
      // Not sooner: a round is handed out when every member has the model.
      if (order.members.length > 1) group ??= await tools.mesh!.join(order);
      const startMs = clock.nowMs();
      const more = { replica, group, order, exchangeTimeout: exchangeTimeout.after, idleMs };
      const report = await trainRound(next, { ...tools, ...more });
      round += 1;
      exchangeTimeout.note(clock.nowMs() - startMs);
      tools.emit(report as RoundReport);
      if (next.isLast) throw new LoanEnded('complete');
    }
  }

  /** Why the loan has ended with this error. Throws one that ends the worker. */
  async function causeOf(error: unknown, { makeRoom }: LoanTools): Promise<Halt> {
    if (error instanceof LoanEnded) return { round, cause: error.why };
    if (error instanceof ReplicasDiffer) return { round, cause: 'differs' };
    // The coordinator recalls the others, and the next loan repeats this round.
    if (await makeRoom(error)) return { round, cause: 'recalled' };
    if (!(error instanceof MissingSlices)) throw error;
    const { absent, unreachableAt } = error;
    if (ended !== undefined && absent.length === 0) return { round, cause: ended };
    return { round, cause: 'absent', absent, ...(unreachableAt && { unreachableAt }) };
  }

  return {
    take(next: RoundOrder): void {
      if (next.round >= round) rounds.set(next.round, { ...next, receivedMs: clock.nowMs() });
      wake();
    },
    /** Has the loan end before its next round. Returns the round that may be under way. */
    end(why: StopCause): number {
      ended ??= why;
      wake();
      return round;
    },
    /** Trains until the loan ends, and says why it has. `replica` has resumed. */
    train: (replica: Replica, tools: LoanTools): Promise<Halt> =>
      trainUntilEnded(replica, tools).catch((error: unknown) => causeOf(error, tools)),
  };
}

interface RoundTools extends LoanTools {
  readonly replica: Replica;
  readonly group: Group | undefined;
  readonly order: Loan;
  /** How long to wait for other members, after computing for so long. */
  readonly exchangeTimeout: (computeMs: number) => number;
  readonly idleMs: number;
}

/** Throws `LoanEnded` or `MissingSlices`: the replica is as before then. */
async function trainRound(
  next: RoundOrder & { readonly receivedMs: number },
  tools: RoundTools,
): Promise<Draft<RoundReport>> {
  const { run, replica, order, clock, observer } = tools;
  const { round, phase, shards, samples, table, samplePosition, step, isMeasured, timed } = next;
  const startMs = clock.nowMs();
  const shardsMs: number[] = [];
  const shardDone = timed && ((): void => void shardsMs.push(clock.nowMs()));
  const own = await replica.gradient({
    round,
    phase,
    shards,
    samples,
    table,
    shardDone,
    ...(samplePosition === undefined ? {} : { samplePosition }),
  });
  const computedMs = clock.nowMs();
  observer.spent('compute', (computedMs - startMs) / 1000);
  let isSending = true;
  try {
    const { outcomes, reduceMs, sentBytes, waitedMs } = await addUp(
      own,
      round,
      tools,
      computedMs - startMs,
    );
    isSending = false;
    const exchangedMs = clock.nowMs();
    observer.spent('exchange', (exchangedMs - computedMs) / 1000);
    const { factor, loss, metrics } = batchStats(
      outcomes,
      shardSizes(run.batchSize, run.shardCount),
    );
    const update = {
      networks: order.updates[phase]!,
      step,
      factor,
      isMeasured,
      isNormInBlocks: order.isNormInBlocks,
    };
    const networks = Number.isFinite(loss) ? await own.update(update) : undefined;
    if (networks === undefined) throw new LoanEnded('not-finite');
    const endMs = clock.nowMs();
    observer.spent('load', (endMs - exchangedMs) / 1000);
    observer.answered('gradient');
    if (own.copiedBytes !== undefined) observer.copied(own.copiedBytes);
    const times = {
      received: next.receivedMs,
      started: startMs,
      weights: startMs,
      shards: shardsMs,
      computed: computedMs,
    };
    return {
      ...({
        type: 'report',
        ...splitFence(next).fence,
        loan: order.loan,
        loss,
        metrics,
        shards: shards.length,
        sentBytes,
      } as const),
      waitedSeconds: waitedMs.map((ms) => ms / 1000),
      networks: networks as RoundReport['networks'],
      seconds: {
        idle: tools.idleMs / 1000,
        compute: (computedMs - startMs) / 1000,
        exchange: (exchangedMs - computedMs) / 1000,
        reduce: reduceMs / 1000,
        apply: (endMs - exchangedMs) / 1000,
      },
      times: timed && { ...times, exchanged: exchangedMs, sent: endMs },
    };
  } finally {
    own.close(isSending);
  }
}

function addUp(
  { sums, outcomes }: ReplicaRound,
  round: number,
  { group, run, clock, exchangeTimeout }: RoundTools,
  computeMs: number,
): Promise<AllReduceResult> {
  if (group === undefined)
    return Promise.resolve({ outcomes, reduceMs: 0, sentBytes: 0, waitedMs: [] });
  const exchange = (): Promise<AllReduceResult> =>
    allReduce(group, sums!, { round, shardCount: run.shardCount, outcomes, nowMs: clock.nowMs });
  return group.within(round, exchangeTimeout(computeMs), exchange);
}
