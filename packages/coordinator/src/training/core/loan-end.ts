/**
 * The end of a loan. A round has one possible sum, so every replica is whole, and any of them can
 * return the model. If none is left, the loan is written off: the run goes back to the
 * coordinator's copy, and computes the same steps again.
 */
import { formatsOf, type PeerId } from '@lockstep/shared';
import { assign, beginReturn } from './assign.ts';
import { isStepBoundary } from './cursor.ts';
import type { Event } from './events.ts';
import { commitLent, commitReported, feed, isHandedOut } from './loan.ts';
import { dismiss, fenceOf, removeWorker } from './membership.ts';
import { reachBoundary } from './rounds.ts';
import { canReturn, type Loan, readyWorkers, type State, type Worker } from './state.ts';

/**
 * After loans that gained nothing, the run goes on in a star: for 1, 2, 4, ... times what the last
 * one cost, and at most so long.
 */
const [leastPauseMs, longestPauseMs] = [1000, 600_000];

/** Takes a loan on after every event: commits and hands out rounds, or has the model returned. */
export function proceedWithLoan(state: State, loan: Loan): void {
  const isWhole = loan.members.every(
    (worker) => state.workers.get(worker.peer) === worker && worker.leaving === undefined,
  );
  if (
    !isWhole ||
    state.stopping !== undefined ||
    readyWorkers(state).length < state.plan.minWorkers
  )
    recall(state, loan);
  if (loan.stage === 'open' || loan.stage === 'last-step') {
    if (!commitReported(state, loan))
      return writeOff(
        state,
        loan,
        'Replicas of the model differ: check the memory of these machines.',
      );
    if (!isHandedOut(loan) || state.cursor.round < loan.fed.round) return feed(state, loan);
    loan.stage = 'complete';
    for (const { replica } of loan.members) replica!.isTraining = false;
  }
  if (loan.returned !== undefined) return takeBack(state, loan);
  if (state.cursor.round === loan.start.cursor.round) return writeOff(state, loan);
  const members = loan.members.filter((worker) => state.workers.get(worker.peer) === worker);
  if (members.some((worker) => canReturn(state, worker))) {
    if (state.task === undefined) beginReturn(state);
    return assign(state);
  }
  if (!members.some(({ replica }) => replica?.isTraining))
    writeOff(state, loan, 'No worker is left that has the model.');
  else if (state.stopping !== undefined && state.stopping.deadlineMs <= state.nowMs)
    writeOff(state, loan, 'No worker has returned the model in time.');
}

/** Has the members stop wherever they are. */
function recall(state: State, loan: Loan): void {
  if (loan.stage === 'recalled' || loan.stage === 'complete') return;
  loan.stage = 'recalled';
  for (const worker of loan.members) {
    if (state.workers.get(worker.peer) !== worker || worker.replica?.isTraining !== true) continue;
    worker.deadlineMs = Math.min(worker.deadlineMs, state.nowMs + state.plan.workerTimeoutMs);
    state.effects.push({
      do: 'send',
      message: { type: 'recall', ...fenceOf(state, worker.peer), loan: loan.id },
    });
  }
}

export function takeStopped(
  state: State,
  worker: Worker,
  { cause, round, hasReplica, absent = [] }: Extract<Event, { type: 'stopped' }>,
): void {
  const { loan } = state;
  const replica = worker.replica!;
  const isCurrent = loan?.id === replica.loan;
  // Once a loan has ended, the others write over the sums that a late member may still have read.
  const isSound =
    hasReplica && round === replica.round && (isCurrent || round === replica.firstRound);
  replica.isTraining = false;
  if (!isSound) worker.replica = undefined;
  if (cause === 'damaged') state.effects.push({ do: 'count-damaged', direction: 'sent' });
  if (!isCurrent) return;
  // The star repeats such a round, and leaves it out or ends the run.
  if (cause === 'not-finite') state.starUntil = { ...state.starUntil, round: round + 1 };
  if (cause === 'absent') loan.trouble ??= describeAbsence(state, worker, absent);
  if (cause === 'damaged') loan.trouble ??= `Tensors for worker ${worker.name} arrived damaged.`;
  recall(state, loan);
}

function describeAbsence(state: State, { name }: Worker, absent: readonly PeerId[]): string {
  const names = absent.flatMap((peer) => state.workers.get(peer)?.name ?? []).slice(0, 10);
  return `Worker ${name} got no usable tensors from ${names.length === 0 ? 'others' : `worker ${names.join(', ')}`}.`;
}

/**
 * Takes the model that a replica has returned, with the rounds that it was ahead, unless a
 * checkpoint still reads the coordinator's copy.
 */
function takeBack(state: State, loan: Loan): void {
  if (state.modelHeldUntilMs !== undefined) return;
  const { reports, payload } = loan.returned!;
  for (const [index, report] of reports.entries()) {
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
  const isBeingSent = [...state.workers.values()].some(
    ({ work, replica }) => work !== undefined || replica?.isTraining === true,
  );
  // Not after a loan to some of the workers: they may be those that can reach each other.
  if (loan.members.length >= Math.min(readyWorkers(state).length, state.plan.run.shardCount))
    state.fruitlessLoans = 0;
  reportTrouble(state, loan);
  state.effects.push({ do: 'take-back', cursor: state.cursor, payload, updates, isBeingSent });
}

function reportTrouble(state: State, { trouble, members }: Loan): void {
  // A member whose connection is lost is reported as that.
  if (trouble !== undefined && members.every(({ peer }) => state.workers.has(peer)))
    state.effects.push({
      do: 'record',
      entry: { event: 'loan-recalled', reason: trouble, round: state.cursor.round },
    });
}

/**
 * Goes back to where the loan began. `why`: what people are told, if committed rounds are lost or
 * replicas differ.
 */
function writeOff(state: State, loan: Loan, why?: string): void {
  recall(state, loan);
  const { cursor, versions } = loan.start;
  const lostSteps = state.cursor.step - cursor.step;
  state.cursor = cursor;
  Object.assign(state.versions, versions);
  if (why !== undefined) {
    const reason = `${why} Training goes on after step ${cursor.step}, and computes ${lostSteps === 1 ? 'a step' : `${lostSteps} steps`} again.`;
    state.effects.push({
      do: 'record',
      entry: { event: 'loan-lost', reason, steps: lostSteps, round: cursor.round },
    });
  } else if (state.fruitlessLoans === 0) reportTrouble(state, loan);
  if (state.stopping === undefined && state.starUntil.round <= cursor.round) pause(state, loan);
  state.effects.push({ do: 'write-off', cursor });
}

/**
 * Has the run go on in a star for a while, from the second loan in a row that gained nothing:
 * otherwise it might never advance.
 */
function pause(
  state: State,
  { sinceMs, trouble = 'Replicas are lost again and again.' }: Loan,
): void {
  const { cursor, nowMs } = state;
  state.fruitlessLoans += 1;
  if (state.fruitlessLoans < 2) return;
  const pauseMs = Math.min(
    longestPauseMs,
    Math.max(leastPauseMs, nowMs - sinceMs) * 2 ** (state.fruitlessLoans - 2),
  );
  state.starUntil = { round: cursor.round + 1, ms: nowMs + pauseMs };
  const reason = `${trouble} The coordinator averages the gradients for the next ${Math.round(pauseMs / 1000)} s.`;
  state.effects.push({
    do: 'record',
    entry: { event: 'mesh-paused', reason, round: cursor.round },
  });
}

/**
 * The coordinator's copy is the model again. Replicas that equal it serve evaluations and the next
 * loan; the others are forgotten.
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
    // Where `--wire` rounds weights, a replica computes with others than an evaluation needs.
    else if (replica.loan === loan!.id && formatsOf(plan.run.wire).weight === undefined)
      Object.assign(worker.holds, state.versions);
  }
  if (
    state.stopping === undefined &&
    cursor.round > loan!.start.cursor.round &&
    isStepBoundary(cursor)
  )
    reachBoundary(state);
}
