/** Refuses to resume a run whose plan differs from the one that it began with. */
import { isDeepStrictEqual } from 'node:util';
import { formerPrecision, LockstepError } from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';
import { ResumeRefusal, type Reusable } from '../options/resume-refusal.ts';
import type { Checkpoint } from '../storage/checkpoint/header.ts';
import type { PreparedRun } from './plan.ts';
import type { RunMetadata } from './run-metadata.ts';

/**
 * Settings that cannot change when a run is resumed, with their flags, and the value that a
 * checkpoint without them has.
 */
const fixedSettings = [
  ['seed', '--seed', undefined],
  ['batchSize', '--batch-size', undefined],
  ['shardCount', '--shards', undefined],
  ['onNonfinite', '--on-nonfinite', 'stop'],
  ['wire', '--wire', 'float32'],
  ['arithmetic', '--arithmetic', 1],
  ['precision', '--precision', formerPrecision],
] as const;

/** Refuses to resume from a checkpoint that belongs to another computation. */
export function checkCheckpoint(
  { run: was, ...checkpoint }: Checkpoint,
  path: string,
  prepared: PreparedRun,
): void {
  const { run, totalSteps } = prepared.plan;
  const refuse = (what: string): never => {
    throw new LockstepError('resume-invalid', `${path} cannot be resumed: ${what}.`);
  };
  checkSources(
    { recipeHash: was.recipe.hash, datasetSha256: checkpoint.datasetSha256 },
    path,
    prepared,
  );
  for (const [name, { sha256 }] of Object.entries(was.bases ?? {}))
    if (run.bases?.[name]?.sha256 !== sha256)
      refuse(`it was trained on another base model '${name}' (SHA-256 ${sha256.slice(0, 12)})`);
  // Checkpoints of format 1 do not say how their phases run.
  const execution = ['execution', '--execution', run.execution] as const;
  for (const [name, flag, defaultValue] of [...fixedSettings, execution]) {
    const before = was[name] ?? defaultValue;
    const now = run[name] ?? defaultValue;
    if (before !== now) refuse(`it was made with ${flag} ${before}, not ${now}`);
  }
  if (!isDeepStrictEqual(was.privacy, run.privacy))
    refuse('it was made with privacy settings that differ from those in config.json');
  // Commands that only use a run evaluate nothing.
  if (run.evaluateEvery !== undefined && was.evaluateEvery !== run.evaluateEvery)
    refuse(
      `its learning rate schedule (reduceOnPlateau) depends on evaluations every ${was.evaluateEvery} steps, not ${run.evaluateEvery} (--evaluate-every)`,
    );
  if (was.scheduleSteps !== run.scheduleSteps)
    refuse(
      `its learning rate schedules span ${was.scheduleSteps} steps, not ${run.scheduleSteps} (scheduleSteps in config.json)`,
    );
  const { cursor, roundsIntoStep } = checkpoint;
  if (cursor.step > totalSteps || (cursor.step === totalSteps && roundsIntoStep > 0))
    refuse(`it is already past step ${totalSteps}; give a larger total with --steps or --epochs`);
}

/**
 * Refuses to resume with another recipe or data than the run began with. `was`: their hashes, where
 * they are known.
 */
export function checkSources(
  was: Pick<RunMetadata, 'recipeHash' | 'datasetSha256'>,
  path: string,
  { plan: { run, recipeFile, formerRecipe }, dataset }: PreparedRun,
): void {
  const { ownHash, formerHashes = [] } = formerRecipe;
  const refuse = (what: string, remedy: string, reusable: Reusable): never => {
    throw new ResumeRefusal(
      `${path} cannot be resumed: the ${what} is not the one that the run began with. ${remedy}`,
      reusable,
    );
  };
  if (
    was.recipeHash !== undefined &&
    ![run.recipe.hash, ownHash, ...formerHashes].includes(was.recipeHash)
  ) {
    const ownVersion =
      "Resume it with the version of Lockstep that began it (about.lockstepVersion in the run's config.json)";
    refuse(
      `recipe '${run.recipe.name}'`,
      recipeFile === undefined ? ownVersion : 'Restore it, give its location with --recipe',
      recipeFile === undefined ? 'nothing' : 'weights',
    );
  }
  if (was.datasetSha256 !== undefined && was.datasetSha256 !== dataset.sha256)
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
