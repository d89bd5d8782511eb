/** What a mirror uploads in each of its lanes (`mirror.ts`). */
import { type BaseFile, isTemporary, onDisk, type RunBases } from '@lockstep/shared';
import type { CheckpointFiles } from '../checkpoint/format.ts';
import { headerFileName } from '../checkpoint/header.ts';
import { compareNames, stepName, stepOf } from '../checkpoint/name.ts';
import type { PruningStore } from '../checkpoint/store.ts';
import { filesBelow } from '../disk/disk-space.ts';
import type { ResumeDecision } from '../lifecycle/decide.ts';
import {
  basesFolder,
  configName,
  describesStepAfter,
  isLocal,
  isPreviewAfter,
  lineFiles,
  roleOf,
  setAsideFolder,
  summaryName,
} from '../run/file-table.ts';
import { checkpointsWith, mirrorCheckpoints, objectName } from './checkpoints.ts';
import type { Contents } from './contents.ts';
import { createCopy } from './copy.ts';
import { claimFolder } from './markers.ts';

export interface MirroredRun extends Partial<Pick<ResumeDecision, 'start' | 'bucketEndsAt'>> {
  readonly path: string;
  readonly store: PruningStore;
}

export interface NotedCheckpoint {
  readonly name: string;
  readonly step: number;
  /** When this process wrote or resumed it, in milliseconds since 1970. */
  readonly timeMs: number;
}

/** The name of a base's file in a mirror, and so in a run directory that was restored from one. */
export function copyNameOf({ sha256 }: BaseFile): string {
  return `${basesFolder}/${sha256}.safetensors`;
}

const note = (name: string): NotedCheckpoint => ({
  name,
  step: stepOf(name),
  timeMs: Date.now(),
});

/** All files but checkpoints and the copies of bases, which are uploaded in their own ways. */
async function listMirroredFiles(
  path: string,
  bases: ReadonlyMap<string, string>,
): Promise<string[]> {
  const isLeftOut = (name: string, file: string): boolean =>
    isTemporary(name) ||
    ['checkpoints', setAsideFolder].includes(file) ||
    isLocal(file) ||
    // Claims belong to the bucket, also if a directory has copies of them.
    `${file}/` === claimFolder ||
    bases.has(file);
  // set-aside/ is read by its name, since it may be a link.
  return [
    ...(await filesBelow(path, isLeftOut)),
    ...(await filesBelow(path, isLeftOut, setAsideFolder)),
  ];
}

export function createUploads(
  { path, store, start, bucketEndsAt }: MirroredRun,
  contents: Contents,
  bases: RunBases,
) {
  const copy = createCopy(path, contents);
  const checkpoints = mirrorCheckpoints(store, contents);
  // A base from the hub can be fetched there again, by its revision.
  const baseFiles = new Map(
    Object.values(bases)
      .flatMap((base) => (base.source === undefined ? base.files : []))
      .map((file) => [copyNameOf(file), file.path]),
  );
  const missingBases = new Map([...baseFiles].filter(([name]) => !contents.listed(name)));
  let newest = start && note(start.name);
  /** Set until the bucket has gone back as the run has. */
  let rollbackTo = bucketEndsAt;
  let mirrored: NotedCheckpoint | undefined;
  let hasTakenOver = false;
  const hadConfig = contents.listed(configName) !== undefined;
  const listFiles = (): Promise<string[]> => listMirroredFiles(path, baseFiles);

  async function takeOver(): Promise<void> {
    if (hasTakenOver) return;
    // Checkpoints that a live coordinator has added meanwhile may not be this run's.
    const isAhead = checkpointsWith(await contents.takeOver()).length > 0;
    if (isAhead) rollbackTo ??= start?.name ?? stepName(0);
    hasTakenOver = true;
  }
  /** Uploads what a resume needs beside a checkpoint. */
  async function copyInputs(): Promise<void> {
    await takeOver();
    // A bucket without config.json would count as another run's.
    if (!hadConfig) await copy([configName]);
    const names = await listFiles();
    if (rollbackTo !== undefined)
      await followRollback(rollbackTo, names, contents, copy, checkpoints);
    rollbackTo = undefined;
    await copy(
      names.filter((name) => roleOf(name) === 'input'),
      { whole: true },
    );
    for (const [name, file] of missingBases) {
      await onDisk(file, () => contents.put(name, file));
      missingBases.delete(name);
    }
  }

  return {
    takeOver,
    /** The checkpoint that this process has last written or resumed. */
    newest: (): NotedCheckpoint | undefined => newest,
    noteWritten: (name: string): void => void (newest = note(name)),
    /** The newest checkpoint that is known to be whole in the bucket. */
    mirrored: (): NotedCheckpoint | undefined => mirrored,
    /** Whether the bucket has yet to get what a rollback has set aside. */
    isBeforeRollback: (): boolean => rollbackTo !== undefined,
    /** The checkpoints in the bucket that the run has not gone back from. */
    checkpoints: (): string[] =>
      checkpointsWith(contents.names()).filter(
        (name) => compareNames(name, rollbackTo ?? name) <= 0,
      ),
    rescue: (name: string, files: CheckpointFiles): Promise<void> =>
      copyInputs().then(() => checkpoints.rescue(name, files)),
    /** Uploads the newest checkpoint, after what a resume needs beside it. */
    async copyNewest(): Promise<void> {
      await copyInputs();
      const wanted = newest;
      if (wanted === undefined || wanted === mirrored) return;
      if (!(await checkpoints.upload(wanted.name))) return;
      mirrored = wanted;
    },
    /** Uploads the line files, and then removes the checkpoints that the run has pruned. */
    async copyLines(whole = false): Promise<void> {
      const saved = mirrored;
      await copy(lineFiles, { whole });
      if (saved !== undefined) await checkpoints.removePruned(saved.name);
    },
    /** Uploads older checkpoints, previews, logs and results. */
    async copyRest(whole = false): Promise<void> {
      const saved = mirrored;
      if (saved !== undefined) await checkpoints.uploadOlder(saved.name);
      const names = await listFiles();
      const rest = names.filter((name) => roleOf(name) !== 'input' && roleOf(name) !== 'lines');
      await copy(rest, { whole });
      // A preview from after the checkpoint that the run resumed may not be drawn again.
      const isOutdated = (name: string): boolean =>
        (isPreviewAfter(name, stepOf(start?.name)) && contents.listed(name) !== undefined) ||
        store.unwanted().some((part) => name.startsWith(`${part}/`));
      await contents.removeWhere((name) => isOutdated(name) && !names.includes(name));
    },
  };
}

/** The newest checkpoint that is whole in the bucket, also if an earlier coordinator uploaded it. */
export function newestInBucket(
  { mirrored, checkpoints }: ReturnType<typeof createUploads>,
  { listed }: Contents,
): NotedCheckpoint | undefined {
  const headerOf = (name: string) => listed(objectName(name, headerFileName));
  const name = mirrored()?.name ?? checkpoints().find(headerOf);
  if (name === undefined) return undefined;
  const noted = mirrored() ?? note(name);
  return { ...noted, timeMs: headerOf(name)?.timeMs ?? noted.timeMs };
}

/**
 * Takes the bucket back to a checkpoint. What was set aside arrives before anything is removed,
 * and config.json only afterwards, so the bucket holds one whole run at every moment.
 */
async function followRollback(
  to: string,
  files: readonly string[],
  { removeWhere, names }: Contents,
  copy: ReturnType<typeof createCopy>,
  checkpoints: ReturnType<typeof mirrorCheckpoints>,
): Promise<void> {
  await copy(files.filter((name) => roleOf(name) === 'setAside'));
  await checkpoints.upload(to);
  if (
    checkpointsWith(names()).some((name) => compareNames(name, to) > 0) ||
    !files.includes(summaryName)
  ) {
    await removeWhere((name) => name === summaryName);
    await removeWhere((name) => roleOf(name) === 'result');
  }
  await checkpoints.removeAfter(to);
  await removeWhere((name) => describesStepAfter(name, stepOf(to)));
  await copy(lineFiles, { whole: true });
}
