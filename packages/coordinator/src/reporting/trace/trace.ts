/**
 * The timeline of a run, for `--trace`: the work of the coordinator and of every worker on one
 * clock. docs/guides/monitoring.md explains the lanes.
 */
import { join } from 'node:path';
import type { Clock, Logger, PeerId } from '@lockstep/shared';
import type { Effect } from '../../training/core/events.ts';
import type { Plan } from '../../training/core/plan.ts';
import type { Trace } from '../../training/observers.ts';
import { createRoundLane, steps } from './round-lane.ts';
import { createTraceFile, type Lane, type TraceFile } from './trace-file.ts';
import { createWorkerLanes } from './worker-lanes.ts';

export interface TraceOptions {
  readonly plan: Plan;
  readonly directory: string;
  readonly clock: Clock;
  readonly log: Logger;
}

/**
 * Number of steps at the start that the timeline shows in full. Every span costs the coordinator
 * time, and a long run repeats itself: after the first hundred steps, the last ten of every
 * thousand are shown. Grids, evaluations and events are always shown.
 */
const firstSteps = 100;
const everySteps = 1000;
const shownSteps = 10;
/** Actions of the coordinator that the timeline leaves out together with their steps. */
const ofRounds: ReadonlySet<Effect['do']> = new Set([
  'begin',
  'assign',
  'measure',
  'accept',
  'commit',
  'feed',
  'commit-lent',
  'complete-step',
]);

const loop: Lane = { process: 1, thread: 2 };

export function createTrace({ plan, directory, clock, log }: TraceOptions): Trace {
  const name = plan.term === 1 ? 'trace.json' : `trace.term-${plan.term}.json`;
  const file = createTraceFile(join(directory, name), { clock, log });
  file.group(1, 'coordinator', ['steps', 'loop']);
  const workers = createWorkerLanes(file, plan);
  const rounds = createRoundLane(file, plan);
  let startStep: number | undefined;
  let isShowing = true;
  const isShown = ({ do: kind }: Effect): boolean => isShowing || !ofRounds.has(kind);
  function begin({ task, cursor }: Extract<Effect, { do: 'begin' }>, atMs: number): void {
    startStep ??= cursor.step;
    const done = cursor.step - startStep;
    const wasShowing = isShowing;
    isShowing =
      task !== 'gradient' || done < firstSteps || done % everySteps >= everySteps - shownSteps;
    if (isShowing && !wasShowing) workers.resume();
    if (task === 'gradient') rounds.show(isShowing, cursor.step, atMs);
  }
  return {
    get isShowing() {
      return isShowing;
    },
    event(event, atMs) {
      const late = workers.event(event, atMs);
      if (late !== undefined) rounds.answered(late, atMs);
    },
    sending: workers.sending,
    wants: (effect) => effect.do === 'begin' || isShown(effect),
    effect(effect, startMs, endMs) {
      if (effect.do === 'begin') begin(effect, startMs);
      if (!isShown(effect)) return;
      traceLoop(file, effect, startMs, endMs, workers.nameOf);
      workers.effect(effect, startMs);
      rounds.effect(effect, startMs, endMs);
    },
    close: file.close,
  };
}

/** Adds the work of the coordinator's event loop to the timeline. */
function traceLoop(
  file: TraceFile,
  effect: Effect,
  startMs: number,
  endMs: number,
  nameOf: (peer: PeerId) => string,
): void {
  switch (effect.do) {
    case 'assign': {
      const { to, workId, shards, sends } = effect;
      return file.span(loop, 'assign', startMs, endMs, {
        worker: nameOf(to),
        workId,
        shards,
        sends,
      });
    }
    case 'accept':
      return file.span(loop, 'reduce', startMs, endMs, {
        shards: effect.outcomes.map(({ shard }) => shard),
      });
    case 'commit':
      return file.span(loop, 'apply', startMs, endMs, { round: effect.cursor.round });
    case 'lend':
      return file.span(loop, 'lend', startMs, endMs, {
        worker: nameOf(effect.to),
        sendsModel: effect.message.sendsModel === true,
      });
    case 'feed':
      return file.span(loop, 'hand out', startMs, endMs, { round: effect.cursor.round });
    case 'take-back':
      return file.span(loop, 'take back', startMs, endMs, { round: effect.cursor.round });
    case 'checkpoint':
      return file.instant(steps, 'checkpoint', startMs, { step: effect.cursor.step });
    case 'save-grid':
      return file.span(loop, 'draw grid', startMs, endMs, { step: effect.step });
    case 'record':
      return file.instant(steps, effect.entry.event, startMs, effect.entry);
    default:
  }
}
