/**
 * The callback that writes the run's files: losses, evaluations, events, previews and checkpoints.
 * It also derives the events of whole rounds and steps, and emits them for the other callbacks.
 */
import { type Clock, countRounds, settlePrecision } from '@lockstep/shared';
import type { Checkpoint } from '../storage/checkpoint/header.ts';
import type { CheckpointWriter } from '../storage/checkpoint/writer.ts';
import type { NotFinite } from '../training/arithmetic/round.ts';
import { countSamples } from '../training/core/cursor.ts';
import { occasionalPhases, type Plan } from '../training/core/plan.ts';
import { epsilonAfter } from '../training/privacy/spent.ts';
import { type RunEvent, handleEvents } from './run-events.ts';
import { createLossLines } from './loss-lines.ts';
import { createPreviewWriter, type PreviewWriterOptions } from './preview-writer.ts';
import { createStepStats, type PartialRecord } from './step-stats.ts';
import { createThroughput } from './throughput.ts';

export interface RecorderOptions extends PreviewWriterOptions {
  readonly plan: Plan;
  /** Absent in a pool, which writes no checkpoints, as is `identity`. */
  readonly checkpoints?: CheckpointWriter | undefined;
  /**
   * The parts of its checkpoint that a resumed run records: the metrics of an incomplete step, and
   * the backend. Undefined for a new run.
   */
  readonly resumed: Pick<Checkpoint, 'partial' | 'backend'> | undefined;
  /** The backend of the run's workers, for its checkpoints. */
  readonly backend: () => string;
  /** The fields that all checkpoints of the run have in common. */
  readonly identity?: Pick<Checkpoint, 'lockstepVersion' | 'run' | 'datasetSha256'> | undefined;
  readonly clock: Clock;
}

export function createRecorder(options: RecorderOptions, emit: (event: RunEvent) => void) {
  const { plan, clock, directory } = options;
  const partial = options.resumed?.partial as PartialRecord | undefined;
  const stats = createStepStats(partial, clock.nowMs, occasionalPhases(plan.phases));
  const images = (steps: number): number => countSamples(plan.phases, plan.run.batchSize, steps);
  const throughput = createThroughput(images, clock.nowMs);
  const spent = epsilonAfter(plan);
  const previews = createPreviewWriter(options, emit);
  const losses = createLossLines(directory);
  let isLent = false;
  const onEvent = handleEvents({
    begin({ task, cursor, ...event }) {
      if (task !== 'gradient') return;
      isLent = event.isLent === true;
      stats.beginRound();
      throughput.begin(cursor.step);
    },
    measure({ task, counts, computeSeconds }) {
      if (counts && task !== 'replay') stats.workerComputed(computeSeconds);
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
    skip: (event) => stats.skip(event.stats as NotFinite),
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
    'write-checkpoint': (event) =>
      writeCheckpoint(event, options, stats.record(), options.backend()),
    'written-checkpoint': ({ path, isKept }) =>
      directory.appendEvent({ event: 'checkpoint', path, kept: isKept }),
    'complete-evaluation': ({ line }) => directory.appendEvaluation(line),
    'record-session': ({ entry }) => directory.appendEvent(entry),
    record: ({ entry }) => directory.appendEvent(entry),
  });
  return { onEvent, onClose: async () => void (await previews.settled()), throughput };
}

function writeCheckpoint(
  { checkpoint, networks }: Extract<RunEvent, { do: 'write-checkpoint' }>,
  { plan, identity, checkpoints }: RecorderOptions,
  partial: PartialRecord,
  backend: string,
): void {
  const { cursor, versions, fingerprint, skippedRounds, isLast } = checkpoint;
  const changes = (plan.changes ?? []).filter(({ afterStep }) => afterStep <= cursor.step);
  const written: Checkpoint = {
    ...identity!,
    run: settlePrecision(identity!.run, backend),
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
