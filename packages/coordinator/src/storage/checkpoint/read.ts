/**
 * Reads and checks checkpoints. Changes nothing on disk, so any process may use it during a run.
 */
import { readdir, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import {
  ignoring,
  locateEntries,
  LockstepError,
  onDisk,
  readAt,
  systemErrorCode,
  withFile,
} from '@lockstep/shared';
import { sha256OfFiles } from '../disk/hash-files.ts';
import { decodeCheckpoint, wrongLength } from './format.ts';
import {
  type Checkpoint,
  decodeHeader,
  type Header,
  headerFileName,
  invalid,
  maximumHeaderBytes,
} from './header.ts';
import { checkpointName, compareNames, parseCheckpointName } from './name.ts';

export interface Latest {
  readonly path: string;
  readonly checkpoint: Checkpoint;
}

/** Reads a checkpoint from its directory. Throws `resume-invalid`, naming the bad file. */
export async function readCheckpoint(path: string): Promise<Checkpoint> {
  const header = await readHeader(path);
  const files = new Map<string, Uint8Array>();
  for (const [name, { length }] of Object.entries(header.files)) {
    const file = join(path, name);
    const size = await sizeOf(file);
    if (size !== length) throw invalid(file, wrongLength(size, length));
    files.set(name, await readWhole(file, size));
  }
  return decodeCheckpoint(header, files, path);
}

/** Reads a checkpoint, and checks that it is the one that `name` says. Throws `resume-invalid`. */
export async function readNamed(path: string, name = basename(path)): Promise<Latest> {
  const checkpoint = await readCheckpoint(path);
  checkName(path, name, checkpoint);
  return { path, checkpoint };
}

/**
 * Whether a checkpoint can be resumed. `skipsHashes`: do not read all weights to compare their
 * hashes, which is slow.
 */
export async function isUsable(
  path: string,
  skipsHashes: boolean,
  folderName = basename(path),
): Promise<boolean> {
  try {
    const header = await readHeader(path);
    checkName(path, folderName, header);
    const files = Object.entries(header.files);
    for (const [name, { length }] of files)
      if ((await sizeOf(join(path, name))) !== length) return false;
    if (skipsHashes) return true;
    const hashes = await reading(path, () =>
      sha256OfFiles(files.map(([name]) => join(path, name))),
    );
    return files.every(([, { sha256 }], index) => sha256 === hashes[index]);
  } catch (error) {
    if (error instanceof LockstepError) return false;
    throw error;
  }
}

/**
 * Names of the checkpoints in a directory, usable or not, newest first. None if there is no
 * directory.
 */
export async function checkpointNames(directory: string): Promise<string[]> {
  const names = await onDisk(directory, () => ignoring(readdir(directory), 'ENOENT'));
  return (names ?? [])
    .filter((name) => parseCheckpointName(name) !== undefined)
    .toSorted((a, b) => compareNames(b, a));
}

/**
 * The paths of the checkpoints in a directory by their names, newest first. Unlike
 * `checkpointNames`, it has those that are complete, and lack only their last rename.
 */
export async function locateCheckpoints(directory: string): Promise<Map<string, string>> {
  const entries = await onDisk(directory, () => ignoring(locateEntries(directory), 'ENOENT'));
  return new Map(
    [...(entries ?? [])]
      .filter(([name]) => parseCheckpointName(name) !== undefined)
      .toSorted(([a], [b]) => compareNames(b, a)),
  );
}

/** Reads checkpoint.json alone. Throws `resume-invalid`. */
export async function readHeader(path: string): Promise<Header> {
  const file = join(path, headerFileName);
  const size = await sizeOf(file);
  if (size > maximumHeaderBytes)
    throw invalid(file, `has ${size} bytes, which is over the limit for a ${headerFileName}`);
  return decodeHeader(await readWhole(file, size), file);
}

/**
 * Refuses a checkpoint whose directory was renamed by hand: the name decides which checkpoint is
 * the newest.
 */
function checkName(
  path: string,
  folderName: string,
  { cursor, roundsIntoStep }: Pick<Checkpoint, 'cursor' | 'roundsIntoStep'>,
): void {
  const name = checkpointName({ step: cursor.step, roundsIntoStep });
  if (folderName !== name)
    throw invalid(path, `holds the checkpoint ${name}: rename the directory to ${name}`);
}

async function readWhole(path: string, size: number): Promise<Uint8Array> {
  return reading(path, () => withFile(path, 'r', (file) => readAt(file, 0, size)));
}

/**
 * The size of a file. Refuses anything but a plain file before it is opened: a pipe would block for
 * ever.
 */
async function sizeOf(path: string): Promise<number> {
  const found = await reading(path, () => stat(path));
  if (!found.isFile()) throw invalid(path, 'is not a regular file');
  return found.size;
}

async function reading<T>(path: string, work: () => Promise<T>): Promise<T> {
  return work().catch((error: unknown) => {
    const code = systemErrorCode(error);
    if (code === undefined) throw error;
    throw invalid(
      path,
      code === 'ENOENT' || code === 'ENOTDIR' ? 'is missing' : `cannot be read (${code})`,
    );
  });
}
