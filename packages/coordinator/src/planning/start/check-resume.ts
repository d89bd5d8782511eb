/** Refuses to resume a run whose plan differs from the one that it began with. */
import { isDeepStrictEqual } from 'node:util';
import {
  flagOf,
  LockstepError,
  msg,
  option,
  type UserMessage,
  type RunSettings,
  type SettingName,
  settingNames,
  settingTable,
  settlePrecision,
  version,
} from '@lockstep/shared';
import { isSameRecipeAs } from '../../migrate/index.ts';
import type { Options } from '../../options/option-table.ts';
import { ResumeRefusal, type Reusable } from '../../options/resume-refusal.ts';
import type { Checkpoint } from '../../storage/checkpoint/header.ts';
import { isSameData } from '../changed-reading.ts';
import type { PreparedRun } from '../plan.ts';
import type { RunMetadata } from '../run-metadata.ts';

/** Refuses to resume from a checkpoint that belongs to another computation. */
export function checkCheckpoint(
  { run: was, ...checkpoint }: Checkpoint,
  path: string,
  prepared: PreparedRun,
): void {
  const { run } = prepared.plan;
  const refuse = (what: string): never => {
    throw new LockstepError('resume-invalid', `${path} cannot be resumed: ${what}.`);
  };
  checkSources({ ...checkpoint, recipeHash: was.recipe.hash }, path, prepared);
  if (was.recipe.name !== run.recipe.name)
    refuse(`it was made with the recipe '${was.recipe.name}'`);
  for (const [name, { sha256 }] of Object.entries(was.bases ?? {}))
    if (run.bases?.[name]?.sha256 !== sha256)
      refuse(`it was trained on another base model '${name}' (SHA-256 ${sha256.slice(0, 12)})`);
  const difference = findChangedSetting(
    was,
    settlePrecision(run, checkpoint.backend),
    checkpoint.lockstepVersion === version,
  );
  if (difference !== undefined) refuse(difference);
  if (!isDeepStrictEqual(was.privacy, run.privacy))
    refuse('it was made with privacy settings that differ from those in config.json');
}

/** Says how the first setting differs that a checkpoint has otherwise than the run. */
function findChangedSetting(
  was: Checkpoint['run'],
  run: RunSettings,
  isOfThisRelease: boolean,
): string | undefined {
  // A migrated checkpoint may not say how its phases ran, or in which precision.
  const stored = { execution: run.execution, precision: run.precision, ...was };
  // Commands that only use a run evaluate nothing.
  const planned = { evaluateEvery: was.evaluateEvery, ...run };
  for (const name of settingNames) {
    // The switches decide only bits, which are promised within a release.
    if (name === 'arithmeticWithout' && !isOfThisRelease) continue;
    // Another release may have split a loss that is no mean, and the run has gone on with one shard.
    if (name === 'shardCount' && !isOfThisRelease && run.shardCount === 1) continue;
    const before = stored[name] ?? 'none';
    const now = planned[name] ?? 'none';
    if (!isDeepStrictEqual(before, now)) return describeChange(name, String(before), String(now));
  }
  return undefined;
}

function describeChange(name: SettingName, before: string, now: string): string {
  if (name === 'evaluateEvery')
    return `its learning rate schedule (reduceOnPlateau) depends on evaluations every ${before} steps, not ${now} (--evaluate-every)`;
  if (name === 'scheduleSteps')
    return `its learning rate schedules span ${before} steps, not ${now} (scheduleSteps in config.json)`;
  const { option } = settingTable[name];
  return `it was made with ${flagOf(typeof option === 'string' ? option : name)} ${before}, not ${now}`;
}

/**
 * Refuses to resume with another recipe or data than the run began with. `was`: their hashes, where
 * they are known.
 */
export function checkSources(
  was: Pick<RunMetadata, 'lockstepVersion' | 'recipeHash' | 'datasetSha256'>,
  path: string,
  { plan: { run, recipeFile, dataDecisions }, dataset, code }: PreparedRun,
): void {
  const refuse = (what: string, remedy: string | UserMessage, reusable: Reusable): never => {
    throw new ResumeRefusal(
      msg`${path} cannot be resumed: the ${what} is not the one that the run began with. ${remedy}`,
      reusable,
    );
  };
  if (!isSameRecipeAs(was, run.recipe, code))
    refuse(
      `recipe '${run.recipe.name}'`,
      recipeFile === undefined
        ? "Restore the run's config.json"
        : msg`Restore it, give its location with ${option('recipe')}`,
      recipeFile === undefined ? 'nothing' : 'weights',
    );
  if (
    was.datasetSha256 !== undefined &&
    !isSameData(was.datasetSha256, dataset.sha256, dataDecisions)
  )
    refuse('data set', 'Restore it, give its location with --data', 'weights');
}

/** Refuses a private run that has steps to train after `step`, if its secret is gone. */
export function checkSecret({ key, plan }: PreparedRun, options: Options, step: number): void {
  if (key === undefined || key.sampler !== undefined || step >= plan.totalSteps) return;
  throw new LockstepError(
    'resume-invalid',
    `The privacy secret of the run is gone${options.privacySecret === undefined ? '' : ` from ${options.privacySecret}`}, and a new secret would spend the privacy budget again. Give its location with --privacy-secret FILE.`,
  );
}
