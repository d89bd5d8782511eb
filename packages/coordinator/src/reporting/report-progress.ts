/** The progress line, and the log's sentences about workers that the run waits for. */
import { throughputUnit } from '@lockstep/outputs/core';
import {
  type Clock,
  type Logger,
  nameFirst,
  type Recipe,
  runsInStep,
  type Timer,
} from '@lockstep/shared';
import type { DatasetInfo } from '@lockstep/data/core';
import { countSamples } from '../training/core/cursor.ts';
import { describe, preparingWorkers } from '../training/core/describe.ts';
import type { Plan } from '../training/core/plan.ts';
import { readyWorkers, type State } from '../training/core/state.ts';
import type { Callback } from './callback.ts';
import { handleEvents } from './run-events.ts';
import type { ProgressView } from './progress-line.ts';
import type { Progress } from './progress.ts';
import { createStallWatch, describeStall } from './stall.ts';
import type { Throughput } from './throughput.ts';

export interface ProgressOptions {
  readonly plan: Plan;
  readonly recipe: Recipe;
  readonly dataset: Pick<DatasetInfo, 'count'>;
  readonly progress: Progress;
  readonly log: Logger;
  readonly clock: Clock;
}

/**
 * Time after which the log names workers that still prepare. On a GPU whose driver compiles, this
 * takes a minute and looks like a fault.
 */
const preparingMs = 2000;

export function reportProgress(
  { plan, recipe, dataset, progress, log, clock }: ProgressOptions,
  throughput: Throughput,
): Callback {
  let state: State | undefined;
  // The core changes the state in place.
  let stage: State['stage'] | undefined;
  let awaitsSamples = false;
  const stats = {
    losses: {} as Record<string, number>,
    epsilon: undefined as number | undefined,
    learningRates: {} as Record<string, number>,
    evaluations: {} as Record<string, Readonly<Record<string, number>>>,
  };
  /** The time of the newest gradient of each phase. */
  const computeMs = new Map<number, number>();
  const logWait = createWaitLog(plan, log, clock);
  const stall = createStallWatch(clock, show);
  const epochs = (steps: number): number =>
    countSamples(plan.phases, plan.run.batchSize, steps) / dataset.count;
  function view(): ProgressView {
    const { step } = state!.cursor;
    const stalledMs = stall.stalledMs();
    const isTimed = plan.phases.every(
      (phase, index) => computeMs.has(index) || !runsInStep(phase, step),
    );
    const typicalMs = isTimed ? Math.max(0, ...computeMs.values()) : undefined;
    return {
      step,
      steps: plan.totalSteps,
      epoch: epochs(step),
      epochs: epochs(plan.totalSteps),
      counted: throughputUnit(recipe),
      ...throughput.estimate(plan.totalSteps),
      ...stats,
      workersLive: readyWorkers(state!).length,
      workersWanted: plan.workersWanted,
      waiting:
        stalledMs === undefined
          ? undefined
          : describeStall(state!, stalledMs, typicalMs, awaitsSamples),
    };
  }
  function show(): void {
    if (state?.stage === 'training' || state?.stage === 'starved')
      progress.update(view, clock.nowMs());
  }
  const moved = (): void => {
    // Late answers come after the end too.
    if (stage !== 'ended') stall.moved();
  };
  const onEvent = handleEvents({
    begin: moved,
    'await-samples': () => void (awaitsSamples = true),
    'receive-samples'() {
      awaitsSamples = false;
      moved();
    },
    measure({ task, phase, computeSeconds, counts }) {
      if (task === 'gradient' && counts) computeMs.set(phase, 1000 * computeSeconds);
      moved();
    },
    'time-round'({ round: { phase, loss, networks } }) {
      stats.losses[phase] = loss;
      for (const { name, learningRate } of networks)
        if (learningRate !== undefined) stats.learningRates[name] = learningRate;
    },
    'report-step': ({ line }) => void (stats.epsilon = line.privacy?.epsilon),
    'complete-evaluation'({ line }) {
      stats.evaluations[line.evaluation] = line.metrics;
    },
    'change-state'(event) {
      ({ state } = event);
      if (state.stage !== stage) logWait(state);
      if (state.stage === 'ended') stall.close();
      ({ stage } = state);
      show();
    },
  });
  return { onEvent };
}

/** Makes the function that logs what a run waits for. Call it when the run enters a stage. */
function createWaitLog({ workerCommand }: Plan, log: Logger, clock: Clock): (state: State) => void {
  let timer: Timer | undefined;
  return (state) => {
    const namePreparing = (): void => {
      const preparing = preparingWorkers(state);
      if (preparing.length === 0) timer = clock.after(preparingMs, namePreparing);
      else
        log.info(`Connected, and still compiling and checking the model: ${nameFirst(preparing)}.`);
    };
    timer?.cancel();
    if (state.stage !== 'gathering' && state.stage !== 'starved') return;
    // At the beginning, a run that starts its own workers needs no help.
    if (state.stage === 'starved' || workerCommand !== undefined) log.info(describe(state));
    timer = clock.after(preparingMs, namePreparing);
  };
}
