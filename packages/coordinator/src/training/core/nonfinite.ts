/** Training rounds whose loss or gradient is not finite. */
import { valuesAfter } from '../../options/changes.ts';
import { checkpoint, finish } from './end.ts';
import type { Event } from './events.ts';
import { endRound } from './rounds.ts';
import type { State } from './state.ts';

/**
 * Recomputes the round once, since a worker may be to blame. If it fails again, `--on-nonfinite`
 * decides.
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
    effects.push({
      do: 'record',
      entry: {
        event: 'round-repeated',
        reason: `${reason} The batch is computed once more.`,
        round,
      },
    });
    return;
  }
  const { changes = [], run } = state.plan;
  if ((valuesAfter(changes, cursor.step).onNonfinite ?? run.onNonfinite) !== 'skip') {
    // A checkpoint may be overdue, because the previous one was still being written.
    if (state.checkpointDue) checkpoint(state);
    return finish(state, { outcome: 'failed', reason, code: 'diverged' });
  }
  state.skippedRounds += 1;
  effects.push({ do: 'skip', stats });
  const sentence = `${reason} The batch is skipped (--on-nonfinite skip).`;
  effects.push({ do: 'record', entry: { event: 'round-skipped', reason: sentence, round } });
  endRound(state);
}
