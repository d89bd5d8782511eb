/** Finds and reads the checkpoint that a user means by a run. Changes nothing in the run. */
import { join } from 'node:path';
import { LockstepError, type Logger } from '@lockstep/shared';
import { findNameOfStep, missingStep, stepName, stepOf } from '../checkpoint/name.ts';
import { isUsable, locateCheckpoints, readNamed, type Latest } from '../checkpoint/read.ts';
import { describeChoice, findChosenCheckpoint, findSoundCheckpoint } from './best-checkpoints.ts';
import { findLastingCollapse } from './collapse.ts';
import { reviewRun } from './review-run.ts';

export interface CheckpointWish {
  /** `best`: by `--keep-best`, or from before a lasting collapse. Without either, the newest. */
  readonly step: number | 'best' | 'newest';
  /** Returns the flags with which the user asks for a certain checkpoint. */
  readonly flagsFor: (step: number, path: string) => string;
}

export interface ChosenCheckpoint {
  readonly name: string;
  readonly path: string;
  /** The line of the log that names its step. Absent if the user has named that. */
  readonly notice?: { readonly level: 'info' | 'warn'; readonly sentence: string };
}

/** How often a reader chooses again, if a live run has just pruned or renamed its choice. */
const mostAttempts = 3;

/**
 * Reads the checkpoint of a run, and logs its step. Undefined if the run has none yet. Throws
 * `resume-invalid` if it is damaged: only the user may settle for another.
 */
export async function readChosenCheckpoint(
  run: string,
  wish: CheckpointWish,
  log: Pick<Logger, 'info' | 'warn'>,
): Promise<Latest | undefined> {
  for (let attempt = 1; ; attempt += 1) {
    const chosen = await chooseCheckpoint(run, wish, log.info);
    if (chosen === undefined) return undefined;
    const { name, path, notice } = chosen;
    try {
      const stored = await readNamed(path, name);
      if (notice !== undefined) log[notice.level](notice.sentence);
      return stored;
    } catch (error) {
      if (!(error instanceof LockstepError)) throw error;
      const others = await locateCheckpoints(join(run, 'checkpoints'));
      if (others.get(name) !== path && attempt < mostAttempts) continue;
      others.delete(name);
      const message = `${error.message} ${await offerAnother(others, wish)}`;
      throw new LockstepError(error.code, message, { cause: error });
    }
  }
}

/** Chooses a checkpoint without reading it. Undefined if the run has none yet. */
export async function chooseCheckpoint(
  run: string,
  { step, flagsFor }: CheckpointWish,
  info?: (sentence: string) => void,
): Promise<ChosenCheckpoint | undefined> {
  const directory = join(run, 'checkpoints');
  const paths = await locateCheckpoints(directory);
  const names = [...paths.keys()];
  const located = (name: string): ChosenCheckpoint => ({ name, path: paths.get(name)! });
  if (typeof step === 'number') {
    const name = findNameOfStep(names, step);
    if (name === undefined) throw missingStep(directory, names, step);
    return located(name);
  }
  const [newest] = names;
  if (newest === undefined) return undefined;
  const offer = (name: string): string => flagsFor(stepOf(name), join(directory, name));
  const { judges } = await reviewRun(run, stepOf(newest), info).catch((error: unknown) => {
    if (!(error instanceof LockstepError)) throw error;
    const message = `The run's best checkpoint is unknown: ${error.message} ${offer(newest)} takes the newest.`;
    throw new LockstepError(error.code, message, { cause: error });
  });
  const best = step === 'best' ? findChosenCheckpoint(judges, names) : undefined;
  const name = best === undefined ? newest : stepName(best.step);
  const collapse = findLastingCollapse(judges.watch);
  const sentences = [
    `Taking step ${stepOf(name)}, ${best === undefined ? 'the newest' : describeChoice(best)}.`,
    ...(name === newest ? [] : [`${offer(newest)} takes the newest.`]),
  ];
  const isSound = collapse === undefined || best?.isSound === true;
  if (collapse !== undefined)
    sentences.push(`${isSound ? 'That' : 'The'} model has collapsed: ${collapse.facts}.`);
  if (!isSound) {
    const sound = findSoundCheckpoint(judges, names);
    sentences.push(
      sound === undefined
        ? 'No checkpoint is from before the collapse.'
        : `${offer(stepName(sound.step))} takes one from before the collapse.`,
    );
  }
  const notice = { level: isSound ? 'info' : 'warn', sentence: sentences.join(' ') } as const;
  return { ...located(name), notice };
}

/** The remedy for a damaged checkpoint, with the newest of the others that is whole. */
async function offerAnother(
  paths: ReadonlyMap<string, string>,
  { flagsFor }: CheckpointWish,
): Promise<string> {
  for (const [name, path] of paths)
    if (await isUsable(path, false, name))
      return `Restore the checkpoint from a copy, or take another: ${flagsFor(stepOf(name), path)}`;
  return 'Restore the checkpoint from a copy: the run has no other that is whole.';
}
