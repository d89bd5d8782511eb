/**
 * Keeps what was computed from a large table in the user's cache folder: its spec, and its columns.
 * Entries are found by the content of the files, so none is ever out of date.
 */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { cacheFolder, sha256, stampOf, version } from '@lockstep/shared';
import { roomInCache } from '../common/cache.ts';
import { readCachedValues, writeCachedValues } from '../common/cached-values.ts';
import { maximumResidentBytes } from '../common/data-file.ts';
import { sha256OfFiles } from '../common/file-identity.ts';
import { asRefusal } from '../common/refuse-data.ts';

/** To be raised when the same files give another spec or other columns within one release. */
const conversion = 'tables 3';
/** Smaller tables are read in a moment. */
const fewestBytes = 2 ** 21;

interface Question {
  /** The table's file, or its shards, and all other files that the answer depends on. */
  readonly paths: readonly string[];
  /** Whatever else it depends on, as JSON can hold it. */
  readonly options: unknown;
  /** Nothing of a private run's table is stored. */
  readonly isPrivate: boolean | undefined;
}

/** The result of `compute`, which must be plain data, from the cache if it is there. */
export async function cachedAnswer<T>(
  { paths, options, isPrivate }: Question,
  compute: () => Promise<T>,
): Promise<T> {
  const contents = isPrivate ? undefined : await contentsOfLarge(paths);
  if (contents === undefined) return compute();
  const folder = cacheFolder('tables');
  const key = JSON.stringify([conversion, version, process.versions.v8, paths, contents, options]);
  const path = join(folder, sha256(key));
  const [stored] = readCachedValues(path);
  if (stored !== undefined) return stored as T;
  const answer = await compute();
  const room = Math.min(maximumResidentBytes, await roomInCache(folder));
  // An answer from files that have changed meanwhile may not be that of the hashed content.
  const isUnchanged = isDeepStrictEqual(await contentsOfLarge(paths), contents);
  if (isUnchanged && bytesOfArrays(answer) < room) writeCachedValues(path, [answer]);
  return answer;
}

/** The SHA-256 of the files that were hashed last, by their stamps: a run asks several times. */
let latest = new Map<string, string>();

/** The SHA-256 of each file. Undefined if they are small, or if one cannot be read. */
async function contentsOfLarge(paths: readonly string[]): Promise<string[] | undefined> {
  const facts = await Promise.all(paths.map((path) => stat(path).catch(() => undefined)));
  if (!facts.every((each) => each?.isFile())) return undefined;
  if (facts.reduce((sum, each) => sum + each!.size, 0) < fewestBytes) return undefined;
  const hashes = new Map<string, string>();
  for (const [index, path] of paths.entries()) {
    const stamp = `${path} ${stampOf(facts[index]!)}`;
    const content = latest.get(stamp) ?? (await sha256OfFiles([path]).catch(asRefusal));
    if (content instanceof Error) return undefined;
    hashes.set(stamp, content);
  }
  latest = hashes;
  return [...hashes.values()];
}

/** About the size of an answer, before memory is taken for a copy of it. */
function bytesOfArrays(value: unknown): number {
  if (ArrayBuffer.isView(value)) return value.byteLength;
  if (typeof value === 'string') return value.length;
  if (typeof value !== 'object' || value === null) return 0;
  const parts: unknown[] = Array.isArray(value) ? value : Object.values(value);
  return parts.reduce<number>((sum, part) => sum + bytesOfArrays(part), 0);
}
