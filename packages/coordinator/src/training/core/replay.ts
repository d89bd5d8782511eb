/**
 * Replays: one worker computes the batch of the next round eagerly, and says what it has seen. That
 * explains a NaN, or answers a callback's request. A replay changes nothing, and is tried only once.
 */
import { failedReplay, longestReplayMs, type Replay } from '@lockstep/shared';
import { checkpoint, finish } from './end.ts';
import { readyWorkers, type State } from './state.ts';

/** How long the coordinator waits for a replay. A worker gives up earlier, unless one kernel is slow. */
const replayTimeoutMs = 1.5 * longestReplayMs;

/** Has the rounds of this step replayed, or of the first after it that has not been handed out. */
export function requestReplay(state: State, step: number): void {
  const { plan, cursor, loan, task } = state;
  const hasBegun = task?.kind === 'gradient' || task?.kind === 'replay' || cursor.phase > 0;
  const firstFree = loan === undefined ? cursor.step + (hasBegun ? 1 : 0) : loan.fed.step + 1;
  // A replay would show what no epsilon covers.
  if (plan.run.privacy === undefined) state.replaySteps.add(Math.max(step, firstFree));
}

export function isReplayDue({ replaySteps, replayedRound, cursor, divergence }: State): boolean {
  return (
    divergence !== undefined || (replaySteps.has(cursor.step) && replayedRound !== cursor.round)
  );
}

/** When the replay under way is given up. */
export function replayDeadlineMs({ task }: State): number | undefined {
  return task?.kind === 'replay' ? task.sinceMs + replayTimeoutMs : undefined;
}

/** Ends the replay under way if it has its result, or will get none. */
export function settleReplay(state: State): void {
  const replay = resultOf(state);
  if (replay === undefined) return;
  const { cursor, divergence } = state;
  for (const { work } of state.workers.values()) if (work !== undefined) work.shards = [];
  state.task = undefined;
  state.replayedRound = cursor.round;
  if (divergence === undefined) state.effects.push({ do: 'report-replay', cursor, replay });
  else endAsDiverged(state, divergence, replay);
}

function resultOf(state: State): Replay | undefined {
  const { task, stopping, plan, nowMs } = state;
  if (task?.kind !== 'replay') return undefined;
  if (task.replay !== undefined) return task.replay;
  if (stopping !== undefined) return failedReplay('the run was stopped');
  if (readyWorkers(state).length < plan.minWorkers) return failedReplay('a worker was lost');
  return nowMs < replayDeadlineMs(state)!
    ? undefined
    : failedReplay(`it took more than ${replayTimeoutMs / 1000} s`);
}

export function endAsDiverged(state: State, reason: string, replay?: Replay): void {
  // A checkpoint may be overdue, because the previous one was still being written.
  if (state.checkpointDue) checkpoint(state);
  finish(state, { outcome: 'failed', reason, code: 'diverged', replay });
}
