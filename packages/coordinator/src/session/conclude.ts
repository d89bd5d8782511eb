import { isDeepStrictEqual } from 'node:util';
import { throughputUnit } from '@lockstep/outputs';
import {
  commandFor,
  fromReason,
  LockstepError,
  type Logger,
  msg,
  persistently,
  shellWord,
  version,
} from '@lockstep/shared';
import { hasTestSplit, planData } from '@lockstep/data';
import type { Options } from '../options/option-table.ts';
import { formatDuration } from '../reporting/progress-line.ts';
import type { Checkpoint } from '../storage/checkpoint/header.ts';
import type { Best } from '../storage/run/best.ts';
import type { CollapseWatch } from '../storage/run/collapse.ts';
import type { PreparedRun } from '../setup/plan.ts';
import {
  areExported,
  type FinishedRun,
  resultsOf,
  logResults,
  trainedNetworks,
  writeResults,
} from '../storage/run/results.ts';
import { readSummary, type RunDirectory } from '../storage/run/run-directory.ts';
import type { Summary } from '../storage/run/summary.ts';
import type { Ending } from '../training/runtime.ts';
import { adviseAfterCollapse } from './collapse-warnings.ts';
import { nextCommands } from './next-commands.ts';
import { overfittingOf } from './overfitting.ts';
import type { RunServices } from './serve.ts';

export interface Conclusion extends RunServices {
  readonly ending: Ending;
  readonly best: Best | undefined;
  readonly watch?: CollapseWatch | undefined;
  readonly directory: RunDirectory;
  readonly prepared: PreparedRun;
  readonly options: Options;
  readonly log: Logger;
}

/**
 * Completes the checkpoints of a run that has ended, and its exports if all steps are done. Throws
 * the error of a run that failed.
 */
export async function conclude(conclusion: Conclusion): Promise<Summary | undefined> {
  const { ending, runtime, recorder, checkpoints, prepared, directory, log } = conclusion;
  const { step } = runtime.state.cursor;
  const reason =
    ending.code === 'diverged'
      ? `${ending.reason} ${divergenceAdvice(prepared.dataset.flaw())}`
      : ending.reason;
  const { shardsCommitted } = recorder.totals(runtime.state);
  await recorder.settled();
  const checkpointError: unknown = await persistently(checkpoints.retry, log.warn).catch(
    (error: unknown) => error,
  );
  directory.appendEvent({
    event: 'coordinator-ended',
    outcome: ending.outcome,
    reason,
    step,
    shardsCommitted,
  });
  if (checkpointError === undefined) await persistently(directory.flush, log.warn);
  const resumeHint =
    step === 0
      ? ''
      : ` Resume with: ${commandFor('coordinator')} --resume --run-dir ${shellWord(directory.path)}`;
  const resumable = (error: unknown): unknown =>
    error instanceof LockstepError && error.code === 'disk'
      ? new LockstepError('disk', `${error.message}${resumeHint}`, { cause: error })
      : error;
  if (ending.outcome !== 'completed')
    await adviseAfterCollapse({
      ...conclusion,
      prepared: { ...prepared.plan, recipe: prepared.recipe },
    });
  if (ending.outcome === 'failed') {
    if (checkpointError !== undefined)
      log.error(`The last checkpoint is not written: ${(checkpointError as Error).message}`);
    if (ending.bug !== undefined) throw ending.bug;
    // Resumed with the same seed and recipe, it would fail at the same step again.
    const isRepeated = ending.code === 'diverged' || ending.code === 'recipe-invalid';
    const message = fromReason({ ...ending, reason });
    throw new LockstepError(
      ending.code ?? 'compute-failed',
      isRepeated ? message : msg`${message}${resumeHint}`,
    );
  }
  if (checkpointError !== undefined) throw resumable(checkpointError);
  if (ending.outcome === 'completed')
    return complete(conclusion).catch((error: unknown) => {
      throw resumable(error);
    });
  log.info(`Stopped after step ${step}: ${ending.reason}.${resumeHint}`);
  return undefined;
}

/**
 * Advice for a run whose losses are no longer finite. `flaw`: what in the data is not finite, in a
 * sentence.
 */
function divergenceAdvice(flaw: string | undefined): string {
  return flaw === undefined
    ? "Lower --learning-rate or check the recipe's loss."
    : `The data is not finite itself: ${flaw}`;
}

async function complete(conclusion: Conclusion): Promise<Summary> {
  const { runtime, recorder, directory, log } = conclusion;
  const { plan } = runtime.state;
  // --patience may have ended it earlier than planned.
  const prepared = {
    ...conclusion.prepared.plan,
    recipe: conclusion.prepared.recipe,
    totalSteps: plan.totalSteps,
  };
  const { recipe } = prepared;
  const networks = [...runtime.model()!.values()].map((network) => ({
    ...network,
    average: network.optimizer.average,
  }));
  const { seconds, imagesPerSecond, backend, shardsCommitted } = recorder.totals(runtime.state);
  const { unit, perSample } = throughputUnit(recipe);
  const rate = imagesPerSecond * perSample;
  const measured = {
    runId: plan.runId,
    seconds: rounded(seconds),
    imagesPerSecond: rounded(imagesPerSecond),
    ...(unit === 'images' ? {} : { [`${unit}PerSecond`]: rounded(rate) }),
    backend,
    workers: Object.values(shardsCommitted).filter((count) => count > 0).length,
  };
  const { exports, summary } = await resultsOf({ ...conclusion, prepared, networks }, measured);
  await persistently(() => writeResults(directory, exports, summary), log.warn);
  log.info(
    `Done: ${plan.totalSteps} steps in ${formatDuration(seconds)}, ${Math.round(rate)} ${unit}/s.`,
  );
  logResults(summary, directory, log);
  const mayChoose = conclusion.best === undefined && summary.privacy === undefined;
  const overfitting = await overfittingOf(directory, mayChoose);
  if (overfitting !== undefined) log.warn(overfitting);
  if (plan.evaluate === undefined && (recipe.evaluations ?? []).length > 0)
    log.info(
      (await hasTestSplit(await planData(prepared.request)))
        ? `What it does on held-out data: ${commandFor('coordinator')} --resume --evaluate-every 0 --run-dir ${shellWord(directory.path)}`
        : 'To measure it on held-out data, train it with --hold-out 0.1 --evaluate-every epoch.',
    );
  for (const line of nextCommands(recipe, networks, directory.path)) log.info(line);
  await adviseAfterCollapse({ ...conclusion, prepared });
  return summary;
}

/**
 * Writes the results of a resumed run whose steps are all done, if a crash or a full disk prevented
 * that. Needs no workers.
 */
export async function finishRun(
  run: Omit<FinishedRun, 'networks'>,
  checkpoint: Checkpoint,
): Promise<Summary> {
  const { directory, log } = run;
  const { totalSteps } = run.prepared;
  const { runId, cursor, backend } = checkpoint;
  const unmeasured = { runId, seconds: null, imagesPerSecond: null, backend, workers: null };
  const { exports, summary: found } = await resultsOf(
    { ...run, networks: trainedNetworks(checkpoint) },
    unmeasured,
  );
  const before = ((await readSummary(directory.path)) ?? {}) as Partial<Summary>;
  const isSame = (['runId', 'steps', 'weightsSha256'] as const).every((name) =>
    isDeepStrictEqual(before[name], found[name]),
  );
  // The process that did the training measured it.
  const summary = isSame ? { ...(before as Summary), best: found.best } : found;
  if (isSame && (await areExported(exports))) {
    log.info(`All ${totalSteps} steps are done, and nothing is missing.`);
  } else {
    await directory.recordStart({ version, pid: process.pid, step: cursor.step, runId });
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
  for (const line of nextCommands(run.prepared.recipe, checkpoint.networks, directory.path))
    log.info(line);
  await adviseAfterCollapse(run);
  return summary;
}

function rounded(value: number): number {
  return Math.round(value * 1000) / 1000;
}
