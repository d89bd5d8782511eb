/** A training as the job of a session: its data, its files, and what the state machine is to do. */
import { join } from 'node:path';
import { createPreviewer, type Previewer } from '@lockstep/outputs/core';
import {
  durationMs,
  exists,
  type Logger,
  networksSpanningRun,
  qualityIndex,
  qualityName,
  version,
} from '@lockstep/shared';
import { defaultPreviews } from '../options/option-table.ts';
import { announce } from '../reporting/announce.ts';
import { announceStart } from '../reporting/announce-start.ts';
import { describeRun } from '../reporting/describe-run.ts';
import { planSplitCheck } from '../planning/check-shards.ts';
import { specForWorkers } from '../planning/data-decisions.ts';
import { listEvaluations } from '../planning/evaluations.ts';
import type { OpenRun } from '../planning/start/open-run.ts';
import { previewPath } from '../storage/run/file-table.ts';
import { readSummary } from '../storage/run/run-directory.ts';
import type { Plan } from '../training/core/plan.ts';
import { findStart } from './find-start.ts';
import type { Job } from './job.ts';
import type { Placement } from '../planning/placement/place-workers.ts';
import type { PlannedTraining } from '../planning/plan-training.ts';
import { situationOf } from '../planning/review-plan.ts';
import { planWorkers } from '../planning/placement/plan-workers.ts';
import { prepareModel } from './prepare-model.ts';
import type { TrainingProgram } from './program.ts';

export function createTrainJob(
  planned: PlannedTraining,
  run: OpenRun,
  placement: Placement,
  { isOneJob = false, log }: TrainingProgram,
): Job {
  const { options } = placement;
  const { recipe, dataset, heldOut } = planned;
  const {
    run: settings,
    resolvedFlags: { learningRate },
    qualityImages,
  } = planned.plan;
  const { runId, directory, store, checkpoint, computesWith } = run;
  return {
    recipe,
    async open(endpoint) {
      const previewer = await createPreviewer(describeRun(planned, directory.path), log);
      const step = checkpoint?.cursor.step ?? 0;
      // No worker may see the new term before it is on disk.
      const term = await directory.recordStart({ version, pid: process.pid, step, runId });
      const { changes } = run.steering;
      const plan = {
        runId,
        term,
        isOneJob,
        changes,
        networksSpanningRun: networksSpanningRun(planned.ownOptimizers),
        ...planCore(planned, run, placement, endpoint, previewer),
        ...planSplitCheck(planned, checkpoint),
      };
      const hasPreview = async (step: number): Promise<boolean> =>
        previewer !== undefined &&
        exists(join(directory.path, previewPath(step, previewer.format)));
      // The scores of the weights of --init-from show later whether training has ruined them.
      const scoresStart = options.initFrom !== undefined && qualityImages > 0;
      const initialEvaluation = scoresStart ? qualityIndex(recipe) : undefined;
      const start = await findStart(plan, checkpoint, hasPreview, directory, initialEvaluation);
      const batches = dataset.batches(plan, planned.key?.sampler);
      await Promise.all([
        batches.until(start.cursor),
        start.evaluation && heldOut!.until(start.evaluation),
      ]);
      const identity = { lockstepVersion: version, run: settings, datasetSha256: dataset.sha256 };
      const files = {
        directory,
        store,
        dataset,
        previewer,
        resumed: checkpoint,
        identity,
        computesWith,
      };
      return { plan, start, batches, heldOut, files };
    },
    async begin(addresses) {
      announce({ addresses, options, devices: placement.devices, prepared: planned, run, log });
      await run.begin();
      announceStart(run, directory.path, log);
    },
    prepareModels: (carriers, record) =>
      prepareModel(
        { recipe, run: settings, learningRate, situation: situationOf(planned, placement) },
        run,
        carriers,
        log,
        record,
      ),
  };
}

/**
 * Whether a run whose steps are done has yet to draw the preview of its last one. That alone is no
 * reason to wait for workers that somebody else would have to start.
 */
export async function lacksLastPreview(
  planned: PlannedTraining,
  { directory: { path } }: OpenRun,
  log: Logger,
): Promise<boolean> {
  const { totalSteps } = planned.plan;
  const summary = await readSummary(path);
  if (!planned.options.spawn || summary?.steps === totalSteps) return false;
  const previewer = await createPreviewer(describeRun(planned, path), log);
  return (
    previewer !== undefined &&
    !(await exists(join(path, previewPath(totalSteps, previewer.format))))
  );
}

/** Translates a run's plan and options into the facts that the state machine needs. */
function planCore(
  { plan, recipe, dataset, heldOut, expected }: PlannedTraining,
  { record: { formerEnds } }: OpenRun,
  { options, recipeFile, ...placed }: Placement,
  endpoint: string,
  previewer: Previewer | undefined,
): Omit<Plan, 'runId' | 'term'> {
  const { run, phases, totalSteps, evaluateEvery, lostRounds, hasNoEpsilon, keyFingerprint } = plan;
  const { checkpointEvery, checkpointWithin } = options;
  const intervalsMs = [
    ...(typeof checkpointEvery === 'number' ? [] : [durationMs(checkpointEvery)]),
    ...(checkpointWithin === 0 ? [] : [1000 * checkpointWithin]),
  ];
  const { count = 0, writing, input, imageSize } = previewer?.request ?? {};
  const evaluations = heldOut?.counts.map((samples, index) => ({
    name: listEvaluations(recipe, plan)[index]?.name ?? qualityName,
    samples,
    knownSamples: heldOut.knownCounts?.[index],
    // Rows are quick to compute, so shards would only add their overhead to each of many evaluations.
    ...(plan.validation && { wholeBatches: 1 }),
  }));
  return {
    run,
    phases,
    totalSteps,
    lostRounds,
    hasNoEpsilon,
    keyFingerprint,
    dataSha256: dataset.filesSha256,
    dataSpec: specForWorkers(plan.dataDecisions),
    networks: Object.keys(recipe.networks),
    ...planWorkers(options, { ...plan, recipe, recipeFile }, placed, endpoint),
    checkpointEverySteps: typeof checkpointEvery === 'number' ? checkpointEvery : 0,
    checkpointEveryMs: intervalsMs.length === 0 ? undefined : Math.min(...intervalsMs),
    ...(options.gridEvery === undefined ? defaultPreviews : { gridEverySteps: options.gridEvery }),
    gridSamples: count,
    ...(writing && { writing }),
    ...(input && { previewImages: { input, imageSize } }),
    ...(evaluations === undefined
      ? {}
      : {
          evaluate: {
            everySteps: evaluateEvery,
            formerEnds,
            evaluations,
            ...(plan.validation && { validates: true }),
          },
        }),
    mayLeaveGpus: placed.mayLeaveGpus === true,
    guessedDevices: expected.isGuess && plan.dependsOnDevices ? expected.kind : undefined,
  };
}
