/** The way out of a refusal that concerns a stored run. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { tokenizerConfigName } from '@lockstep/data/core';
import { LockstepError, shellWord, tokenizerName } from '@lockstep/shared';
import { isSameRecipeAs } from '../../migrate/index.ts';
import type { CommandLine } from '../../options/command-line.ts';
import { ResumeRefusal } from '../../options/resume-refusal.ts';
import { listRunFiles } from '../../storage/lifecycle/carry-out.ts';
import { readBase } from '../../storage/lifecycle/survey.ts';
import { roleOf } from '../../storage/run/file-table.ts';
import { findSoundStep } from '../../storage/run/review-run.ts';
import { hasTrained, holdsRun } from '../../storage/run/run-directory.ts';
import type { Origin } from '../origin.ts';
import type { PreparedRun } from '../plan.ts';
import { readRunMetadata } from '../run-metadata.ts';
import { advise, type Remedy } from './advise.ts';
import { findFreeSuffix, repeatRun, weightsPath } from './new-run.ts';

/** Throws an error again. If it refuses a change to a resumed run, it gets the command for a new one. */
export async function refuseWithAdvice(
  error: unknown,
  commandLine: CommandLine,
  { resumes, base, step }: Origin,
): Promise<never> {
  if (!(error instanceof ResumeRefusal) || resumes === undefined || base === undefined) throw error;
  const { problem, reusable } = error;
  // A second run on the same data would spend a private run's budget again.
  if (base.file.epsilon !== undefined) throw error;
  const from = reusable === 'nothing' ? undefined : (step ?? (await findSoundStep(resumes)));
  const weights = from !== undefined && {
    initFrom: weightsPath(resumes, from === 'newest' ? undefined : from),
    ...(reusable === 'weights and optimizers' && { initOptimizer: true }),
  };
  const way = weights ? 'continue from its weights in a new run' : 'start a new run';
  const remedy: Remedy = {
    ...repeatRun(commandLine, base, { ...weights }),
    describe: ({ command }) => `${problem}, or ${way}: '${command}'.`,
  };
  const finding = { topic: 'changed-resume', problem: error.message, remedies: [remedy] } as const;
  throw new LockstepError(error.code, advise(finding, { commandLine, base }), { cause: error });
}

/**
 * Throws `run-exists` if a new run cannot have this directory. Returns whether it replaces a run
 * that never trained a step, such as one that did not fit into its GPU.
 */
export async function checkVacant(
  path: string,
  commandLine: CommandLine,
  prepared: PreparedRun,
): Promise<boolean> {
  const { plan, dataset, code } = prepared;
  if (!(await holdsRun(path))) return checkNothingReplaced(path, prepared).then(() => false);
  const base = await readBase(path).catch(() => undefined);
  const file = base?.file ?? {};
  const about = readRunMetadata(file);
  const { datasetSha256 } = about;
  // A secret or a mirror would outlive the run that it belongs to.
  const isDisposable = datasetSha256 !== undefined && (file.epsilon ?? file.mirrorTo) === undefined;
  if (isDisposable && !(await hasTrained(path))) return true;
  const problem = `${path} holds a run already.`;
  const isSameRun =
    (code !== undefined || (file.recipe ?? plan.run.recipe.name) === plan.run.recipe.name) &&
    isSameRecipeAs(about, plan.run.recipe, code) &&
    (datasetSha256 ?? dataset.sha256) === dataset.sha256 &&
    (commandLine.typed.initFrom === undefined || file.initFrom !== undefined);
  const resuming: Remedy = {
    add: { resume: true },
    remove: ['config'],
    describe: ({ command }) =>
      commandLine.config === undefined
        ? `${problem} Add --resume to continue it, or choose another --run-dir.`
        : `${problem} Choose another --run-dir, or continue it: '${command}'.`,
  };
  const elsewhere = `${problem} These options cannot resume it. Give --run-dir ${shellWord(path + findFreeSuffix(path))} instead.`;
  const remedies = base !== undefined && isSameRun ? [resuming] : [];
  throw new LockstepError(
    'run-exists',
    advise(
      { topic: 'taken-directory', problem: elsewhere, remedies },
      { commandLine, base: base && { ...base, file } },
    ),
  );
}

/** Throws `run-exists` if a directory without a run has a file that a run would replace. */
async function checkNothingReplaced(
  path: string,
  { tokenizer, tokenizerConfig }: PreparedRun,
): Promise<void> {
  const inputs: Record<string, string | undefined> = {
    [tokenizerName]: tokenizer?.json,
    [tokenizerConfigName]: tokenizerConfig,
  };
  for (const file of await listRunFiles(path)) {
    const isReplaced =
      inputs[file] === undefined
        ? ['result', 'lines', 'preview'].includes(roleOf(file)!)
        : inputs[file] !== (await readFile(join(path, file), 'utf8'));
    if (isReplaced)
      throw new LockstepError(
        'run-exists',
        `${join(path, file)} exists, and a run would replace it. Move it away, or choose another --run-dir.`,
      );
  }
}
