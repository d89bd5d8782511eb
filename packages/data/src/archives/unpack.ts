/**
 * Unpacks archives into the user's cache folder, once. Training reads samples in random order,
 * which compressed streams and row groups do not allow; and the readers of all formats need to know
 * plain files only.
 */
import { closeSync, existsSync, mkdirSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import {
  cacheFolder,
  isHeldRename,
  LockstepError,
  ownTemporaryOf,
  renamePatientlySync,
  sha256,
} from '@lockstep/shared';
import { writingToCache } from '../common/cache.ts';
import { markUsed, tidyCacheFolder } from '../common/cached-file.ts';
import { unpackingLimit as limit } from '../common/data-file.ts';
import { archiveEnding, isParquet } from '../common/file-kinds.ts';
import type { ListedFile } from '../common/file-list.ts';
import { refuseData } from '../common/refuse-data.ts';
import { sized } from '../common/wording.ts';
import { imagesMark, sampleColumns, unpackParquet } from './parquet-samples.ts';
import { unpackTar } from './tar.ts';
import type { Target } from './target.ts';
import { unpackZip } from './zip.ts';

/**
 * The bytes that each file counts towards the limit beside its content, so that the number of files
 * is bounded too.
 */
const entryBytes = 512;
/**
 * Version of what is unpacked: to be raised when the same archive gives other files than before.
 */
const unpackingOf = (path: string): string => (isParquet(path) ? 'unpacked 2' : 'unpacked 1');

/** Whether a file holds other files: zip, tar, or Parquet with images or, if wanted, media. */
export async function isArchive(file: ListedFile, wantsMedia: boolean): Promise<boolean> {
  if (!isParquet(file.name)) return archiveEnding.test(file.name);
  const destination = destinationOf(file);
  if (existsSync(destination))
    return wantsMedia || existsSync(join(destination, basename(file.path), imagesMark));
  return (await sampleColumns(file.path)).some(({ kind }) => wantsMedia || kind === 'image');
}

/** Returns the folder with the files of an archive. Throws `data-invalid` or `disk`. */
export type Unpack = (archive: ListedFile) => Promise<string>;

/**
 * Creates the function that unpacks the archives of one data set. Archives within archives share
 * the limit of the outer ones.
 */
export function createUnpack(logLine?: (sentence: string) => void): Unpack {
  const cache = cacheFolder('unpacked');
  const budget = { packed: 0, unpacked: 0 };
  let hasLogged = false;
  return async (archive) => {
    const destination = destinationOf(archive);
    if (!archive.path.startsWith(cache)) budget.packed += archive.size;
    if (!existsSync(destination)) {
      if (!hasLogged) logLine?.(`Unpacking ${archive.path} once, into ${cache}.`);
      hasLogged = true;
      await unpackTo(destination, archive, budget);
    }
    try {
      markUsed(destination);
    } catch {
      // A cache that cannot be written is not cleared either.
    }
    return join(destination, basename(archive.path));
  };
}

const destinationOf = ({ path, stamp }: ListedFile): string =>
  join(
    cacheFolder('unpacked'),
    sha256([unpackingOf(path), resolve(path), stamp].join('\n')).slice(0, 16),
  );

interface Budget {
  readonly packed: number;
  unpacked: number;
}

async function unpackTo(destination: string, { path }: ListedFile, budget: Budget): Promise<void> {
  const unfinished = ownTemporaryOf(destination);
  const target = createTarget(path, join(unfinished, basename(path)), budget);
  try {
    inCache(path, () => {
      tidyCacheFolder(dirname(destination));
      mkdirSync(join(unfinished, basename(path)), { recursive: true });
    });
    await (isParquet(path) ? unpackParquet : /\.zip$/i.test(path) ? unpackZip : unpackTar)(
      path,
      target,
    );
    target.close();
    inCache(path, () => renamePatientlySync(unfinished, destination));
  } catch (cause) {
    target.close();
    if (isHeldRename(cause) && !existsSync(destination)) throw cause;
    rmSync(unfinished, { recursive: true, force: true });
    // Another process was faster.
    if (existsSync(destination)) return;
    if (cause instanceof LockstepError) throw cause;
    refuseData(
      `${path} cannot be unpacked: ${(cause as Error).message}. Fetch it again, or unpack it yourself and give --data the folder.`,
      cause,
    );
  }
}

function createTarget(archive: string, folder: string, budget: Budget): Target & { close(): void } {
  let descriptor: number | undefined;
  const close = (): void => {
    if (descriptor !== undefined) closeSync(descriptor);
    descriptor = undefined;
  };
  const pathOf = (name: string): string => {
    const parts = name.split(/[/\\]/);
    if (/^([/\\]|[a-z]:)/i.test(name) || parts.includes('..'))
      refuseData(
        `${archive} is not unpacked: it contains a path that leads outside the archive, ${JSON.stringify(name)}. Fetch the data from a source that you trust.`,
      );
    if (name.includes('\0'))
      refuseData(`${archive} is damaged: it has the name ${JSON.stringify(name)}. Fetch it again.`);
    return join(folder, ...parts);
  };
  return {
    pathOf,
    close,
    reserve(bytes) {
      const most = Math.max(limit.bytes, limit.ratio * budget.packed);
      if ((budget.unpacked += bytes + entryBytes) <= most) return;
      refuseData(
        `${archive} is not unpacked: it holds more than ${sized(most)}, and archives may hold ${limit.ratio} times their size, or ${sized(limit.bytes)}. If you trust it, unpack it yourself and give --data the folder.`,
      );
    },
    begin(name) {
      close();
      const path = pathOf(name);
      inCache(archive, () => {
        mkdirSync(dirname(path), { recursive: true });
        descriptor = openSync(path, 'w');
      });
    },
    write: (bytes) => inCache(archive, () => writeFileSync(descriptor!, bytes)),
  };
}

function inCache(archive: string, work: () => void): void {
  writingToCache(`${archive} cannot be unpacked into ${cacheFolder('unpacked')}`, work);
}
