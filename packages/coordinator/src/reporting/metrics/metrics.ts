/**
 * The run's metrics for Prometheus, from its events. The number of label values that come from
 * outside is bounded.
 */
import {
  addProcessMetrics,
  createInstruments,
  createRegistry,
  type Instruments as InstrumentsOf,
  onScrape,
  protocolVersion,
} from '@lockstep/shared';
import type { RecordEntry } from '../../training/core/reports.ts';
import { isMeshPaused } from '../../training/core/loan-end.ts';
import type { Plan } from '../../training/core/plan.ts';
import type { State } from '../../training/core/state.ts';
import { countWorkers, workerStates } from '../../training/core/describe.ts';
import { type RunEvent, handleEvents } from '../run-events.ts';
import { metricTable, type Outcome, outcomes, phaseParts, topologies } from './table.ts';
import { createWorkerSeries } from './worker-series.ts';

type Instruments = InstrumentsOf<typeof metricTable>;

export interface MetricsOptions {
  readonly recipe: {
    readonly name: string;
    readonly networks: readonly string[];
    readonly phases: readonly string[];
  };
  readonly runId: string;
  readonly version: string;
  readonly seed: number;
  /** Whether there are metrics of the process as well (CPU, memory); default true. */
  readonly processMetrics?: boolean;
  readonly nowMs: () => number;
}

export type Metrics = ReturnType<typeof createMetrics>;

/**
 * Creates the metrics of a run. Each run has its own registry. Counters and histograms with known
 * labels begin at 0.
 */
export function createMetrics({
  recipe,
  runId,
  version,
  seed,
  processMetrics = true,
  nowMs,
}: MetricsOptions) {
  const registry = createRegistry();
  const instruments = createInstruments(metricTable, registry, recipe);
  instruments.buildInfo.set({ version, protocol: protocolVersion }, 1);
  if (processMetrics) addProcessMetrics(registry);
  const { join, leave, expire, ...workers } = createWorkerSeries(instruments, nowMs);
  let state: State | undefined;
  onScrape(registry, () => {
    expire();
    if (state !== undefined) showState(instruments, state);
  });
  const runsOn = (backend: string): void => {
    instruments.runInfo.reset();
    instruments.runInfo.set({ run_id: runId, recipe: recipe.name, seed, backend }, 1);
  };
  runsOn('');
  const endsAs = (found: Outcome | undefined): void => {
    for (const outcome of outcomes)
      instruments.runOutcome.set({ outcome }, outcome === found ? 1 : 0);
  };
  function record(entry: RecordEntry): void {
    if (entry.event === 'worker-joined') join(entry);
    else if (entry.event === 'worker-left') leave(entry);
    else if (entry.event === 'worker-quarantined') instruments.workerQuarantines.inc();
    else if (entry.event === 'audit-differs') instruments.auditDifferences.inc();
    else if (entry.event === 'worker-wrong') instruments.workersWrong.inc();
    else if (entry.event === 'loan-lost') instruments.stepsLost.inc(entry.steps);
  }
  const training = trainingMetrics(instruments, recipe.phases);
  return {
    registry,
    instruments,
    runsOn,
    endsAs,
    /** `step`: the number of steps that are done already. */
    planned(plan: Pick<Plan, 'term' | 'totalSteps' | 'workersWanted'>, step: number): void {
      instruments.coordinatorTerm.set(plan.term);
      instruments.runStep.set(step);
      instruments.runPlannedSteps.set(plan.totalSteps);
      instruments.workersWanted.set(plan.workersWanted);
      endsAs(undefined);
    },
    onEvent: (event: RunEvent): void => {
      if (event.do === 'change-state') ({ state } = event);
      else if (event.do === 'record') record(event.entry);
      else training(event);
    },
    ...workers,
  };
}

function trainingMetrics(
  instruments: Instruments,
  phases: readonly string[],
): (event: RunEvent) => void {
  const isExported = firstNames();
  const isEvaluated = firstNames();
  return handleEvents({
    'time-round'({ round: { phase, loss, networks, metrics }, seconds }) {
      // The parts are differences of times, and prom-client throws if a counter would decrease.
      for (const part of phaseParts)
        instruments.phaseTime.inc({ phase, part }, Math.max(0, seconds[part]));
      for (const { name: network, gradientNorm, learningRate, updateNorm } of networks) {
        instruments.loss.set({ phase, network }, loss);
        instruments.gradientNorm.set({ phase, network }, gradientNorm);
        if (learningRate !== undefined) instruments.learningRate.set({ network }, learningRate);
        if (updateNorm !== undefined) instruments.updateNorm.set({ phase, network }, updateNorm);
      }
      for (const [name, value] of Object.entries(metrics))
        if (isExported(phase, name)) instruments.recipeMetric.set({ phase, name }, value);
    },
    'report-step'({ line, images, seconds, rate }) {
      instruments.runStep.set(line.step);
      if (line.privacy !== undefined)
        instruments.privacyEpsilon.set({ kind: 'spent' }, line.privacy.epsilon);
      instruments.steps.inc();
      instruments.images.inc(images);
      instruments.stepDuration.observe(seconds);
      if (rate.remainingSeconds !== undefined) instruments.runRemaining.set(rate.remainingSeconds);
    },
    'complete-evaluation'({ line: { evaluation, metrics } }) {
      for (const [name, value] of Object.entries(metrics))
        if (isEvaluated(evaluation, name))
          instruments.evaluationMetric.set({ evaluation, name }, value);
    },
    'written-checkpoint'({ bytes, seconds }) {
      instruments.checkpointSize.set(bytes);
      instruments.checkpointDuration.observe(seconds);
      instruments.checkpointLastSuccess.set(Date.now() / 1000);
    },
    'fail-checkpoint': () => instruments.checkpointFailures.inc({}),
    'move-bytes': ({ carrier, direction, bytes }) =>
      instruments.transferredBytes.inc({ carrier, direction }, bytes),
    refuse: ({ code }) => instruments.workerRefusals.inc({ code }),
    'count-nonfinite': ({ cursor }) =>
      instruments.nonFiniteRounds.inc({ phase: phases[cursor.phase]! }),
    'count-reassigned': ({ shards }) => instruments.shardsReassigned.inc(shards),
    'count-copied': ({ shards }) => instruments.shardsCopied.inc(shards),
    'count-audited': ({ shards }) => instruments.shardsAudited.inc(shards),
    'count-loan': ({ outcome }) => instruments.loans.inc({ outcome }),
    'time-transfer': ({ direction, seconds }) =>
      instruments.modelTransferTime.inc({ direction }, seconds),
    'count-dropped': ({ reason }) => instruments.resultsDropped.inc({ reason }),
    'count-damaged': ({ direction }) => instruments.damagedMessages.inc({ direction }),
  });
}

function showState(instruments: Instruments, state: State): void {
  instruments.runStage.reset();
  instruments.runStage.set({ stage: state.stage }, 1);
  for (const way of topologies)
    instruments.topology.set({ way }, state.choice?.way === way ? 1 : 0);
  instruments.meshPaused.set(isMeshPaused(state) ? 1 : 0);
  const counts = countWorkers(state);
  for (const each of workerStates) instruments.workers.set({ state: each }, counts[each]);
}

/**
 * Makes the function that says whether a metric's name is one of the first 32 that a phase or an
 * evaluation reports.
 */
function firstNames(): (owner: string, name: string) => boolean {
  const known = new Map<string, Set<string>>();
  return (owner, name) => {
    const names = known.get(owner) ?? new Set();
    known.set(owner, names);
    if (names.size < 32) names.add(name);
    return names.has(name);
  };
}
