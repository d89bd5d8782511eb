/** Saves the last checkpoint of a run whose directory is full, renamed or gone. */
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import {
  cacheFolderOfUser,
  exists,
  makeDirectory,
  sha256InPieces,
  writeDirectoryAtomically,
} from '@lockstep/shared';
import type { ConfigFile } from '../../options/resolve-options.ts';
import { type CheckpointFiles, encodeCheckpoint } from '../checkpoint/format.ts';
import { type Checkpoint, headerFileName } from '../checkpoint/header.ts';
import { checkpointName } from '../checkpoint/name.ts';
import { isUsable } from '../checkpoint/read.ts';
import { acquireLock } from '../disk/lock.ts';
import type { Mirror } from '../mirror/mirror.ts';
import { configName } from '../run/file-table.ts';
import { identifyDirectory } from '../run/place.ts';
import { writeJson } from '../run/run-directory.ts';
import { detachConfig } from './carry-out.ts';
import { parseRecord } from './record.ts';
import { readRecord } from './survey.ts';

export interface Rescued {
  /** Says where the checkpoint is. */
  readonly sentence: string;
  /** The directory to resume. */
  readonly path: string;
}

export type Rescue = Awaited<ReturnType<typeof createRescue>>;

export async function createRescue(
  path: string,
  config: () => ConfigFile,
  mirror: Mirror | undefined,
) {
  const identity = await identifyDirectory(path);
  /** The new path of the run directory, if it was renamed within its folder. */
  async function findRenamed(): Promise<string | undefined> {
    if (await exists(path)) return undefined;
    for (const name of await readdir(dirname(path)).catch(() => [])) {
      const other = join(dirname(path), name);
      if (!isDeepStrictEqual(await identifyDirectory(other), identity)) continue;
      // The number of a deleted directory is given to the next new one.
      const record = await readRecord(other).catch(() => undefined);
      if (record?.runId === parseRecord({ path, file: config() }).runId) return other;
    }
    return undefined;
  }
  /** Writes a checkpoint to the first place that takes it. Undefined if none does, or if the run has it already. */
  async function save(checkpoint: Checkpoint): Promise<Rescued | undefined> {
    const name = checkpointName({ ...checkpoint, step: checkpoint.cursor.step });
    if (await isUsable(join(path, 'checkpoints', name), false)) return undefined;
    const files = await toFiles(checkpoint);
    const renamed = await findRenamed();
    const isThere = await exists(join(path, configName));
    const folders = [dirname(path), join(cacheFolderOfUser(), 'lockstep'), tmpdir()];
    const places = [
      renamed !== undefined && (() => saveInRenamed(renamed, name, files)),
      mirror !== undefined && isThere && (() => saveInMirror(mirror, path, name, files)),
      ...folders.map(
        (folder) => () => saveApart(folder, { path, isThere, config: config() }, name, files),
      ),
    ];
    for (const place of places) {
      const rescued = place && (await place().catch(() => undefined));
      if (rescued) return rescued;
    }
    return undefined;
  }
  return { findRenamed, save };
}

async function toFiles(checkpoint: Checkpoint): Promise<CheckpointFiles> {
  const { flats, headerOf } = encodeCheckpoint(checkpoint);
  const hashes: string[] = [];
  for (const bytes of flats.values()) hashes.push(await sha256InPieces(bytes));
  return new Map([...flats, [headerFileName, headerOf(hashes)]]);
}

async function saveInRenamed(path: string, name: string, files: CheckpointFiles): Promise<Rescued> {
  const { release } = await acquireLock('run-directory', path);
  try {
    await writeDirectoryAtomically(join(path, 'checkpoints', name), files);
  } finally {
    await release();
  }
  return { path, sentence: `The checkpoint ${name} is saved there.` };
}

async function saveInMirror(
  mirror: Mirror,
  path: string,
  name: string,
  files: CheckpointFiles,
): Promise<Rescued> {
  await mirror.rescue(name, files);
  return {
    path,
    sentence: `The checkpoint ${name} is saved in ${mirror.url} instead, where --resume finds it.`,
  };
}

/** Makes a new run directory in `folder`, which has only this checkpoint. */
async function saveApart(
  folder: string,
  run: { readonly path: string; readonly isThere: boolean; readonly config: ConfigFile },
  name: string,
  files: CheckpointFiles,
): Promise<Rescued> {
  await makeDirectory(folder);
  const path = await mkdtemp(join(folder, `${basename(run.path)}-rescued-`));
  const saved = join(path, 'checkpoints', name);
  try {
    await writeJson(join(path, configName), detachConfig(run.config, run.path));
    await makeDirectory(dirname(saved));
    await writeDirectoryAtomically(saved, files);
  } catch (error) {
    await rm(path, { recursive: true, force: true });
    throw error;
  }
  return run.isThere
    ? {
        path: run.path,
        sentence: `The last checkpoint is saved as ${saved} instead: move it into ${join(run.path, 'checkpoints')} before you resume.`,
      }
    : {
        path,
        sentence: `The last checkpoint is saved in a new run directory instead, as ${saved}.`,
      };
}
