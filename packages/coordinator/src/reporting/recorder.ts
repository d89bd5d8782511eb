/**
 * Turns the facts of training into metrics of rounds and steps, writes them to the run's files, and
 * passes them on to every reporter.
 */
import type { DatasetInfo } from '@lockstep/data';
import { type Clock, countRounds, type Recipe } from '@lockstep/shared';
import type { Checkpoint } from '../storage/checkpoint/header.ts';
import type { CheckpointWriter } from '../storage/checkpoint/writer.ts';
import type { Numerics } from '../planning/config-file.ts';
import type { NotFinite } from '../training/arithmetic/round.ts';
import { countSamples } from '../training/core/cursor.ts';
import { occasionalPhases, type Plan } from '../training/core/plan.ts';
import type { State } from '../training/core/state.ts';
import { epsilonAfter } from '../training/privacy/spent.ts';
import { type Fact, type RunSink, sinkOf } from './fact.ts';
import { createLogSink } from './log-sink.ts';
import { createLossLines } from './loss-lines.ts';
import type { Metrics } from './metrics/metrics.ts';
import { createProgressSink } from './progress-sink.ts';
import type { Progress } from './progress.ts';
import { createPreviewWriter, type PreviewWriterOptions } from './preview-writer.ts';
import { createStepStats, type PartialRecord } from './step-stats.ts';
import { createThroughput } from './throughput.ts';
import { createWorkerTimes } from './worker-times.ts';

export interface RecorderOptions extends PreviewWriterOptions {
  readonly plan: Plan;
  readonly recipe: Recipe;
  readonly dataset: Pick<DatasetInfo, 'count'>;
  /** Absent in a pool, which writes no checkpoints, as is `identity`. */
  readonly checkpoints?: CheckpointWriter | undefined;
  readonly metrics: Metrics;
  readonly progress: Progress;
  /** Further reporters: the live page, TensorBoard, a program that trains. */
  readonly sinks: readonly RunSink[];
  /**
   * The parts of its checkpoint that a resumed run records: the metrics of an incomplete step, and
   * the backend. Undefined for a new run.
   */
  readonly resumed: Pick<Checkpoint, 'partial' | 'backend'> | undefined;
  /**
   * Called once, by a run without a checkpoint, with the backend of its first worker and the
   * fingerprint of that worker's arithmetic.
   */
  readonly computesWith: (numerics: Numerics) => void;
  /** The fields that all checkpoints of the run have in common. */
  readonly identity?: Pick<Checkpoint, 'lockstepVersion' | 'run' | 'datasetSha256'> | undefined;
  readonly clock: Clock;
}

export type Recorder = ReturnType<typeof createRecorder>;

export function createRecorder(options: RecorderOptions) {
  const { plan, metrics, log, clock, directory } = options;
  const partial = options.resumed?.partial as PartialRecord | undefined;
  const stats = createStepStats(partial, clock.nowMs, occasionalPhases(plan.phases));
  const images = (steps: number): number => countSamples(plan.phases, plan.run.batchSize, steps);
  const throughput = createThroughput(images, clock.nowMs);
  const spent = epsilonAfter(plan);
  const times = createWorkerTimes(metrics, log, clock.nowMs);
  const roster = createRoster(options);
  const emit = (fact: Fact): void => {
    for (const sink of sinks) sink.emit(fact);
  };
  const previews = createPreviewWriter(options, emit);
  const losses = createLossLines(directory);
  let isLent = false;
  const own = sinkOf({
    begin({ task, cursor, ...fact }) {
      if (task !== 'gradient') return;
      isLent = fact.isLent === true;
      stats.beginRound();
      throughput.begin(cursor.step);
    },
    measure({ counts, computeSeconds }) {
      if (counts) stats.workerComputed(computeSeconds);
    },
    'spend-time': ({ part, seconds }) => stats.spent(part, seconds),
    'apply-round': ({ round, busy }) =>
      emit({ do: 'time-round', round, busy, seconds: stats.commit(round) }),
    'write-off'({ cursor: { step }, wasWrong }) {
      stats.abandonStep();
      if (wasWrong) losses.retractAfter(step);
    },
    'count-loan'({ outcome }) {
      if (outcome === 'complete' || outcome === 'recalled') losses.confirm();
    },
    skip: (fact) => stats.skip(fact.stats as NotFinite),
    'complete-step'({ cursor: { step } }) {
      const { record, seconds } = stats.completeStep();
      throughput.advance(step);
      const line = {
        step,
        images: images(step),
        ...record,
        ...(spent && { privacy: { epsilon: spent(step) } }),
      };
      if (!losses.add(line, isLent)) return;
      const rate = throughput.estimate(plan.totalSteps);
      emit({ do: 'report-step', line, images: line.images - images(step - 1), seconds, rate });
    },
    'save-grid': ({ step, generated }) => previews.write(step, generated as Float32Array),
    'write-checkpoint': (fact) => writeCheckpoint(fact, options, stats.record(), roster.backend()),
    'complete-evaluation': ({ line }) => directory.appendEvaluation(line),
    record: ({ entry }) => directory.appendEvent(entry),
  });
  // The times of a worker that leaves are counted before the metrics end its series.
  const reporters = [
    times,
    metrics,
    createLogSink(log, plan.isDriven),
    createProgressSink(options, throughput),
  ];
  const sinks: readonly RunSink[] = [own, ...reporters, roster, ...options.sinks];

  return {
    emit,
    standing: times.standing,
    means: times.means,
    /**
     * The metrics for summary.json. `shardsCommitted`: how many shards each worker computed for
     * weight updates in this process.
     */
    totals: (state: State) => ({
      ...throughput.totals(),
      backend: roster.backend(),
      shardsCommitted: roster.shardsCommitted(state),
    }),
    /**
     * Resolves when every preview is written, or has failed, and every reporter is closed.
     */
    async settled(): Promise<void> {
      await previews.settled();
      await Promise.all(sinks.map(async (sink) => sink.close?.()));
    },
  };
}

/**
 * Keeps the backend of the run, and how many shards each worker has computed for weight updates in
 * this process.
 */
function createRoster({ resumed, metrics, computesWith }: RecorderOptions) {
  let backend = resumed?.backend ?? '';
  if (backend !== '') metrics.runsOn(backend);
  const departed: Record<string, number> = {};
  return {
    ...sinkOf({
      record({ entry }) {
        if (entry.event === 'worker-joined' && backend === '') {
          metrics.runsOn((backend = entry.backend));
          computesWith(entry);
        }
        if (entry.event === 'worker-left')
          departed[entry.worker] = (departed[entry.worker] ?? 0) + entry.shardsCommitted;
      },
    }),
    backend: () => backend,
    shardsCommitted(state: State): Record<string, number> {
      const counts = { ...departed };
      for (const { name, shardsCommitted } of state.workers.values())
        counts[name] = (counts[name] ?? 0) + shardsCommitted;
      return counts;
    },
  };
}

function writeCheckpoint(
  { checkpoint, networks }: Extract<Fact, { do: 'write-checkpoint' }>,
  { plan, identity, checkpoints }: RecorderOptions,
  partial: PartialRecord,
  backend: string,
): void {
  const { cursor, versions, fingerprint, skippedRounds, isLast } = checkpoint;
  const changes = (plan.changes ?? []).filter(({ afterStep }) => afterStep <= cursor.step);
  const written: Checkpoint = {
    ...identity!,
    runId: plan.runId,
    cursor,
    roundsIntoStep: cursor.round - countRounds(plan.phases, cursor.step),
    ...(skippedRounds === 0 ? {} : { skippedRounds }),
    ...(changes.length === 0 ? {} : { changes }),
    backend,
    fingerprint,
    partial: { ...partial },
    networks: networks.map((network) => ({ ...network, version: versions[network.name]! })),
  };
  checkpoints!.write(written, isLast);
}
