/**
 * Files of tokens or decoded samples in the user's cache folder. They are removed if they have not
 * been read for a month.
 */
import {
  accessSync,
  closeSync,
  constants,
  fsyncSync,
  ftruncateSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { makeCacheFolder, ownTemporaryOf, renamePatientlySync } from '@lockstep/shared';
import { writingToCache } from './cache.ts';
import { type DataFile, maximumResidentBytes, openByPosition, residentFile } from './data-file.ts';

/** The number of bytes that are written to a file at once. */
const blockBytes = 2 ** 22;
const dayMs = 24 * 60 * 60 * 1000;

/** Keeps a file or folder of the cache from being removed. Returns the time of this use. */
export function markUsed(path: string): number {
  const now = new Date();
  utimesSync(path, now, now);
  return now.getTime();
}

/** Opens a file in the cache. Undefined if there is no such file. */
export function openCached(path: string, stamp: string): DataFile | undefined {
  try {
    markUsed(path);
    const { size } = statSync(path);
    return size > maximumResidentBytes
      ? openByPosition(path, size, stamp)
      : residentFile(path, readFileSync(path), stamp);
  } catch {
    return undefined;
  }
}

/**
 * Writes one of many files, and leaves the tidying to the caller. Returns whether it could. The file
 * is not flushed, so it needs checksums, which show what a power cut has left of it.
 */
export function writeCached(path: string, pieces: Iterable<Uint8Array>): boolean {
  const file = createUnfinishedFile(path, makeCacheFolder);
  try {
    let size = 0;
    for (const piece of pieces) {
      file.write(piece, size);
      size += piece.length;
    }
    file.finish(size, { flush: false });
    return true;
  } catch {
    if (file.isOpen()) file.discard();
    return false;
  }
}

export interface CacheWriter {
  write(bytes: Uint8Array): void;
  /** Takes back the last `count` bytes that were written. */
  takeBack(count: number): void;
  /**
   * Ends the writing. Returns all bytes if they fit into memory, otherwise they are in the file.
   * `isCached`: writes the file anyway.
   */
  end(isCached: boolean): Uint8Array | undefined;
  discard(): void;
}

/**
 * Collects bytes in memory, and writes them to a file if there are too many. Throws `disk` if that
 * cannot be written: `what` names them.
 */
export function createWriter(
  path: string,
  what: string,
  memoryBytes = maximumResidentBytes,
): CacheWriter {
  const file = createUnfinishedFile(path);
  let memory = new Uint8Array(Math.min(memoryBytes, blockBytes));
  /** The number of bytes in the file, and of those in memory, which follow them. */
  let written = 0;
  let used = 0;
  const writeOut = (isLast: boolean): void => {
    file.write(memory.subarray(0, used), written);
    written += used;
    if (isLast) file.finish(written, { flush: true });
  };
  const makeRoom = (): void => {
    if (!file.isOpen() && memory.length < memoryBytes) {
      const larger = new Uint8Array(Math.min(memoryBytes, 2 * memory.length));
      larger.set(memory);
      memory = larger;
      return;
    }
    onDisk(path, what, () => writeOut(false));
    if (memory.length !== blockBytes) memory = new Uint8Array(blockBytes);
    used = 0;
  };
  return {
    write(bytes) {
      for (let at = 0; at < bytes.length;) {
        if (used === memory.length) makeRoom();
        const part = bytes.subarray(at, at + memory.length - used);
        memory.set(part, used);
        used += part.length;
        at += part.length;
      }
    },
    takeBack(count) {
      written -= Math.max(0, count - used);
      used = Math.max(0, used - count);
    },
    end(isCached) {
      if (file.isOpen()) {
        onDisk(path, what, () => writeOut(true));
        return undefined;
      }
      try {
        if (isCached) writeOut(true);
      } catch {
        file.discard();
      }
      return memory.slice(0, used);
    },
    discard: file.discard,
  };
}

interface UnfinishedFile {
  readonly isOpen: () => boolean;
  readonly write: (bytes: Uint8Array, position: number) => void;
  /** Cuts the file to `size` bytes, and gives it its name. */
  readonly finish: (size: number, options: { readonly flush: boolean }) => void;
  readonly discard: () => void;
}

/**
 * A file that is created by its first write, and appears at `path` when it is whole. It stays open:
 * if someone removes it, appending by its name would begin another one without the first bytes.
 */
function createUnfinishedFile(path: string, prepareFolder = tidyCacheFolder): UnfinishedFile {
  const unfinished = ownTemporaryOf(path);
  let descriptor: number | undefined;
  const close = (): void => {
    if (descriptor !== undefined) closeSync(descriptor);
    descriptor = undefined;
  };
  return {
    isOpen: () => descriptor !== undefined,
    write(bytes, position) {
      if (descriptor === undefined) {
        prepareFolder(dirname(path));
        descriptor = openSync(unfinished, 'w');
      }
      for (let at = 0; at < bytes.length;)
        at += writeSync(descriptor, bytes, at, bytes.length - at, position + at);
    },
    finish(size, { flush }) {
      ftruncateSync(descriptor!, size);
      if (flush) fsyncSync(descriptor!);
      close();
      renamePatientlySync(unfinished, path);
    },
    discard() {
      close();
      rmSync(unfinished, { force: true });
    },
  };
}

function onDisk(path: string, what: string, work: () => void): void {
  writingToCache(`${what} do not fit into memory, and cannot be written to ${dirname(path)}`, work);
}

/**
 * Makes a folder of the cache. Removes from it what no run has opened for a month, and what was left
 * unfinished: those files and folders have a dot in their names.
 */
export function tidyCacheFolder(folder: string): void {
  makeCacheFolder(folder);
  for (const name of readdirSync(folder)) {
    const path = join(folder, name);
    const stats = statSync(path, { throwIfNoEntry: false });
    const isFolder = stats?.isDirectory() === true;
    // A file's time changes as long as someone writes it. A folder's does not.
    const keptDays = name.includes('.') ? (isFolder ? 2 : 1) : 30;
    if (stats === undefined || Date.now() - stats.mtimeMs <= keptDays * dayMs) continue;
    try {
      // Renamed first, so that nobody finds a part of it.
      if (isFolder) renamePatientlySync(path, `${path}.old`);
      rmSync(isFolder ? `${path}.old` : path, { recursive: true, force: true });
    } catch {
      // It is in use, or another process has removed it.
    }
  }
}

/** The finished files of a cache folder, the least recently used first. */
function listCached(folder: string): { path: string; size: number; mtimeMs: number }[] {
  return readdirSync(folder)
    .filter((name) => !name.includes('.'))
    .flatMap((name) => {
      const path = join(folder, name);
      const stats = statSync(path, { throwIfNoEntry: false });
      return stats?.isFile() === true ? { path, size: stats.size, mtimeMs: stats.mtimeMs } : [];
    })
    .toSorted((one, other) => one.mtimeMs - other.mtimeMs);
}

/** The size of the files that this user may replace in a cache folder. */
export function bytesCached(folder: string): number {
  try {
    accessSync(folder, constants.W_OK);
    return listCached(folder).reduce((sum, { size }) => sum + size, 0);
  } catch {
    return 0;
  }
}

/**
 * Makes the function that removes the least recently used files until it has freed so many bytes,
 * and returns how many it did free. It spares what was used since this process began: otherwise data
 * that is larger than the cache would push each of its files out before the next epoch reads it.
 */
export function createEvictor(folder: string): (bytes: number) => number {
  const startMs = Date.now() - 1000 * process.uptime();
  let oldestLast: string[] | undefined;
  return (bytes) => {
    oldestLast ??= listCached(folder)
      .map(({ path }) => path)
      .toReversed();
    let freed = 0;
    while (freed < bytes && oldestLast.length > 0) {
      const path = oldestLast.pop()!;
      const stats = statSync(path, { throwIfNoEntry: false });
      if (stats === undefined || stats.mtimeMs >= startMs) continue;
      rmSync(path, { force: true });
      freed += stats.size;
    }
    return freed;
  };
}
