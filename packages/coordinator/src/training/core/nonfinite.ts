/** Training rounds whose loss or gradient is not finite. */
import { valuesAfter } from '../../options/changes.ts';
import { beginTask } from './assign.ts';
import type { Event } from './events.ts';
import { endAsDiverged } from './replay.ts';
import { record } from './reports.ts';
import { endRound } from './rounds.ts';
import type { State } from './state.ts';

/** Whether the round under way is left out if it turns out not to be finite now. */
export function wouldSkip({ plan, cursor, repeatedRound }: State): boolean {
  const policy = valuesAfter(plan.changes ?? [], cursor.step).onNonfinite ?? plan.run.onNonfinite;
  return repeatedRound === cursor.round && policy === 'skip';
}

/**
 * Recomputes the round once, since a worker may be to blame. If it fails again, `--on-nonfinite`
 * decides. Before the run ends, a replay looks for the cause.
 */
export function repeatOrSkip(
  state: State,
  { reason, stats }: Extract<Event, { type: 'diverged' }>,
): void {
  const { cursor, effects } = state;
  const { round } = cursor;
  if (state.repeatedRound !== round) {
    state.repeatedRound = round;
    state.task = undefined;
    effects.push({ do: 'count-nonfinite', cursor });
    return record(state, { event: 'round-repeated' }, `${reason} The batch is computed once more.`);
  }
  if (!wouldSkip(state)) {
    if (state.plan.run.privacy !== undefined) return endAsDiverged(state, reason);
    state.divergence = reason;
    return beginTask(state);
  }
  state.skippedRounds += 1;
  effects.push({ do: 'skip', stats });
  const sentence = `${reason} The batch is skipped (--on-nonfinite skip).`;
  record(state, { event: 'round-skipped' }, sentence);
  endRound(state);
}
