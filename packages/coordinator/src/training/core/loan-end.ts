/**
 * The end of a loan. A round has only one possible sum, so every replica is a valid model, and any
 * of them can be returned. If no replica is left, or they differ (`replicas.ts`), the loan is
 * written off: the run rolls back to the coordinator's copy, and recomputes the same steps.
 */
import { formatsOf, msg, type Stopped, type UserMessage } from '@lockstep/shared';
import { assign, beginReturn } from './assign.ts';
import { isStepBoundary } from './cursor.ts';
import { commitLent, commitReported, feed, isHandedOut, memberTimeoutMs } from './loan.ts';
import { dismiss, removeWorker } from './membership.ts';
import { fenceOf } from './messages.ts';
import { beginProbes, describeUnreachable, hasFailedProbe } from './probes.ts';
import {
  awaitsChecksums,
  canReturn,
  compareStopped,
  describeDifference,
  isConfirmed,
} from './replicas.ts';
import { record, type LoanOutcome } from './reports.ts';
import { reachBoundary } from './rounds.ts';
import { judgeLending } from './slow-links.ts';
import {
  type Difference,
  type Loan,
  mayBeSending,
  readyWorkers,
  type State,
  type Worker,
} from './state.ts';
import { judgeReplica } from './verdicts.ts';

/**
 * Exponential backoff after loans that made no progress: the run uses a star for 1, 2, 4, ... times
 * the duration of the last loan, within these limits.
 */
const leastPauseMs = 1000;
const longestPauseMs = 600_000;

/** Advances a loan after every event: commits and hands out rounds, or asks for the model back. */
export function proceedWithLoan(state: State, loan: Loan): void {
  const { workers, stopping, nowMs } = state;
  const gone = loan.members.filter((worker) => workers.get(worker.peer) !== worker);
  for (const { replica } of gone) recall(state, loan, replica?.round);
  if (
    loan.members.some(({ leaving }) => leaving !== undefined) ||
    stopping !== undefined ||
    readyWorkers(state).length < state.plan.minWorkers
  )
    recall(state, loan);
  if (loan.stage === 'lending') judgeLending(state, loan);
  if (loan.stage === 'lending' && !loan.hasSlowLink) return;
  const isOpen = loan.stage === 'open' || loan.stage === 'last-step';
  const difference = loan.difference ?? (isOpen ? commitReported(state, loan) : undefined);
  if (difference !== undefined) return discard(state, loan, difference);
  // The rounds that are handed out already would wait for that link too.
  if (loan.hasSlowLink) recall(state, loan, state.cursor.round);
  else if (isOpen) {
    if (!isHandedOut(state, loan) || state.cursor.round < loan.fed.round) return feed(state, loan);
    loan.stage = 'complete';
  }
  // Wait for all checksums before comparing them: a majority may show which replica is wrong.
  const isWaiting = awaitsChecksums(state, loan);
  const mismatch = isWaiting ? undefined : compareStopped(loan);
  if (mismatch !== undefined) return discard(state, loan, mismatch);
  if (loan.returned !== undefined) return takeBack(state, loan);
  if (state.cursor.round === loan.start.cursor.round) return writeOff(state, loan, 'fruitless');
  if (stopping !== undefined && stopping.deadlineMs <= nowMs) {
    const why = `No worker has returned the model within ${state.plan.stopTimeoutMs / 1000} s (--stop-timeout).`;
    return writeOff(state, loan, 'lost', why);
  }
  if (isWaiting) return;
  const present = loan.members.filter((worker) => !gone.includes(worker));
  if (present.some((worker) => canReturn(state, worker))) {
    if (state.task === undefined) beginReturn(state);
    return assign(state);
  }
  if (!present.some(({ replica }) => replica?.isTraining))
    writeOff(state, loan, 'lost', 'All workers with a replica of the model are gone.');
}

/**
 * Tells the members to stop after the current round. `abandonsFrom` is the first round that some
 * member will not complete, so the others need not wait for it.
 */
function recall(state: State, loan: Loan, abandonsFrom = loan.fed.round): void {
  if (loan.stage === 'complete' || abandonsFrom >= loan.abandonsFrom) return;
  loan.stage = 'recalled';
  loan.abandonsFrom = abandonsFrom;
  for (const worker of loan.members) {
    if (state.workers.get(worker.peer) !== worker || worker.replica?.isTraining !== true) continue;
    worker.deadlineMs = Math.min(worker.deadlineMs, state.nowMs + state.plan.workerTimeoutMs);
    state.effects.push({
      do: 'send',
      message: { type: 'recall', ...fenceOf(state, worker.peer), loan: loan.id, abandonsFrom },
    });
  }
}

export function takeStopped(state: State, worker: Worker, stopped: Stopped): void {
  const { cause, round, hasReplica, checksum, absent = [] } = stopped;
  const { loan } = state;
  const replica = worker.replica!;
  const isCurrent = loan?.id === replica.loan;
  // A member that trained on after its loan had ended is not trusted: the others may have
  // overwritten the sums that it read.
  const isSound =
    hasReplica && round === replica.round && (isCurrent || round === replica.firstRound);
  replica.isTraining = false;
  replica.checksum = checksum;
  if (!isSound) worker.replica = undefined;
  if (cause === 'damaged') state.effects.push({ do: 'count-damaged', direction: 'sent' });
  if (!isCurrent) return;
  if (isSound && checksum !== undefined) {
    loan.stopped.push({ worker, round, checksum });
    loan.comparesUntilMs ??= state.nowMs + checksumWaitMs(state);
  }
  if (cause === 'differs') loan.difference ??= { among: [worker], wrong: [worker] };
  // The round is recomputed in a star, which then skips it or ends the run.
  if (cause === 'not-finite') state.starUntil = { ...state.starUntil, round: round + 1 };
  if (cause === 'absent') loan.trouble ??= describeAbsence(state, worker, stopped);
  if (cause === 'damaged') loan.trouble ??= `Tensors for worker ${worker.name} arrived damaged.`;
  for (const peer of absent) loan.absent.add(peer);
  if (stopped.unreachableAt !== undefined) {
    for (const peer of absent) worker.reached.delete(peer);
    beginProbes(state, worker);
  }
  const isComplete = isSound && isHandedOut(state, loan) && round === loan.fed.round;
  if (!isComplete) recall(state, loan, replica.round);
}

/**
 * How long the other members may take to stop after the first. At most half of `--stop-timeout`, so
 * that there is time left to fetch the model if one is frozen.
 */
function checksumWaitMs(state: State): number {
  return Math.min(memberTimeoutMs(state) + (state.computeMs ?? 0), state.plan.stopTimeoutMs / 2);
}

function describeAbsence(
  state: State,
  { name }: Worker,
  { absent = [], unreachableAt }: Stopped,
): UserMessage | string {
  const names = absent.flatMap((peer) => state.workers.get(peer)?.name ?? []).slice(0, 10);
  const others = names.length === 0 ? 'others' : `worker ${names.join(', ')}`;
  if (unreachableAt === undefined) return `Worker ${name} got no usable tensors from ${others}.`;
  const whose = names.length > 1 ? `, the address of ${names[0]}` : '';
  return describeUnreachable(name, `${others} at ${unreachableAt}${whose}`);
}

/** Writes off a loan whose replicas differ, and refuses the workers that are surely wrong. */
function discard(state: State, loan: Loan, difference: Difference): void {
  writeOff(state, loan, 'differed', describeDifference(difference));
  for (const worker of difference.wrong) judgeReplica(state, worker);
}

/**
 * Adopts the returned model, and commits the rounds by which its replica was ahead. Waits while a
 * checkpoint is reading the coordinator's copy.
 */
function takeBack(state: State, loan: Loan): void {
  if (state.modelHeldUntilMs !== undefined) return;
  const { worker, replica, payload } = loan.returned!;
  for (const [index, report] of replica.reports.entries()) {
    if (index > 0)
      state.effects.push({ do: 'begin', task: 'gradient', cursor: state.cursor, isLent: true });
    commitLent(state, [report]);
  }
  const updates = Object.fromEntries(
    Object.entries(state.versions).map(([name, version]) => [
      name,
      version - loan.start.versions[name]!,
    ]),
  );
  const isBeingSent = mayBeSending(state);
  // Only a loan to all workers resets the backoff. A smaller one may have had just those workers
  // that can reach each other.
  if (loan.members.length >= Math.min(readyWorkers(state).length, state.plan.run.shardCount))
    state.fruitlessLoans = 0;
  reportTrouble(state, loan);
  if (loan.members.length > 1 && !isConfirmed(loan, worker)) {
    const reason = `Worker ${worker.name} has returned the model. No other replica was left at the same step to compare it with.`;
    record(state, { event: 'loan-unchecked' }, reason);
  }
  state.effects.push({
    do: 'count-loan',
    outcome: loan.stage === 'complete' ? 'complete' : 'recalled',
  });
  state.effects.push({ do: 'take-back', cursor: state.cursor, payload, updates, isBeingSent });
}

function reportTrouble(state: State, { trouble, members }: Loan): void {
  // If a member has disconnected, that is already reported, and explains the failure.
  if (trouble !== undefined && members.every(({ peer }) => state.workers.has(peer)))
    record(state, { event: 'loan-recalled' }, trouble);
}

/**
 * Rolls back to where the loan began. `why` is the message for the log, if committed rounds are
 * lost or replicas differ.
 */
function writeOff(
  state: State,
  loan: Loan,
  outcome: Exclude<LoanOutcome, 'complete' | 'recalled'>,
  why?: string,
): void {
  const { cursor, versions } = loan.start;
  recall(state, loan, cursor.round);
  const lostSteps = state.cursor.step - cursor.step;
  state.cursor = cursor;
  Object.assign(state.versions, versions);
  if (why !== undefined) {
    const who = state.stopping === undefined ? 'Training' : 'A resumed run';
    const reason = `${why} ${who} goes on after step ${cursor.step}, and computes ${lostSteps === 1 ? 'a step' : `${lostSteps} steps`} again.`;
    record(state, { event: 'loan-lost', steps: lostSteps }, reason);
  } else if (state.fruitlessLoans === 0) reportTrouble(state, loan);
  if (state.stopping === undefined && state.starUntil.round <= cursor.round && !loan.hasSlowLink)
    pause(state, loan);
  state.effects.push(
    { do: 'count-loan', outcome },
    { do: 'write-off', cursor, wasWrong: outcome === 'differed' },
  );
}

/**
 * Falls back to a star for a while, once two loans in a row have made no progress. Otherwise the
 * run might never advance.
 */
function pause(
  state: State,
  { sinceMs, trouble = "The workers' replicas were lost repeatedly." }: Loan,
): void {
  const { cursor, nowMs } = state;
  state.fruitlessLoans += 1;
  if (!hasFruitlessLoans(state)) return;
  const pauseMs = Math.min(
    longestPauseMs,
    Math.max(leastPauseMs, nowMs - sinceMs) * 2 ** (state.fruitlessLoans - 2),
  );
  state.starUntil = { round: cursor.round + 1, ms: nowMs + pauseMs };
  const reason = msg`${trouble} The coordinator averages the gradients for the next ${Math.round(pauseMs / 1000)} s.`;
  record(state, { event: 'mesh-paused' }, reason);
}

function hasFruitlessLoans({ fruitlessLoans, choice }: State): boolean {
  return fruitlessLoans >= 2 && choice?.way === 'replicas';
}

export function isMeshPaused(state: State): boolean {
  return hasFruitlessLoans(state) || hasFailedProbe(readyWorkers(state));
}

/**
 * Ends a loan, once the coordinator's copy of the model is current again. Replicas that equal it
 * are kept for evaluations and the next loan.
 */
export function closeLoan(state: State): void {
  const { cursor, plan, loan } = state;
  state.loan = undefined;
  state.task = undefined;
  for (const worker of state.workers.values()) {
    const { replica, work, leaving } = worker;
    if (work !== undefined) work.shards = [];
    if (leaving !== undefined) {
      dismiss(state, worker.peer, '');
      removeWorker(state, worker.peer, 'left', leaving);
    } else if (replica?.isTraining !== false) continue;
    else if (replica.round !== cursor.round) worker.replica = undefined;
    // If `--wire` rounds weights, a replica computes with the rounded ones, but an evaluation needs
    // float32.
    else if (replica.loan === loan!.id && formatsOf(plan.run.wire).weight === undefined)
      Object.assign(worker.holds, state.versions);
  }
  if (
    state.stopping === undefined &&
    cursor.round > loan!.start.cursor.round &&
    isStepBoundary(state.plan, cursor)
  )
    reachBoundary(state);
}
