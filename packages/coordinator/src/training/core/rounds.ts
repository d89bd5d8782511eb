/**
 * Commits a round, and decides what follows: the next round, an evaluation, a grid, a checkpoint,
 * the end of the run.
 */
import {
  advance,
  firstEvaluation,
  isDue,
  isGridDue,
  isStepBoundary,
  nextEvaluation,
} from './cursor.ts';
import { checkpoint, finish } from './end.ts';
import type { Event } from './events.ts';
import { mayBeSending, type State } from './state.ts';

/** How long an update of the weights waits for a checkpoint to read the model: 3 GB at 10 MB/s. */
const modelHoldMs = 300_000;

/**
 * Requests the optimizer step once every shard is done, unless a checkpoint has to read the model
 * first.
 */
export function commitOrWait(state: State): void {
  const { cursor, nowMs } = state;
  const task = state.task!;
  if (state.modelHeldUntilMs === undefined && !state.bestDue) {
    const heldMs = nowMs - (task.heldSinceMs ?? nowMs);
    state.effects.push({ do: 'commit', cursor, isBeingSent: mayBeSending(state), heldMs });
  } else task.heldSinceMs ??= nowMs;
}

export function commitRound(state: State): void {
  countUpdate(state);
  endRound(state);
}

/** Raises the versions of the networks that the round under way updates. */
export function countUpdate({ plan, cursor, versions }: State): void {
  for (const network of plan.phases[cursor.phase]!.updates)
    versions[network] = versions[network]! + 1;
}

export function endRound(state: State): void {
  advanceRound(state);
  state.task = undefined;
  if (isStepBoundary(state.plan, state.cursor)) reachBoundary(state);
}

export function advanceRound(state: State): void {
  state.cursor = advance(state.plan, state.cursor);
  state.mayLeaveGpus = false;
  if (isStepBoundary(state.plan, state.cursor))
    state.effects.push({ do: 'complete-step', cursor: state.cursor });
}

/** Begins what is due after a step. The coordinator has the model. */
export function reachBoundary(state: State): void {
  state.evaluation = firstEvaluation(state.plan, state.cursor);
  state.gridDue = isGridDue(state.plan, state.cursor);
  completeBoundary(state);
}

/**
 * Goes on after a batch of an evaluation: with the next batch, with training, or with the end of
 * the run.
 */
export function continueEvaluation(
  state: State,
  { isBest, stopsEarly, refusal }: Extract<Event, { type: 'tallied' }>,
): void {
  if (refusal !== undefined) {
    checkpoint(state);
    return finish(state, { outcome: 'failed', ...refusal });
  }
  if (isBest === true) state.bestDue = true;
  if (stopsEarly === true) {
    state.plan = { ...state.plan, totalSteps: state.cursor.step };
    state.gridDue = isGridDue(state.plan, state.cursor);
  }
  state.evaluation = nextEvaluation(state.plan, state.evaluation!);
  state.task = undefined;
  completeBoundary(state);
}

/**
 * Writes a checkpoint if one is due, or ends the run: between two steps, once evaluations and the
 * grid are done.
 */
export function completeBoundary(state: State): void {
  const { plan, cursor, nowMs } = state;
  if (state.evaluation !== undefined || state.gridDue) return;
  if (cursor.step >= plan.totalSteps)
    return finish(state, {
      outcome: 'completed',
      reason: `All ${plan.totalSteps} steps are done.`,
    });
  const { checkpointEverySteps, checkpointEveryMs = Infinity } = plan;
  if (
    isDue(plan, cursor, checkpointEverySteps) ||
    nowMs - state.checkpointedMs >= checkpointEveryMs
  )
    state.checkpointDue = true;
  state.bestHeldUntilMs =
    state.bestDue && state.checkpointUnderway ? nowMs + modelHoldMs : undefined;
  if (state.checkpointDue || state.bestDue) beginCheckpoint(state);
}

/** Has a checkpoint written while the run goes on, unless one is under way. */
export function beginCheckpoint(state: State): void {
  const { nowMs } = state;
  if (state.checkpointUnderway) return;
  state.checkpointDue = false;
  state.bestDue = false;
  state.checkpointUnderway = true;
  state.checkpointedMs = nowMs;
  state.modelHeldUntilMs = nowMs + modelHoldMs;
  checkpoint(state, false);
}
