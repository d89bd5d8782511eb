/** Brings the bases of a run onto a worker's machine. */
import { constants } from 'node:fs';
import { open, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type BaseFile,
  closeCache,
  diskError,
  ignoring,
  LockstepError,
  makeDirectory,
  renamePatiently,
  type RunBase,
  type RunBases,
  type Logger,
  sizeText,
  writeAt,
} from '@lockstep/shared';
import { fetchFile } from '../hub/hugging-face.ts';
import { cachedBaseFile, findBaseFile, holdsBaseFile } from './base-files.ts';

/** Resolves with some bytes of a file, from `start` on. */
export type ReadPiece = (file: BaseFile, start: number) => Promise<Uint8Array>;

/**
 * For how long a file must not grow before this process takes over from the one that was writing
 * it.
 */
const stalledMs = 2000;

/**
 * Returns the bases with the paths that their files have here. Each is taken from the first place
 * that has its hash: the coordinator's path, the cache, the hub at the run's revision, or else the
 * coordinator, by `read`. Throws `init-invalid` or `disk`.
 *
 * @example
 * const bases = await obtainBases(run.bases, pieces.read, log.info);
 */
export async function obtainBases(
  bases: RunBases,
  read: ReadPiece,
  log: Logger,
): Promise<RunBases> {
  const obtained: Record<string, RunBase> = {};
  for (const [name, base] of Object.entries(bases)) {
    let { source } = base;
    const files: BaseFile[] = [];
    for (const file of base.files) {
      let path = await findBaseFile(file, log);
      if (path === undefined && source !== undefined) path = await fromHub(source, file, log);
      // A hub that failed once is not waited for again.
      if (path === undefined) source = undefined;
      files.push({ ...file, path: path ?? (await receive(file, read, log)) });
    }
    obtained[name] = { ...base, files };
  }
  return obtained;
}

async function fromHub(source: string, file: BaseFile, log: Logger): Promise<string | undefined> {
  try {
    const path = await fetchFile(source, file.name, log);
    if (await holdsBaseFile(path, file, log)) return path;
    log.warn(`${path} differs from the run's file of the base model.`);
  } catch (error) {
    if (!(error instanceof LockstepError)) throw error;
    log.warn(error.message);
  }
  return undefined;
}

/**
 * Fetches a file into the cache, and checks its hash. Goes on where a process that was killed has
 * stopped.
 */
async function receive(file: BaseFile, read: ReadPiece, log: Logger): Promise<string> {
  const path = cachedBaseFile(file);
  const partial = `${path}.partial`;
  log.info(
    `Fetching ${file.name} of the base (${sizeText(file.bytes)}) from the coordinator, into ${dirname(path)}.`,
  );
  try {
    await makeDirectory(dirname(path));
    closeCache();
    await fill(partial, file, read);
    // ENOENT: another process has renamed it.
    await ignoring(renamePatiently(partial, path), 'ENOENT');
    if (await holdsBaseFile(path, file, log)) return path;
    await rm(path, { force: true });
  } catch (error) {
    const known = diskError(error, path);
    if (!(known instanceof LockstepError) || known.code !== 'disk') throw known;
    throw new LockstepError(
      'disk',
      `${known.message} XDG_CACHE_HOME names another cache folder for base models.`,
      { cause: error },
    );
  }
  const advice = `If ${file.path} has changed on the coordinator's machine, restore it. Then start this worker again.`;
  throw new LockstepError(
    'init-invalid',
    `${file.name} of the base model arrived with a SHA-256 that differs from the run's. ${advice}`,
  );
}

/**
 * Appends the pieces that a file lacks. The workers of a machine share it without a lock, since all
 * write the same bytes at the same places. While another one makes it grow, this one only watches.
 */
async function fill(partial: string, file: BaseFile, read: ReadPiece): Promise<void> {
  const handle = await open(partial, constants.O_WRONLY | constants.O_CREAT);
  try {
    for (let expected = 0; ;) {
      const { size } = await handle.stat();
      if (size >= file.bytes) return;
      if (size === expected) {
        const bytes = await read(file, size);
        const isFirst = (await handle.stat()).size === size;
        await writeAt(handle, bytes, size);
        expected = isFirst ? size + bytes.length : -1;
      } else {
        expected = size;
        await sleep(stalledMs);
      }
    }
  } finally {
    await handle.close();
  }
}
