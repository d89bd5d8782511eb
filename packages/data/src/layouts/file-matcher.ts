/**
 * Finds the sample that a cell of a table names. The files may have been moved, renamed or
 * converted since the table was written.
 */
import { posix } from 'node:path';
import { isImage } from '../common/file-kinds.ts';
import { baseOf, folderOf, grouped, type ListedFile, withoutEnding } from '../common/file-list.ts';
import { partIn } from '../common/split-names.ts';

/**
 * `table`: the name of the file that has the cell. Undefined unless exactly one sample fits best.
 */
export type MatchFile = (cell: string, table: string) => ListedFile | undefined;

/**
 * The path as Windows, macOS and Linux agree on it: with '/', and without a difference between
 * upper and lower case.
 */
const normalizePath = (path: string): string =>
  path.replaceAll('\\', '/').normalize('NFC').toLowerCase();
const endingOf = (path: string): string => path.slice(withoutEnding(path).length);
const lastTwo = (path: string): string => path.split('/').slice(-2).join('/');

/** A name that more samples have than this says nothing. */
const mostCandidates = 64;

/** Matches the endings of media that samples may have been converted from. */
const mediaEnding = /\.(m4a|aac|aif[cf]?|wma|au|sph|opus|midi?|mp4|avi|mov|mkv|webm)$/;

/** The id before the times of an excerpt: `a1b2c3` for `a1b2c3_000010_000020`. */
function idsOf(stem: string): string[] {
  const ids = [/^(.{6,})_\d+$/, /^(.{6,})_\d+_\d+$/].map((pattern) => pattern.exec(stem)?.[1]);
  return ids.filter((id) => id !== undefined);
}

export function createMatcher(samples: readonly ListedFile[]): MatchFile {
  const endings = new Set(samples.map(({ name }) => endingOf(name).toLowerCase()));
  // A table may name what the samples were converted from, such as sounds.
  const stemOf = (path: string): string =>
    isImage(path) ||
    endings.has(endingOf(path)) ||
    mediaEnding.test(path) ||
    /\.(npy|ppm|pgm|dcm|wav|mp3|ogg|flac)$/.test(path)
      ? withoutEnding(path)
      : path;
  const exact = new Map(samples.map((file) => [file.name, file]));
  const stems = new Map(samples.map((file) => [file, stemOf(normalizePath(file.name))]));
  const index = (keyOf: (stem: string) => string): Map<string, ListedFile[]> =>
    grouped(samples, (file) => keyOf(stems.get(file)!));
  const byPath = index((stem) => stem);
  const byLastTwo = index(lastTwo);
  const byBase = index(baseOf);
  const byId = new Map<string, ListedFile[]>();
  for (const file of samples)
    for (const id of idsOf(baseOf(stems.get(file)!))) byId.set(id, byId.has(id) ? [] : [file]);
  const folders = [...new Set(samples.map(({ name }) => folderOf(name)))];
  const lastFolders = new Set(folders.map((folder) => baseOf(normalizePath(folder).slice(0, -1))));
  const holding = new Set(
    folders.flatMap((folder) =>
      [...folder.matchAll(/\//g)].map(({ index: end }) => folder.slice(0, end + 1)),
    ),
  );
  return (cell, table) => {
    const home = folderOf(table);
    const known = exact.get(home + cell);
    if (known !== undefined || cell === '' || cell.length > 1024) return known;
    // Flickr8k numbers the captions of an image: 1.jpg#0.
    const path = posix.normalize(normalizePath(cell).replace(/#\d+$/, ''));
    const stem = stemOf(path);
    // `cats/1.jpg` is not `dogs/1.jpg`, but may be `1.jpg` if there is no folder `cats`.
    const isPlaced = stem.includes('/') && lastFolders.has(lastTwo(stem).split('/')[0]!);
    const all =
      byPath.get(posix.join(normalizePath(home), stem)) ??
      (isPlaced ? byLastTwo.get(lastTwo(stem)) : byBase.get(baseOf(stem))) ??
      byId.get(stem) ??
      [];
    if (all.length > mostCandidates) return undefined;
    // A table among samples speaks of those alone.
    const near =
      holding.has(home) && !path.startsWith('../')
        ? all.filter(({ name }) => name.startsWith(home))
        : all;
    return onlyPreferred(near, [
      (name: string) => `/${stemOf(normalizePath(name))}`.endsWith(`/${stem}`),
      (name: string) =>
        partIn(folderOf(name)) === (partIn(folderOf(path)) ?? partIn(table) ?? 'train'),
      (name: string) => baseOf(normalizePath(name)) === baseOf(path),
    ]);
  };
}

/** Narrows files down by each preference that some of them meet. Undefined unless one remains. */
function onlyPreferred(
  files: readonly ListedFile[],
  preferences: readonly ((name: string) => boolean)[],
): ListedFile | undefined {
  let found = files;
  for (const isPreferred of preferences)
    if (found.length > 1 && found.some(({ name }) => isPreferred(name)))
      found = found.filter(({ name }) => isPreferred(name));
  return found.length === 1 ? found[0] : undefined;
}
