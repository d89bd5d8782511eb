/**
 * A worker's training loop in a loan. In each round it computes its shards' gradients, all-reduces
 * them with the other members, and updates its replica.
 */
import {
  batchStats,
  type Clock,
  type Draft,
  type Loan,
  type Logger,
  maximumRoundsAhead,
  type RoundReport,
  shardSizes,
  splitFence,
  type StopCause,
  type Stopped,
} from '@lockstep/shared';
import type { Event, RoundOrder, Run } from '../../core/events.ts';
import { allReduce, type AllReduceResult, type Round } from '../../mesh/all-reduce.ts';
import { MissingSlices } from '../../mesh/inbox.ts';
import type { Group } from '../../mesh/group.ts';
import type { Mesh } from '../../mesh/mesh.ts';
import { createExchangeTimeout, type ExchangeTimeout } from '../../mesh/exchange-timeout.ts';
import type { Observer } from '../../metrics/observer.ts';
import { type Replica, ReplicasDiffer } from '../replica-interface.ts';

export interface LoanTools {
  readonly run: Pick<Run, 'batchSize' | 'shardCount'>;
  readonly mesh: Mesh | undefined;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observer: Observer;
  readonly emit: (event: Event) => void;
  /**
   * Moves the replica to the host if an error says that its GPU is full, and says whether it did.
   */
  readonly makeRoom: (error: unknown) => Promise<boolean>;
}

/**
 * A sole member reports the rounds of so long a time in one message. For a small model, a message
 * costs both sides more than its round. Meanwhile the member reads nothing, so a RECALL waits as long.
 */
const longestUnreportedMs = 8;
/** With fewer rounds in its queue, a member reports at once, so that it gets more before it runs out. */
const fewestQueuedRounds = 3;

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

/** Creates a loan. It queues rounds from the start, and trains on them once `train` is called. */
export function createLoan(order: Loan, clock: Clock) {
  const rounds = new Map<number, RoundOrder & { readonly receivedMs: number }>();
  let round = order.round;
  let ended: StopCause | undefined;
  let wake = (): void => {};
  const unreported: Draft<RoundReport>[] = [];

  function sendReports({ emit }: LoanTools): void {
    for (const report of joinReports(unreported.splice(0))) emit(report);
  }

  async function nextRound(): Promise<NonNullable<ReturnType<typeof rounds.get>>> {
    // Yield to the event loop, so that the report is sent and new messages are read.
    if (unreported.length === 0) await new Promise<void>((goOn) => clock.after(0, goOn));
    const mayGoOn = (): boolean => ended !== undefined || rounds.has(round);
    while (!mayGoOn()) await new Promise<void>((goOn) => (wake = goOn));
    if (ended !== undefined) throw new LoanEnded(ended);
    const next = rounds.get(round)!;
    rounds.delete(round);
    return next;
  }

  async function trainUntilEnded(replica: Replica, tools: LoanTools): Promise<never> {
    const timeout = createExchangeTimeout(order.timeoutMs);
    let group: Group | undefined;
    let reportDueMs = -Infinity;
    for (let idleSinceMs = clock.nowMs(); ; idleSinceMs = clock.nowMs()) {
      const next = await nextRound();
      const idleMs = clock.nowMs() - idleSinceMs;
      // Connect to the others only now: the first round shows that every member has the model.
      if (order.members.length > 1) group ??= await tools.mesh!.join(order);
      const startMs = clock.nowMs();
      const whole = [...order.updates.keys()].filter((phase) => group?.hasBuckets(phase) === false);
      const report = await trainRound(next, { ...tools, replica, group, order, timeout, idleMs });
      for (const phase of whole.filter((each) => group!.hasBuckets(each)))
        tools.log.debug(
          `The gradients of ${order.updates[phase]!.join(' and ')} are now sent in buckets, during the backward pass.`,
        );
      round += 1;
      timeout.note(clock.nowMs() - startMs);
      unreported.push(report);
      // The timeline of `--trace` sets the clocks by the arrival of each report.
      const mayWait =
        group === undefined &&
        next.timed !== true &&
        rounds.size >= fewestQueuedRounds &&
        unreported.length <= maximumRoundsAhead &&
        clock.nowMs() < reportDueMs;
      if (!mayWait) {
        sendReports(tools);
        reportDueMs = clock.nowMs() + longestUnreportedMs;
      }
      if (next.isLast) throw new LoanEnded('complete');
    }
  }

  /**
   * Translates an error into the reason why the loan has ended. Rethrows errors that are fatal for
   * the worker.
   */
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
    /**
     * Trains until the loan ends, and returns why it did. `replica.resume` must have been called.
     */
    train: (replica: Replica, tools: LoanTools): Promise<Halt> =>
      trainUntilEnded(replica, tools)
        .finally(() => sendReports(tools))
        .catch((error: unknown) => causeOf(error, tools)),
  };
}

interface RoundTools extends LoanTools {
  readonly replica: Replica;
  readonly group: Group | undefined;
  readonly order: Loan;
  readonly timeout: ExchangeTimeout;
  readonly idleMs: number;
}

/** Trains one round. If it throws `LoanEnded` or `MissingSlices`, the replica is unchanged. */
async function trainRound(
  next: RoundOrder & { readonly receivedMs: number },
  tools: RoundTools,
): Promise<Draft<RoundReport>> {
  const { run, replica, group, order, clock, observer, timeout } = tools;
  const { shardCount } = run;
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
    inBuckets: group?.hasBuckets(phase),
    // An all-reduce exchanges slices of dense sums.
    takesSparse: group === undefined,
    ...(samplePosition === undefined ? {} : { samplePosition }),
  });
  let isSending = true;
  try {
    const onComputed = (): void => observer.spent('compute', (clock.nowMs() - startMs) / 1000);
    const part = {
      round,
      phase,
      shardCount,
      outcomes: own.outcomes,
      startMs,
      timeout,
      onComputed,
      onDelay: order.wantsDelays && delaySender(next, startMs, own.compileSeconds, tools),
      nowMs: clock.nowMs,
    };
    const exchange = group === undefined ? alone(part) : await allReduce(group, own.sums!, part);
    isSending = false;
    const exchangedMs = clock.nowMs();
    observer.spent('exchange', (exchangedMs - exchange.computedMs) / 1000);
    const { factor, loss, ...stats } = batchStats(
      exchange.outcomes,
      shardSizes(run.batchSize, shardCount),
    );
    const { updates } = order;
    const update = { networks: updates[phase]!, step, factor, isMeasured };
    const networks = Number.isFinite(loss) ? await own.update(update) : undefined;
    if (networks === undefined) throw new LoanEnded('not-finite');
    const endMs = clock.nowMs();
    observer.spent('load', (endMs - exchangedMs) / 1000);
    observer.answered('gradient');
    if (own.copied !== undefined) observer.copied(own.copied);
    const times = timesOf(exchange, {
      received: next.receivedMs,
      started: startMs,
      shards: shardsMs,
      exchanged: exchangedMs,
      sent: endMs,
    });
    return {
      type: 'report',
      ...splitFence(next).fence,
      loan: order.loan,
      loss,
      ...stats,
      shards: shards.length,
      compileSeconds: own.compileSeconds,
      sentBytes: exchange.sentBytes,
      waitedSeconds: exchange.waitedMs.map((ms) => ms / 1000),
      networks: networks as RoundReport['networks'],
      seconds: secondsOf(times, tools.idleMs, exchange.reduceMs),
      times: timed && times,
    };
  } finally {
    own.close(isSending);
  }
}

/** Returns the function that tells the coordinator of an all-reduce that takes long. */
function delaySender(
  next: RoundOrder,
  startMs: number,
  compileSeconds: number | undefined,
  { emit }: RoundTools,
): Round['onDelay'] {
  return ({ computedMs, waitedMs }) =>
    emit({
      type: 'delay',
      ...splitFence(next).fence,
      loan: next.loan,
      shards: next.shards.length,
      ...(compileSeconds && { compileSeconds }),
      seconds: { compute: (computedMs - startMs) / 1000 },
      waitedSeconds: waitedMs.map((ms) => ms / 1000),
    });
}

/** The times of a round, for the timeline. */
function timesOf<Own extends { readonly started: number }>(
  { firstBucketMs, computedMs }: AllReduceResult,
  own: Own,
) {
  const firstBucket = firstBucketMs !== undefined && { firstBucket: firstBucketMs };
  return { ...own, weights: own.started, ...firstBucket, computed: computedMs };
}

/** The durations of a round's parts. */
function secondsOf(
  {
    started,
    computed,
    exchanged,
    sent,
  }: Record<'started' | 'computed' | 'exchanged' | 'sent', number>,
  idleMs: number,
  reduceMs: number,
): RoundReport['seconds'] {
  return {
    idle: idleMs / 1000,
    compute: (computed - started) / 1000,
    exchange: (exchanged - computed) / 1000,
    reduce: reduceMs / 1000,
    apply: (sent - exchanged) / 1000,
  };
}

/** Stands in for the all-reduce when a loan has only one member. */
function alone({ outcomes, nowMs, onComputed }: Round): AllReduceResult {
  onComputed?.();
  return {
    outcomes,
    firstBucketMs: undefined,
    computedMs: nowMs(),
    reduceMs: 0,
    sentBytes: 0,
    waitedMs: [],
  };
}

/** Puts the reports of consecutive rounds into as few messages as possible. */
function joinReports(reports: readonly Draft<RoundReport>[]): RoundReport[] {
  const [first, ...others] = reports;
  if (first === undefined) return [];
  // The predictions of several rounds might not fit into one message.
  if (first.predictions !== undefined)
    return reports.map((each) => ({ ...each, later: [] }) as RoundReport);
  const later = others.map((each) => {
    const { loan: _, ...figures } = splitFence(each).rest;
    return figures;
  });
  return [(later.length === 0 ? first : { ...first, later }) as RoundReport];
}
