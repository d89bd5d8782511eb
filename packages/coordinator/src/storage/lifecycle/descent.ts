/**
 * Decides whether a run directory may write to a bucket or a linked folder, and whether a checkpoint
 * is its own. Training is deterministic, so a directory continues what a bucket holds if it has come
 * at least as far, with the same changes and rollbacks. Pure.
 */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { commandFor, LockstepError, shellWord } from '@lockstep/shared';
import { describeChanges, type OptionChange } from '../../options/changes.ts';
import { compareNames, findNameOfStep, stepName, stepOf } from '../checkpoint/name.ts';
import type { Latest } from '../checkpoint/read.ts';
import { ownerName } from '../run/file-table.ts';
import type { BucketState, DirectoryState, LinkedFolder, Whereabouts } from './state.ts';

const otherWays = 'choose another --mirror-to, or --mirror-to none';

/** Throws `run-exists` unless the bucket is empty, or holds the run with this id. */
export function checkSameRun(bucket: BucketState | undefined, runId: string | undefined): void {
  if (bucket === undefined || (runId !== undefined && bucket.runId === runId)) return;
  throw new LockstepError(
    'run-exists',
    `${bucket.url} holds another run, ${bucket.runId ?? 'whose config.json cannot be read'}. Continue that one with --resume and a new --run-dir, or choose another --mirror-to.`,
  );
}

export interface MirrorRequest {
  readonly url: string;
  /** Whether the command names the mirror. Otherwise only config.json does. */
  readonly isTyped: boolean;
  readonly whereabouts: Whereabouts;
}

/**
 * Returns a warning if the directory is a copy, and so has to train without the mirror that it
 * has inherited. Throws `run-exists` if the command insists on that mirror.
 */
export function whyUnmirrored(
  path: string,
  { url, isTyped, whereabouts }: MirrorRequest,
): string | undefined {
  if (whereabouts.kind !== 'copy') return undefined;
  const fact = `${path} is a copy of ${whereabouts.original}, whose mirror is ${url}`;
  const takeOver = `To hand that mirror over, move or delete the original, and give --mirror-to ${shellWord(url)}.`;
  if (isTyped) throw new LockstepError('run-exists', `${fact}: ${otherWays}. ${takeOver}`);
  return `${fact}, so it trains without a mirror. Another --mirror-to gives it its own. ${takeOver}`;
}

/** Throws `run-exists` if a rollback may be a trial in a copy, and nobody has asked to mirror it. */
export function checkMayRollBack(path: string, { url, isTyped, whereabouts }: MirrorRequest): void {
  if (isTyped || whereabouts.kind === 'home') return;
  throw new LockstepError(
    'run-exists',
    `${path} was moved or copied, and its mirror would go back too. If it is the run itself, add --mirror-to ${shellWord(url)}. For a trial in a copy, ${otherWays}.`,
  );
}

/**
 * Returns the checkpoints to which the run has gone back since it last wrote to the bucket. Throws
 * `run-exists` if the directory does not continue what the bucket holds.
 */
export function findUnmirroredRollbacks(directory: DirectoryState, bucket: BucketState): string[] {
  checkSameRun(bucket, directory.runId);
  const { path, rollbacks, formerRollbacks, checkpoints } = directory;
  const { url, wentBackInTerm } = bucket;
  const refuse = (difference: string): never => {
    throw new LockstepError(
      'run-exists',
      `${url} ${difference}, so nothing is written there. To continue from the bucket: '${commandFor('coordinator')} --resume --run-dir NEW_DIRECTORY --mirror-to ${shellWord(url)}'. To continue from this directory, ${otherWays}.`,
    );
  };
  const hasOwnRollback =
    bucket.rollbacks.length === 0
      ? (wentBackInTerm ?? 0) > (formerRollbacks.at(-1)?.term ?? 0)
      : bucket.rollbacks.some(
          ({ to, from }, index) =>
            to !== rollbacks[index]?.to || !isDeepStrictEqual(from, rollbacks[index].from),
        );
  if (hasOwnRollback) refuse(`has gone back to an earlier step, which ${path} has not`);

  const unmirrored = rollbacks.slice(bucket.rollbacks.length);
  const reached = unmirrored[0]?.from ?? { newest: checkpoints[0], changes: directory.changes };
  // A bucket that has a recorded rollback has followed all earlier ones.
  const former = formerRollbacks
    .filter(({ term }) => bucket.rollbacks.length === 0 && term > (wentBackInTerm ?? Infinity))
    .map(({ step }) => findNameOfStep(checkpoints, step) ?? stepName(step));
  const valid = bucket.checkpoints.filter((name) =>
    former.every((to) => compareNames(name, to) <= 0),
  );
  const newest = valid.find((name) => !bucket.rescued.includes(name));
  if (newest !== undefined && compareNames(newest, reached.newest ?? stepName(0)) > 0)
    refuse(`has a later checkpoint than ${path}, ${newest}`);
  const step = stepOf(valid[0]);
  if (!isDeepStrictEqual(changesBefore(step, bucket.changes), changesBefore(step, reached.changes)))
    refuse(`was trained to step ${step} with other changes of options than ${path}`);
  return [...former, ...unmirrored.map(({ to }) => to)];
}

const changesBefore = (step: number, changes: readonly OptionChange[] = []): OptionChange[] =>
  changes.filter(({ afterStep }) => afterStep < step);

/** Throws `run-exists` if a checkpoint was written by another run, or by a trial in a copy of this one. */
export function checkOwnCheckpoint(directory: DirectoryState, { path, checkpoint }: Latest): void {
  const { runId = checkpoint.runId, linkedFolders } = directory;
  if (checkpoint.runId !== runId)
    throw new LockstepError(
      'run-exists',
      `${path} is a checkpoint of another run, ${checkpoint.runId}. Move it out of that folder. A new run can start from it with --init-from.`,
    );
  const { step } = checkpoint.cursor;
  const trained = changesBefore(step, checkpoint.changes);
  const recorded = changesBefore(step, directory.changes);
  // config.json may have a change that no checkpoint was trained with. `steerRun` drops that one.
  const isOwn =
    linkedFolders.length > 0
      ? isDeepStrictEqual(trained, recorded)
      : trained.every((change) => recorded.some((each) => isDeepStrictEqual(each, change)));
  if (isOwn) return;
  const [has, wants] = [trained, recorded].map((each) => describeChanges(each) || 'no change');
  throw new LockstepError(
    'run-exists',
    `${path} was trained with other changes of options (${has}) than ${directory.path} records (${wants}), so another directory has written it. Go back to one of this run's own checkpoints with --step, or move the other directory's out of that folder.`,
  );
}

const ownCopy = (path: string, { name }: LinkedFolder): string =>
  `replace ${join(path, name)} by a copy of the folder that it leads to`;

/**
 * Throws `run-exists` if a linked folder belongs to another directory, or if it may, and the command
 * would take checkpoints out of it.
 */
export function checkOwnFolders(
  path: string,
  folders: readonly LinkedFolder[],
  setsAside = false,
): void {
  for (const folder of folders) {
    const { target, whereabouts } = folder;
    if (whereabouts.kind === 'copy')
      throw new LockstepError(
        'run-exists',
        `${path} shares the folder ${target} with ${whereabouts.original}, which owns it, so nothing is written there. To train in this directory, ${ownCopy(path, folder)}.`,
      );
    if (whereabouts.kind === 'elsewhere' && setsAside)
      throw new LockstepError(
        'run-exists',
        `${path} was moved or copied, and going back would change ${target}, which a copy shares with its original. If it is the run itself, delete ${join(target, ownerName)}. For a trial in a copy, ${ownCopy(path, folder)}.`,
      );
  }
}
