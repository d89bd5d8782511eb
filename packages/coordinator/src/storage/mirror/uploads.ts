/** What a mirror uploads in each of its lanes (`mirror.ts`). */
import { tokenizerConfigName } from '@lockstep/data';
import { type BaseFile, isTemporary, onDisk, type RunBases, tokenizerName } from '@lockstep/shared';
import type { Checkpoint } from '../checkpoint/header.ts';
import { checkpointName, parseCheckpointName } from '../checkpoint/name.ts';
import { checkpointNames } from '../checkpoint/read.ts';
import type { CheckpointStore } from '../checkpoint/store.ts';
import { filesBelow } from '../disk/disk-space.ts';
import { leaseName } from '../disk/lease.ts';
import { checkpointRequestName } from '../run/checkpoint-request.ts';
import { evaluationsName, eventsName, lossesName } from '../run/line-files.ts';
import { secretName } from '../run/privacy-secret.ts';
import { configName, previewStep, recipeFolder, type RunDirectory } from '../run/run-directory.ts';
import { mirrorCheckpoints } from './checkpoints.ts';
import { type Contents, forEachConcurrently } from './contents.ts';
import { createCopy } from './copy.ts';

export interface MirroredRun {
  readonly directory: Pick<RunDirectory, 'path' | 'history'>;
  readonly store: CheckpointStore;
  /** The checkpoint that the run resumes. */
  readonly checkpoint: Pick<Checkpoint, 'cursor' | 'roundsIntoStep'> | undefined;
}

export interface NotedCheckpoint {
  readonly name: string;
  readonly step: number;
  /** When this process wrote or resumed it, in milliseconds since 1970. */
  readonly timeMs: number;
}

const lineFiles = [lossesName, evaluationsName, eventsName];
/** Files that belong to one process, or must not leave the machine. */
const localFiles = [leaseName, checkpointRequestName, secretName];

/** Whether a checkpoint is of no use without this file. */
const isNeededToResume = (name: string): boolean =>
  [configName, tokenizerName, tokenizerConfigName].includes(name) ||
  name.startsWith(`${recipeFolder}/`);

/** The name of a base's file in a mirror, and so in a run directory that was restored from one. */
export function copyNameOf({ sha256 }: BaseFile): string {
  return `bases/${sha256}.safetensors`;
}

const note = (name: string): NotedCheckpoint => ({
  name,
  step: parseCheckpointName(name)!.step,
  timeMs: Date.now(),
});

export function createUploads(
  { directory: { path, history }, store, checkpoint }: MirroredRun,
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
  let newest = checkpoint && note(checkpointName({ ...checkpoint, step: checkpoint.cursor.step }));
  let mirrored: NotedCheckpoint | undefined;
  let hasConfig = contents.listed(configName) !== undefined;
  const isLeftOut = (name: string, file: string): boolean =>
    isTemporary(name) || file === 'checkpoints' || localFiles.includes(file) || baseFiles.has(file);

  return {
    /** The checkpoint that this process has last written or resumed. */
    newest: (): NotedCheckpoint | undefined => newest,
    noteWritten: (name: string): void => void (newest = note(name)),
    /** The newest checkpoint that is known to be whole in the bucket. */
    mirrored: (): NotedCheckpoint | undefined => mirrored,
    /** A checkpoint in the bucket that is later than all of the run directory. */
    async findAhead(): Promise<string | undefined> {
      const [own] = await checkpointNames(store.directory);
      return checkpoints.findLater(own, history.events().wentBackInTerm);
    },
    /** Uploads the newest checkpoint, after what a resume needs beside it. */
    async copyNewest(): Promise<void> {
      // A bucket without config.json would count as another run's.
      if (!hasConfig) await copy([configName]);
      hasConfig = true;
      await copy((await filesBelow(path, isLeftOut)).filter(isNeededToResume), { whole: true });
      for (const [name, file] of missingBases) {
        await onDisk(file, () => contents.put(name, file));
        missingBases.delete(name);
      }
      const wanted = newest;
      if (wanted === undefined || wanted === mirrored) return;
      if (!(await checkpoints.upload(wanted.name))) return;
      await checkpoints.removeAbandoned(wanted.name, history.events().wentBackInTerm);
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
      const names = await filesBelow(path, isLeftOut);
      const rest = names.filter((name) => !isNeededToResume(name) && !lineFiles.includes(name));
      await copy(rest, { whole });
      if (saved === undefined || history.events().wentBackInTerm === 0) return;
      const isAbandoned = (name: string): boolean =>
        (previewStep(name) ?? 0) > saved.step && !names.includes(name);
      await forEachConcurrently(contents.names().filter(isAbandoned), contents.remove);
    },
  };
}
