/**
 * The one place where a command moves or deletes files of a run, by `run/file-table.ts`. Only for
 * the process that holds the run directory's lock. Training itself only prunes checkpoints.
 *
 * A rollback takes effect with one atomic write of config.json. Before that, files are only copied.
 * After it, they are moved, and the next command goes on with that if this one is killed.
 */
import { constants } from 'node:fs';
import { copyFile, rm, rmdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import {
  exists,
  isTemporary,
  makeDirectory,
  onDisk,
  removeDirectory,
  sync,
  syncDirectory,
  temporaryPrefix,
  writeDirectoryAtomically,
} from '@lockstep/shared';
import { describeChanges } from '../../options/changes.ts';
import type { ConfigFile } from '../../options/resolve-options.ts';
import { saveForeignFiles } from '../checkpoint/foreign-files.ts';
import { compareNames, stepName, stepOf } from '../checkpoint/name.ts';
import { checkpointNames } from '../checkpoint/read.ts';
import { filesBelow } from '../disk/disk-space.ts';
import { leaseName } from '../disk/lease.ts';
import { move } from '../disk/move.ts';
import { findBestCheckpoints } from '../run/best-checkpoints.ts';
import {
  checkpointOf,
  configName,
  describesStepAfter,
  type FileRole,
  isPreviewAfter,
  listedFolders,
  roleOf,
  setAsideFolder,
  summaryName,
} from '../run/file-table.ts';
import { cutLines, eventsName } from '../run/line-files.ts';
import { secretName } from '../run/privacy-secret.ts';
import { reviewRun } from '../run/review-run.ts';
import { type RunDirectory, runFolders, writeJson } from '../run/run-directory.ts';
import type { ResumedStart } from './read-start.ts';
import { parseRecord, type Rollback, withAbout } from './record.ts';
import { readBase } from './survey.ts';

/** The files in a directory that a run may have written. Other folders, however large, are not read. */
export async function listRunFiles(path: string): Promise<string[]> {
  const isSkipped = (name: string, file: string): boolean =>
    isTemporary(name) ||
    (name === file && !listedFolders.includes(name) && roleOf(file) === undefined);
  // checkpoints/ is read by its name, since it may be a link.
  const files = [
    ...(await filesBelow(path, isSkipped, 'checkpoints')),
    ...(await filesBelow(path, isSkipped)),
  ];
  return files.filter((file) => roleOf(file) !== undefined);
}

/** Makes the directory what the decision says. `config` has the decision's record. Throws `disk`. */
export async function carryOut(
  directory: RunDirectory,
  { decision: { start, rollback, steering }, fetched }: ResumedStart,
  config: ConfigFile,
): Promise<void> {
  const { path } = directory;
  await completeRollback(directory);
  for (const [name, files] of fetched) {
    await saveForeignFiles(join(directory.checkpointsPath, name));
    await writeDirectoryAtomically(join(directory.checkpointsPath, name), files);
  }
  if (rollback?.setAside !== undefined) await copyCommonFiles(directory, rollback);
  await directory.writeConfig(withAbout(config, { isRollingBack: rollback && true }));
  await completeRollback(directory);
  // What the run had written since its checkpoint is computed again.
  await directory.rewind();
  const previews = (await listRunFiles(path)).filter((file) =>
    isPreviewAfter(file, stepOf(start?.name)),
  );
  for (const file of previews) await onDisk(path, () => rm(join(path, file), { force: true }));
  for (const change of steering.made) {
    const reason = `Changed: ${describeChanges([change])}.`;
    directory.appendEvent({ event: 'option-changed', reason, ...change });
  }
}

const stagingOf = (path: string): string => join(path, setAsideFolder, `${temporaryPrefix}run`);

/** Copies what both the run and the steps that it gives up need, so that each is a whole run. */
async function copyCommonFiles(
  { path, history }: RunDirectory,
  { to, from }: Rollback,
): Promise<void> {
  const staging = stagingOf(path);
  const { judges } = await reviewRun(path, stepOf(from.newest));
  const best = findBestCheckpoints(judges, await checkpointNames(join(path, 'checkpoints')))
    .filter(({ step, chosenBy }) => chosenBy === 'keep-best' && step <= stepOf(to))
    .map(({ step }) => stepName(step));
  const isCommon = (file: string): boolean =>
    hasRole(file, 'input', 'lines') || best.includes(checkpointOf(file) ?? '');
  await removeDirectory(staging);
  try {
    for (const file of (await listRunFiles(path)).filter(isCommon)) {
      const copy = join(staging, file);
      await makeDirectory(dirname(copy));
      await onDisk(copy, () =>
        copyFile(join(path, file), copy, constants.COPYFILE_FICLONE).then(() => sync(copy)),
      );
    }
    // The start of this coordinator is no event of that run.
    await cutLines(join(staging, eventsName), history.eventBytes());
    const { file } = await readBase(path);
    await writeJson(
      join(staging, configName),
      withAbout(detachConfig(file, path), { isSetAside: true }),
    );
  } catch (error) {
    await removeDirectory(staging).catch(() => {});
    throw error;
  }
}

/** The config.json for a part of the run in `path` that is stored apart. The mirror and the secret stay with the run. */
export function detachConfig(file: ConfigFile, path: string): ConfigFile {
  const privacySecret =
    file.epsilon === undefined ? undefined : (file.privacySecret ?? join(path, secretName));
  const formerMirror = file.mirrorTo as string | undefined;
  return withAbout({ ...file, mirrorTo: undefined, privacySecret }, { formerMirror });
}

/** Moves the files of the rollback that config.json records as under way, if there is one. */
async function completeRollback(directory: RunDirectory): Promise<void> {
  const { path } = directory;
  const base = await readBase(path);
  const { isRollingBack, rollbacks } = parseRecord(base);
  if (!isRollingBack) return removeDirectory(stagingOf(path));
  const { to, setAside } = rollbacks.at(-1)!;
  const step = stepOf(to);
  if (setAside !== undefined) {
    const target = join(path, setAsideFolder, setAside);
    await moveAll(await listRunFiles(stagingOf(path)), stagingOf(path), target);
    await removeDirectory(stagingOf(path));
    const files = await listRunFiles(path);
    const later = (await checkpointNames(join(path, 'checkpoints'))).filter(
      (name) => compareNames(name, to) > 0,
    );
    const results = files.filter((file) => hasRole(file, 'result'));
    const described = files.filter((file) => describesStepAfter(file, step));
    await moveAll(
      [
        // The summary says that the other results are complete.
        ...sortFirst(results, summaryName),
        ...later.map((name) => `checkpoints/${name}`),
        ...described,
      ],
      path,
      target,
    );
    await removeEmptyFolders(path, [
      ...results,
      ...described.filter((file) => hasRole(file, 'report')),
    ]);
    await makeDirectory(directory.modelPath);
  }
  const reason = `Went back to step ${step}.`;
  directory.appendEvent({
    event: 'went-back',
    reason,
    step,
    term: directory.term(),
    rollback: rollbacks.length,
  });
  await directory.flush();
  await directory.writeConfig(withAbout(base.file, { isRollingBack: undefined }));
}

async function moveAll(names: readonly string[], from: string, to: string): Promise<void> {
  for (const name of names) {
    const target = join(to, name);
    await makeDirectory(dirname(target));
    // A mirror that was cut off during this same rollback has brought a part of its files.
    if (await exists(target)) await removeDirectory(target);
    await onDisk(target, () => move(join(from, name), target));
  }
  const folders = names.flatMap((name) => [dirname(join(to, name)), dirname(join(from, name))]);
  for (const folder of new Set(folders)) await onDisk(folder, () => syncDirectory(folder));
}

const hasRole = (file: string, ...roles: readonly FileRole[]): boolean =>
  roles.some((role) => roleOf(file) === role);

const sortFirst = (files: readonly string[], first: string): string[] =>
  files.toSorted((one, other) => Number(other === first) - Number(one === first));

/** Deletes those of a run's own files that `isChosen`, but no reports. config.json goes last: it says what the others are. */
export async function removeRunFiles(
  path: string,
  isChosen: (file: string) => boolean,
): Promise<void> {
  const files = (await listRunFiles(path)).filter(
    (file) => isChosen(file) && !hasRole(file, 'report'),
  );
  for (const name of new Set(files.flatMap((file) => checkpointOf(file) ?? []))) {
    await saveForeignFiles(join(path, 'checkpoints', name));
    await removeDirectory(join(path, 'checkpoints', name));
  }
  for (const file of sortFirst(files, configName).toReversed())
    await onDisk(path, () => rm(join(path, file), { force: true }));
  await removeEmptyFolders(path, files);
}

/** Removes the folders that these files were in, below `path`, as far as they are empty. */
async function removeEmptyFolders(path: string, files: readonly string[]): Promise<void> {
  for (const folder of new Set(files.map((file) => dirname(join(path, file)))))
    await removeEmptyBelow(path, folder);
}

async function removeEmptyBelow(top: string, folder: string): Promise<void> {
  for (let each = folder; each.length > top.length; each = dirname(each))
    await rmdir(each).catch(() => {});
}

/** Makes room for a new run in the directory of one that has not trained. Its logs stay. */
export function removeUntrained(path: string): Promise<void> {
  return removeRunFiles(
    path,
    (file) => file === configName || hasRole(file, 'lines', 'checkpoint'),
  );
}

/**
 * Removes a new run that never began, but for the files that were there `before`, and the empty
 * folders up to the first that was made for it. Never throws.
 */
export async function removeUnused(
  path: string,
  before: readonly string[],
  firstMade: string | undefined,
): Promise<void> {
  await removeRunFiles(path, (file) => file === leaseName || !before.includes(file)).catch(
    () => {},
  );
  for (const name of runFolders) await rmdir(join(path, name)).catch(() => {});
  if (firstMade !== undefined) await removeEmptyBelow(dirname(firstMade), path);
}
