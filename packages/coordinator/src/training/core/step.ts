/**
 * The coordinator's state machine: one event in, effects out. `handle` applies the event to the
 * state, and `proceed` decides what to do next.
 *
 * Workers join and leave in `membership.ts`, and a new run chooses among them in `election.ts`.
 * They get shards in `assign.ts`, usually those that `ahead.ts` has announced, and their results
 * arrive in `answers.ts`. A round ends in `rounds.ts`, and the run in `end.ts`. If `lending.ts`
 * chooses replicas, rounds run in `loan.ts`, and `loan-end.ts` takes the model back.
 */
import type { Failure } from '@lockstep/shared';
import { assign, beginTask } from './assign.ts';
import { type PeerEvent, senderOf, takeResult, takeSegment } from './answers.ts';
import { undecidedAudit } from './audit.ts';
import { isLastOfEvaluation } from './cursor.ts';
import {
  checkpoint,
  finish,
  finishIfMissplit,
  finishToRenewKey,
  finishToReplan,
  hasOtherDevices,
  needsNewKey,
} from './end.ts';
import type { Effect, Event } from './events.ts';
import { endWaiting, failForWorkers, startIfComplete, waitForWorkers } from './gathering.ts';
import { awaitsProbes, mayLend } from './lending.ts';
import { closeLoan, proceedWithLoan, takeStopped } from './loan-end.ts';
import { beginLoan, takeFed, takeReceived, takeReport } from './loan.ts';
import { nextLendingCheckMs, takeDelay } from './slow-links.ts';
import {
  admit,
  defer,
  dismiss,
  greet,
  greetDeferred,
  refuse,
  removeLateWorkers,
  removeWorker,
  takeLeave,
  takeRead,
} from './membership.ts';
import { takeNeed } from './needs.ts';
import { repeatOrSkip } from './nonfinite.ts';
import { idleIfDone, takeRequest } from './requests.ts';
import { nextLateMs } from './pace.ts';
import { takeProbed } from './probes.ts';
import { replayDeadlineMs, requestReplay, settleReplay } from './replay.ts';
import {
  beginCheckpoint,
  commitOrWait,
  commitRound,
  completeBoundary,
  continueEvaluation,
} from './rounds.ts';
import { isIdle, readyWorkers, type State } from './state.ts';
import { describeDisagreement } from './verdicts.ts';

export function step(state: State, event: Event, nowMs: number): Effect[] {
  state.nowMs = nowMs;
  state.effects = [];
  if (state.stage !== 'ended') {
    handle(state, event);
    proceed(state);
  } else if (event.type === 'hello' && !state.isPaused)
    dismiss(state, event.peer, 'The run has ended.', true);
  return state.effects;
}

function handle(state: State, event: Event): void {
  switch (event.type) {
    case 'hello':
      if (defer(state, event)) return;
      state.spawnGaveUp = undefined;
      return hasOtherDevices(state, event) ? finishToReplan(state, event) : greet(state, event);
    case 'result':
      return takeResult(state, event);
    case 'model':
      return takeSegment(state, event);
    case 'need':
      return takeNeed(state, event);
    case 'fed':
      return takeFed(state, event);
    case 'loan-ended':
      return closeLoan(state);
    case 'malformed':
      return refuse(state, event.peer, event.code, event.reason);
    case 'down':
      return removeWorker(state, event.peer, 'disconnected', 'its connection was lost');
    case 'committed':
      state.freeBytes = event.freeBytes ?? state.freeBytes;
      return commitRound(state);
    case 'diverged':
      return repeatOrSkip(state, event);
    case 'tallied':
      return continueEvaluation(state, event);
    case 'checkpoint-taken':
      state.modelHeldUntilMs = undefined;
      return;
    case 'checkpoint-requested':
      state.checkpointDue = true;
      // A run that waits for workers completes no step, and its model is at rest.
      if (isWaiting(state) && state.loan === undefined && state.fingerprint !== undefined)
        beginCheckpoint(state);
      return;
    case 'replay-requested':
      return requestReplay(state, event.step);
    case 'replay-cancelled':
      return void state.replaySteps.delete(event.step);
    case 'checkpoint-settled':
      state.checkpointUnderway = false;
      // The best step can still be saved, since no round has been committed after it.
      if (state.bestDue) completeBoundary(state);
      return;
    case 'effect-failed':
      // No checkpoint: the effect may have changed a part of the weights.
      return finish(state, { outcome: 'failed', ...event });
    case 'stop':
      state.stopping ??= { ...event, deadlineMs: state.nowMs + state.plan.stopTimeoutMs };
      return;
    case 'spawn-gave-up':
      state.spawnGaveUp = failureIn(event);
      return;
    case 'worker-given-up':
      state.givenUp.push(failureIn(event));
      return;
    case 'memory-lacked':
      state.hasLackedMemory = true;
      return;
    case 'request':
      return takeRequest(state, event);
    case 'tick':
      return expire(state);
    default:
      return hear(state, event);
  }
}

function failureIn({ code, reason, parts }: Failure): Failure {
  return { code, reason, ...(parts && { parts }) };
}

/** Handles a worker's message that answers no WORK. */
function hear(
  state: State,
  event: Exclude<PeerEvent, { type: 'result' | 'model' | 'need' }>,
): void {
  const worker = senderOf(state, event);
  if (worker === undefined) return;
  switch (event.type) {
    case 'ready':
      if (finishIfMissplit(state, event.split)) return;
      if (needsNewKey(state, event)) return finishToRenewKey(state, event);
      admit(state, worker, event);
      return greetDeferred(state);
    case 'received':
      return takeReceived(state, worker, event);
    case 'report':
      return takeReport(state, worker, event);
    case 'stopped':
      return takeStopped(state, worker, event);
    case 'delay':
      return takeDelay(state, worker, event);
    case 'probed':
      return takeProbed(state, worker, event);
    case 'read':
      return takeRead(state, worker, event);
    case 'leave':
      return takeLeave(state, worker, event);
  }
}

function expire(state: State): void {
  removeLateWorkers(state);
  if (state.modelHeldUntilMs !== undefined && state.modelHeldUntilMs <= state.nowMs) {
    state.modelHeldUntilMs = undefined;
    state.effects.push({ do: 'give-up-checkpoint' });
  }
  if (state.bestHeldUntilMs !== undefined && state.bestHeldUntilMs <= state.nowMs) {
    state.bestHeldUntilMs = undefined;
    state.bestDue = false;
  }
  if (isWaiting(state) && state.joinDeadlineMs <= state.nowMs) endWaiting(state);
}

/**
 * When the core's earliest deadline is, and so the next `tick` is due; undefined if there is none.
 */
export function nextDeadlineMs(state: State): number | undefined {
  const deadlines = [...state.workers.values()]
    .filter((worker) => !isIdle(worker))
    .map((worker) => worker.deadlineMs);
  if (isWaiting(state)) deadlines.push(state.joinDeadlineMs);
  for (const untilMs of [
    state.stopping?.deadlineMs,
    state.loan?.comparesUntilMs,
    state.probesUntilMs,
    replayDeadlineMs(state),
    nextLendingCheckMs(state),
  ])
    if (untilMs !== undefined && untilMs > state.nowMs) deadlines.push(untilMs);
  if (state.stage === 'gathering') deadlines.push(state.regatherDeadlineMs ?? Infinity);
  const earliest = Math.min(
    ...deadlines,
    nextLateMs(state) ?? Infinity,
    state.modelHeldUntilMs ?? Infinity,
    state.bestHeldUntilMs ?? Infinity,
  );
  return earliest === Infinity ? undefined : earliest;
}

function isWaiting({ stage }: State): boolean {
  return stage === 'gathering' || stage === 'starved';
}

/**
 * Advances the run after every event: begins the next task, assigns waiting shards, and completes a
 * task whose shards are done.
 */
function proceed(state: State): void {
  settleReplay(state);
  if (state.stage === 'ended') return;
  if (state.loan !== undefined) return proceedWithLoan(state, state.loan);
  if (state.stopping !== undefined) {
    checkpoint(state);
    return finish(state, { outcome: 'stopped', ...state.stopping });
  }
  // The exit of a local worker may be noticed before its connection closes, so wait for both.
  if (state.spawnGaveUp !== undefined && state.workers.size === 0)
    return failForWorkers(state, state.spawnGaveUp);
  const ready = readyWorkers(state).length;
  if (!isWaiting(state) && ready < state.plan.minWorkers) waitForWorkers(state);
  if (isWaiting(state)) startIfComplete(state, ready);
  if (state.stage !== 'training' || idleIfDone(state)) return;
  if (state.task === undefined && mayLend(state)) {
    beginLoan(state);
    return proceed(state);
  }
  if (state.task === undefined && awaitsProbes(state)) return;
  if (state.task === undefined) beginTask(state);
  assign(state);
  const undecided = undecidedAudit(state);
  if (undecided !== undefined) {
    checkpoint(state);
    return finish(state, {
      outcome: 'failed',
      reason: describeDisagreement(state, undecided),
      code: 'audit-failed',
    });
  }
  if (state.task?.shards.every((shard) => shard === 'done')) completeTask(state);
}

/**
 * Ends a task whose shards are all done: updates the weights, adds up an evaluation's batch, or
 * passes generated samples on.
 */
function completeTask(state: State): void {
  const { cursor, evaluation: batch, task } = state;
  switch (task!.kind) {
    case 'gradient':
      return commitOrWait(state);
    case 'evaluate':
      state.effects.push({
        do: 'tally',
        batch: batch!,
        step: cursor.step,
        isLast: isLastOfEvaluation(state.plan, batch!),
      });
      return;
    case 'return':
    case 'replay':
      return;
    case 'generate':
      state.effects.push(
        state.requestedGeneration === undefined
          ? { do: 'save-grid', step: cursor.step, generated: task!.generated }
          : { do: 'deliver', generated: task!.generated },
      );
      state.task = undefined;
      state.requestedGeneration = undefined;
      state.gridDue = false;
      completeBoundary(state);
      proceed(state);
  }
}
