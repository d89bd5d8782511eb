/**
 * The lane of the timeline that shows steps, their rounds, and the wait for the last worker of each
 * round.
 */
import type { Effect } from '../../training/core/events.ts';
import type { Plan } from '../../training/core/plan.ts';
import type { Arguments, Lane, TraceFile } from './trace-file.ts';

export const steps: Lane = { process: 1, thread: 1 };

export function createRoundLane(file: TraceFile, { phases }: Plan) {
  let stepStartMs: number | undefined;
  /**
   * Completed steps, and the time, when the timeline began to leave out steps; undefined while it
   * shows them.
   */
  let hidden: { readonly step: number; readonly startMs: number } | undefined;
  let begun:
    | { readonly startMs: number; assignedMs: number; answeredMs: number; last: string }
    | undefined;
  const end = (name: string, endMs: number, args: Arguments): void => {
    if (begun === undefined) return;
    const { startMs, assignedMs, answeredMs, last } = begun;
    file.span(steps, name, startMs, endMs, args);
    // If shards were assigned again after the last answer, nobody waited for it.
    if (answeredMs >= assignedMs) file.span(steps, 'wait', assignedMs, answeredMs, { last });
    begun = undefined;
  };
  return {
    /**
     * Shows a step on the timeline, or leaves it out. Successive steps that are left out become one
     * span.
     */
    show(isShown: boolean, step: number, atMs: number) {
      if (!isShown) hidden ??= { step, startMs: atMs };
      else if (hidden !== undefined) {
        file.span(steps, `steps ${hidden.step + 1} to ${step}, not shown`, hidden.startMs, atMs);
        hidden = undefined;
      }
    },
    answered(worker: string, atMs: number) {
      if (begun !== undefined) [begun.answeredMs, begun.last] = [atMs, worker];
    },
    effect(effect: Effect, startMs: number, endMs: number) {
      switch (effect.do) {
        case 'begin':
          begun = { startMs, assignedMs: endMs, answeredMs: -Infinity, last: '' };
          if (effect.task === 'gradient') stepStartMs ??= startMs;
          return;
        case 'assign':
          if (begun !== undefined) begun.assignedMs = endMs;
          return;
        case 'commit':
        case 'commit-lent': {
          const { step, phase, round } = effect.cursor;
          return end(phases[phase]!.name, endMs, { step: step + 1, round });
        }
        case 'take-back':
          return end('return', startMs, { round: effect.cursor.round });
        case 'tally':
          return end('evaluation', endMs, { step: effect.step, start: effect.batch.start });
        case 'save-grid':
          return end('grid', endMs, { step: effect.step });
        case 'complete-step':
          file.span(steps, `step ${effect.cursor.step}`, stepStartMs ?? startMs, endMs);
          stepStartMs = undefined;
          return;
        default:
      }
    },
  };
}
