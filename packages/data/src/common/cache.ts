/**
 * The user's cache folder, which keeps results that take long to compute. Without it, they are
 * computed again.
 */
import { accessSync, constants, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import {
  cacheFolder,
  freeBytesAt,
  isHeldRename,
  LockstepError,
  makeCacheFolder,
  sha256,
  shellWord,
} from '@lockstep/shared';
import type { Dataset } from './dataset.ts';

/**
 * The option that reads this file or folder alone. What was unpacked from an archive has no lasting
 * path.
 */
export const adviceToRead = (path: string, pattern = basename(path)): string =>
  path.startsWith(cacheFolder('unpacked'))
    ? `--include ${shellWord(pattern)}`
    : `--data ${shellWord(path)}`;

/**
 * The bytes that optional files may still take in a cache folder; 0 if it cannot be written. Half of
 * the free space stays for checkpoints: at least 1 GB, and at most 10.
 */
export async function roomInCache(folder: string): Promise<number> {
  try {
    makeCacheFolder(folder);
    accessSync(folder, constants.W_OK);
    const free = await freeBytesAt(folder);
    return Math.max(0, free - Math.min(1e10, Math.max(1e9, free / 2)));
  } catch {
    return 0;
  }
}

/**
 * The SHA-256 of a data set. It is kept in the cache until the data's `stamp` changes; `recompute`
 * ignores the cache.
 */
export function cachedSha256(
  dataset: Pick<Dataset, 'source' | 'stamp' | 'computeSha256'>,
  recompute: boolean,
  logLine: (sentence: string) => void,
  directory = cacheFolder('data-sha256'),
): string {
  const path = dataset.stamp === undefined ? undefined : join(directory, sha256(dataset.stamp));
  const known = path === undefined || recompute ? '' : readEntry(path);
  if (/^[0-9a-f]{64}$/.test(known)) return known;
  logLine(`Reading all of the data once, for its SHA-256: ${dataset.source}.`);
  const computed = dataset.computeSha256(logLine);
  if (path !== undefined) writeEntry(path, computed);
  return computed;
}

/** Returns what `compute` has returned for `key`, which must name all that the result depends on. */
export function cachedIds(key: string, compute: () => number[]): number[] {
  const path = join(cacheFolder('data-sha256'), `${sha256(key)}.json`);
  const known = readEntry(path);
  if (/^\[[\d,]*\]$/.test(known)) return known.match(/\d+/g)?.map(Number) ?? [];
  const computed = compute();
  writeEntry(path, JSON.stringify(computed));
  return computed;
}

/** Empty if the cache lacks the entry. It may be cut short, so callers check its form. */
function readEntry(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

function writeEntry(path: string, text: string): void {
  try {
    makeCacheFolder(dirname(path));
    writeFileSync(path, text);
  } catch {
    // The next run computes it again.
  }
}

/** Runs `work`, and throws `disk` if it fails. `failure`: what could not be done, and where. */
export function writingToCache(failure: string, work: () => void): void {
  try {
    work();
  } catch (cause) {
    const { code, message, path, dest } = cause as NodeJS.ErrnoException & { dest?: string };
    if (isHeldRename(cause))
      throw new LockstepError(
        'disk',
        `${failure}: another program, such as a virus scanner, holds ${path} (${code}). Close that program, rename it to ${dest}, and run the command again; or name a folder on another disk with XDG_CACHE_HOME.`,
        { cause },
      );
    const reason = code === 'ENOSPC' || code === 'EDQUOT' ? 'the disk is full' : message;
    const advice = 'Make room there, or name a folder on another disk with XDG_CACHE_HOME';
    throw new LockstepError('disk', `${failure}: ${reason}. ${advice}.`, { cause });
  }
}
