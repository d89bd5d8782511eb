/**
 * The live page of the run that this process coordinates: adds metrics that no file holds to those
 * from the run's files.
 */
import { type ThroughputUnit, throughputUnit } from '@lockstep/outputs/core';
import type { Logger, Recipe } from '@lockstep/shared';
import type { RunDirectory } from '../../storage/run/run-directory.ts';
import { type Rate, handleEvents } from '../run-events.ts';
import type { Status, WorkerStatus } from '../status.ts';
import { causeWords, runningMean, type WorkerTimes } from '../worker-times.ts';
import type { CurveStore } from '../../storage/run/curve-store.ts';
import { createLiveFeed } from './live-feed.ts';
import type { Head, PhaseTimes, ShownPart, WorkerRow } from './messages.ts';
import { pageRoutes } from './page-routes.ts';
import { createRunView } from './run-view.ts';

export interface LivePageOptions {
  readonly directory: Pick<RunDirectory, 'path' | 'history'>;
  readonly recipe: Recipe;
  readonly status: () => Status;
  readonly means: WorkerTimes['means'];
  readonly log: Logger;
}

export function createLivePage({ directory, recipe, status, means, log }: LivePageOptions) {
  const { speed } = directory.history;
  const stats = createLiveStats(throughputUnit(recipe), speed);
  const head = (): Partial<Head> => {
    const { runId, recipe, state, reason, step, steps, workers } = status();
    return {
      runId,
      recipe,
      reason,
      step,
      steps,
      state: state === 'done' ? 'finishing' : state,
      workersWanted: workers.wanted,
      workers: workers.each.map((worker) => ({ ...workerRow(worker), ...means(worker.name) })),
      ...stats.head(),
    };
  };
  const runs = [createRunView(directory.path, { head, speed })];
  const feed = createLiveFeed(runs, log.warn);
  return { stats, routes: pageRoutes(runs, feed), end: feed.end };
}

function workerRow({
  name,
  host,
  device,
  card = device,
  state,
  shardsCommitted,
  lateSeconds,
  lateBecause,
  quarantined,
}: WorkerStatus): WorkerRow {
  const late =
    lateBecause === null
      ? []
      : [`${((lateSeconds ?? 0) * 1000).toFixed(0)} ms late: ${causeWords[lateBecause]}`];
  return {
    name,
    host,
    device: card,
    state,
    shards: shardsCommitted,
    note: [...(quarantined ? ['In quarantine'] : []), ...late].join('. '),
  };
}

/**
 * Measures where the time of a round goes. Adds to the curve `speed` what the page's header and the
 * progress line show after each step.
 */
export function createLiveStats({ unit, perSample }: ThroughputUnit, speed: CurveStore) {
  const phases = new Map<string, PhaseTimes>();
  let latest: Rate = {};
  return {
    onEvent: handleEvents({
      'time-round'({ round: { phase }, seconds }) {
        const { idle, checkpoint, data, serialise, send, compute, wait, reduce, apply } = seconds;
        // Some parts are joined, so that the bar on the page stays readable.
        const now = {
          compute,
          wait,
          send: data + serialise + send,
          reduce,
          apply,
          between: idle + checkpoint,
        };
        const before = phases.get(phase)?.seconds;
        const means = Object.entries(now).map(([part, value]) => [
          part,
          runningMean(before?.[part as ShownPart], value),
        ]);
        phases.set(phase, { phase, seconds: Object.fromEntries(means) as PhaseTimes['seconds'] });
      },
      'report-step'({ line, rate }) {
        latest = rate;
        if (rate.imagesPerSecond !== undefined)
          speed.add(line.step, { [`${unit}PerSecond`]: rate.imagesPerSecond * perSample });
      },
    }),
    head(): Pick<Head, 'phases' | 'rate' | 'imagesPerSecond' | 'remainingSeconds'> {
      const { imagesPerSecond, remainingSeconds } = latest;
      const rate =
        imagesPerSecond === undefined
          ? undefined
          : { perSecond: imagesPerSecond * perSample, unit };
      return { rate, imagesPerSecond, remainingSeconds, phases: [...phases.values()] };
    },
  };
}
