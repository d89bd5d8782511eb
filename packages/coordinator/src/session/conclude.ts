/** The end of a training: its last checkpoint, its exports and summary, or its error. */
import { isDeepStrictEqual } from 'node:util';
import { throughputUnit } from '@lockstep/outputs/core';
import {
  fromReason,
  LockstepError,
  type Logger,
  msg,
  option,
  persistently,
  version,
} from '@lockstep/shared';
import { announceStart } from '../reporting/announce-start.ts';
import { purgeTensorBoard } from '../reporting/tensorboard/writer.ts';
import type { CheckpointWriter } from '../storage/checkpoint/writer.ts';
import { formatDuration } from '../reporting/format-duration.ts';
import type { OpenRun } from '../planning/start/open-run.ts';
import type { PlannedTraining } from '../planning/plan-training.ts';
import { checkpointNames } from '../storage/checkpoint/read.ts';
import {
  hashesOf,
  logResults,
  type TrainedNetwork,
  trainedNetworks,
} from '../storage/run/results.ts';
import {
  isModelWritten,
  type ModelContents,
  writeModelFolder,
} from '../storage/run/model-folder.ts';
import { modelContentsOf } from '../planning/model-contents.ts';
import { readSummary, type RunDirectory } from '../storage/run/run-directory.ts';
import type { Summary } from '../storage/run/summary.ts';
import { countSamples } from '../training/core/cursor.ts';
import type { Ending } from '../training/runtime.ts';
import type { Callback } from '../reporting/callback.ts';
import { type Placement, resumeCommand } from '../planning/placement/place-workers.ts';
import type { Session } from './session.ts';

interface EndedRun {
  readonly planned: PlannedTraining;
  readonly run: OpenRun;
  readonly callbacks: readonly Callback[];
  /** Absent if the run needed no workers. */
  readonly placement?: Placement;
  readonly log: Logger;
}

/**
 * Completes the checkpoints of a run that has ended, and its exports if all steps are done. Throws
 * the error of a run that failed.
 */
export async function conclude(
  ended: EndedRun,
  session: Session,
  ending: Ending,
): Promise<Summary | undefined> {
  const { planned, callbacks, log } = ended;
  const { directory } = ended.run;
  const { checkpoints, recordEnd } = session.recording!;
  const { step } = session.runtime.state.cursor;
  const { error: checkpointError, path } = await saveLastCheckpoint(ended, checkpoints!);
  const reason =
    ending.code === 'diverged'
      ? `${ending.reason}${describeFlaw(planned.dataset.flaw())}${await skipAdvice(ended)}`
      : ending.reason;
  recordEnd({ ...ending, reason });
  if (checkpointError === undefined) await persistently(directory.flush, log.warn);
  // config.json now has the --backend that was refused, and `auto` takes that of the checkpoint.
  const { spawn, backend } = planned.options;
  const isRefused = ending.code === 'numerics-mismatch' && spawn && backend !== 'auto';
  const resuming = `${resumeCommand(path, ended.placement)}${isRefused ? ' --backend auto' : ''}`;
  const resumeHint = step === 0 ? '' : ` Resume with: ${resuming}`;
  const resumable = (error: unknown): unknown =>
    error instanceof LockstepError && error.code === 'disk'
      ? new LockstepError('disk', `${error.message}${resumeHint}`, { cause: error })
      : error;
  // Advice reads the run directory.
  if (ending.outcome !== 'completed' && path === directory.path)
    for (const each of callbacks) await each.onEnd?.(undefined);
  if (ending.outcome === 'failed') {
    if (checkpointError !== undefined)
      log.error(`The last checkpoint is not written: ${(checkpointError as Error).message}`);
    if (ending.bug !== undefined) throw ending.bug;
    // Resumed with the same seed and recipe, it would fail at the same step again.
    const isRepeated = ending.code === 'diverged' || ending.code === 'recipe-invalid';
    const message = fromReason({ ...ending, reason });
    if (ending.code === 'recipe-invalid' && path === directory.path)
      await ended.run.restoreConfig();
    if (ending.code === 'recipe-invalid' && ended.run.checkpoint !== undefined)
      throw new LockstepError(
        ending.code,
        msg`${message} A run keeps its recipe: train the edited one in a new run, which takes this one's weights with ${option({ initFrom: path })}.`,
      );
    throw new LockstepError(
      ending.code ?? 'compute-failed',
      isRepeated ? message : msg`${message}${resumeHint}`,
    );
  }
  if (checkpointError !== undefined) throw resumable(checkpointError);
  if (ending.outcome === 'completed')
    return complete(ended, session).catch((error: unknown) => {
      throw resumable(error);
    });
  log.info(`Stopped after step ${step}: ${ending.reason}.${resumeHint}`);
  return undefined;
}

/**
 * Waits for the last checkpoint. If the run directory does not take it, it is saved elsewhere, and
 * the error says where. `path`: the directory to resume.
 */
async function saveLastCheckpoint(
  { run: { directory, rescue }, log }: EndedRun,
  checkpoints: CheckpointWriter,
): Promise<{ readonly error: unknown; readonly path: string }> {
  const renamed = await rescue.findRenamed();
  const error = await (
    renamed === undefined ? persistently(checkpoints.retry, log.warn) : checkpoints.retry()
  ).catch((thrown: Error) => thrown);
  const unsaved = checkpoints.unsaved();
  const rescued = unsaved && (await rescue.save(unsaved));
  if (!error || rescued === undefined) return { error, path: renamed ?? directory.path };
  const problem =
    renamed === undefined
      ? error.message
      : `The run directory was renamed to ${renamed} during the training.`;
  return {
    error: new LockstepError('disk', `${problem} ${rescued.sentence}`, { cause: error }),
    path: rescued.path,
  };
}

/** `flaw`: what in the data is not finite, in a sentence. */
function describeFlaw(flaw: string | undefined): string {
  return flaw === undefined ? '' : ` The data is not finite itself: ${flaw}`;
}

/** The command that goes on without the round that was not finite, for a run that can. */
async function skipAdvice({ planned, run: { directory }, placement }: EndedRun): Promise<string> {
  const hasCheckpoint = (await checkpointNames(directory.checkpointsPath)).length > 0;
  return hasCheckpoint && planned.plan.run.privacy === undefined
    ? ` To go on from the last checkpoint and skip such batches: ${resumeCommand(directory.path, placement)} --on-nonfinite skip`
    : '';
}

async function complete(ended: EndedRun, { runtime, recording }: Session): Promise<Summary> {
  const { callbacks, log } = ended;
  const { recipe } = ended.planned;
  const { directory } = ended.run;
  const { throughput, roster } = recording!;
  // --patience may have ended the run earlier than was planned.
  const { totalSteps } = runtime.state.plan;
  const networks = [...runtime.model()!.values()].map((network) => ({
    ...network,
    average: network.optimizer.average,
  }));
  const { seconds, imagesPerSecond } = throughput.totals();
  const shardsCommitted = roster.shardsCommitted(runtime.state);
  const { unit, perSample } = throughputUnit(recipe);
  const rate = imagesPerSecond * perSample;
  const measured = {
    seconds: rounded(seconds),
    imagesPerSecond: rounded(imagesPerSecond),
    ...(unit === 'images' ? {} : { [`${unit}PerSecond`]: rounded(rate) }),
    backend: roster.backend(),
    workers: Object.values(shardsCommitted).filter((count) => count > 0).length,
  };
  const { exports, summary } = await collectResults(ended, totalSteps, networks, measured);
  await persistently(() => writeResults(directory, exports, summary), log.warn);
  const resumedStep = ended.run.checkpoint?.cursor.step ?? 0;
  const took = `in ${formatDuration(seconds)}`;
  const timed = resumedStep === 0 ? took : `(the last ${totalSteps - resumedStep} ${took})`;
  log.info(`Done: ${totalSteps} steps ${timed}, ${Math.round(rate)} ${unit}/s.`);
  logResults(summary, directory, log);
  for (const each of callbacks) await each.onEnd?.({ summary, networks, wasComplete: false });
  return summary;
}

/**
 * Writes the results of a resumed run whose steps are all done, if a crash or a full disk prevented
 * that. Needs no workers.
 */
export async function finishRun(ended: EndedRun): Promise<Summary> {
  const { run, callbacks, log } = ended;
  const { runId, directory } = run;
  const { totalSteps } = ended.planned.plan;
  const { cursor, backend } = run.checkpoint!;
  await run.begin();
  announceStart(run, directory.path, log);
  const networks = trainedNetworks(run.checkpoint!);
  const unmeasured = { seconds: null, imagesPerSecond: null, backend, workers: null };
  const { exports, summary: found } = await collectResults(ended, totalSteps, networks, unmeasured);
  const before = (await readSummary(directory.path)) ?? {};
  const isSame = (['runId', 'steps', 'weightsSha256'] as const).every((name) =>
    isDeepStrictEqual(before[name], found[name]),
  );
  // The process that did the training measured it.
  const { model, best, privacy } = found;
  const summary = isSame ? { ...(before as Summary), model, best, privacy } : found;
  const last = directory.history
    .events()
    .entries.findLast(
      ({ event }) => event === 'coordinator-started' || event === 'coordinator-ended',
    );
  const { hasNoEpsilon = false, withholdsScores } = ended.planned.plan;
  const claimsTooMuch =
    (hasNoEpsilon && before.privacy !== undefined) ||
    (withholdsScores && before.best !== undefined);
  if (
    isSame &&
    !claimsTooMuch &&
    last?.['outcome'] === 'completed' &&
    (await areExported(exports))
  ) {
    log.info(`All ${totalSteps} steps are done, and nothing is missing.`);
  } else {
    const term = await directory.recordStart({
      version,
      pid: process.pid,
      step: cursor.step,
      runId,
    });
    if (ended.planned.options.tensorboard)
      await purgeTensorBoard(directory.path, term, cursor.step, log);
    await writeResults(directory, exports, summary);
    const reason = `All ${totalSteps} steps were done already: exported from the checkpoint.`;
    directory.appendEvent({
      event: 'coordinator-ended',
      outcome: 'completed',
      reason,
      step: cursor.step,
      shardsCommitted: {},
    });
    await directory.flush();
    log.info(reason);
  }
  logResults(summary, directory, log);
  for (const each of callbacks) await each.onEnd?.({ summary, networks, wasComplete: true });
  return summary;
}

/** The folders of a run's models, by their paths. */
type Exports = ReadonlyMap<string, ModelContents>;

/** Writes the models, and summary.json last: if that matches the weights, all exports are complete. */
async function writeResults(
  directory: RunDirectory,
  exports: Exports,
  summary: Summary,
): Promise<void> {
  for (const [path, contents] of exports) await writeModelFolder(path, contents);
  await directory.writeSummary(summary);
}

async function areExported(exports: Exports): Promise<boolean> {
  for (const [path, contents] of exports) if (!(await isModelWritten(path, contents))) return false;
  return true;
}

/** Returns the content of summary.json and the models to export, with those of the callbacks. */
async function collectResults(
  { planned, run, callbacks }: EndedRun,
  steps: number,
  networks: readonly TrainedNetwork[],
  measured: Pick<Summary, 'seconds' | 'imagesPerSecond' | 'backend' | 'workers'>,
): Promise<{ readonly summary: Summary; readonly exports: Exports }> {
  const { recipe, plan, options } = planned;
  const summary: Summary = {
    runId: run.runId,
    recipe: recipe.name,
    seed: plan.run.seed,
    steps,
    images: countSamples(plan.phases, plan.run.batchSize, steps),
    ...measured,
    ...(await hashesOf(networks)),
  };
  let model = networks;
  let bestModel: readonly TrainedNetwork[] | undefined;
  for (const each of callbacks) {
    const added = await each.summarize?.(steps);
    Object.assign(summary, added?.summary);
    bestModel = added?.bestModel ?? bestModel;
    model = added?.model ?? model;
  }
  const contentsOf = (chosen: readonly TrainedNetwork[], step = steps): Promise<ModelContents> =>
    modelContentsOf(options, planned, { step, backend: measured.backend, networks: chosen });
  const { modelPath, bestModelPath } = run.directory;
  const exports = new Map([[modelPath, await contentsOf(model, summary.model?.step)]]);
  if (bestModel !== undefined)
    exports.set(bestModelPath, await contentsOf(bestModel, summary.best?.step));
  return { summary, exports };
}

function rounded(value: number): number {
  return Math.round(value * 1000) / 1000;
}
