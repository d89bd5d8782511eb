/** Lists the files below `--data` that a spec selects, and surveys those that may be samples. */
import { stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { listArchive, withArchives } from '../archives/open-archives.ts';
import { archiveEnding, isAnyImage, isImage, isNpy, isParquet } from '../common/file-kinds.ts';
import { type FileList, listedFile, matching } from '../common/file-list.ts';
import type { Listings } from '../common/listings.ts';
import { checkPath, refuseData } from '../common/refuse-data.ts';
import { someFiles } from '../common/wording.ts';
import type { DialectOf } from '../layouts/annotation-rows.ts';
import { imageKind } from '../layouts/sample-kind.ts';
import { type FileInventory, surveyOf } from '../layouts/file-inventory.ts';
import { mediumNamed } from '../media/recipe-medium.ts';
import { sampleKindOf, sourcesOf } from '../media/survey-media.ts';
import type { SampleFiles, Selection } from './spec.ts';

/** Whether `--data` names a single file of data, and no folder or archive. Throws `data-invalid`. */
export async function isPlainFile(path: string, unpacksParquet: boolean): Promise<boolean> {
  const facts = await checkPath(path);
  const isPacked = archiveEnding.test(path) ? facts.size > 0 : unpacksParquet && isParquet(path);
  return !facts.isDirectory() && !(facts.isFile() && isPacked);
}

/** Lists the folder, archive or single file at `path`. Throws `data-invalid` or `disk`. */
export function listData(
  path: string,
  selection: Selection,
  listings: Listings,
): Promise<FileList> {
  const { include, exclude, unpacksParquet, archives } = selection;
  return listings.once(['data', path, include, exclude, unpacksParquet, archives], async () => {
    const file = listedFile(basename(path), path);
    if (await isPlainFile(path, unpacksParquet)) {
      // Reading a pipe could block forever.
      const files = (await stat(path)).isFile() ? [file] : [];
      return { path: dirname(path), files, empty: [], unreadable: new Map() };
    }
    const isFolder = (await stat(path)).isDirectory();
    const outer = await (isFolder ? listings.files(path) : listArchive(file, listings));
    const files = await withArchives(without(outer, exclude).files, new Set(archives), listings);
    return only(without({ ...outer, files }, exclude), include, path);
  });
}

function without(list: FileList, exclude: string | undefined): FileList {
  if (exclude === undefined) return list;
  const isOut = matching(exclude);
  const unreadable = new Map([...list.unreadable].filter(([name]) => !isOut(name)));
  return {
    ...list,
    files: list.files.filter(({ name }) => !isOut(name)),
    empty: list.empty.filter((name) => !isOut(name)),
    unreadable,
  };
}

function only(list: FileList, include: string | undefined, path: string): FileList {
  if (include === undefined) return list;
  const isIn = matching(include);
  const files = list.files.filter(({ name }) => isIn(name));
  if (files.length === 0)
    refuseData(
      `--include ${include} matches none of the files in ${path}: ${someFiles(list.files)}.`,
    );
  return { ...list, files, empty: list.empty.filter(isIn) };
}

/** The part of a spec that says which files are surveyed. */
export type Surveyed = Pick<SampleFiles, 'selection' | 'candidates' | 'encoding'>;

/** Sorts the selected files into samples, their companions and annotations. */
export async function surveyData(
  path: string,
  { selection, candidates, encoding }: Surveyed,
  dialectOf: DialectOf,
  listings: Listings,
): Promise<FileInventory> {
  const list = await listData(path, selection, listings);
  // `--include` names all that is wanted.
  const skipsCompanions = selection.include === undefined;
  if (candidates.format === 'media') {
    const medium = mediumNamed(candidates.medium);
    const sources = await sourcesOf(medium, list.files, candidates.isAsked);
    return surveyOf(list, sources, sampleKindOf(medium), skipsCompanions, dialectOf, encoding);
  }
  const isSample =
    candidates.format === 'sample-arrays' ? isNpy : candidates.hasNetpbm ? isAnyImage : isImage;
  const files = list.files.filter(({ name }) => isSample(name));
  return surveyOf(list, files, imageKind, skipsCompanions, dialectOf, encoding);
}

/** Surveys the files as a spec says. `known`: the survey from which the spec has just been made. */
export function surveyBySpec(
  path: string,
  files: Surveyed & Pick<SampleFiles, 'dialects'>,
  listings: Listings,
  known?: FileInventory,
): Promise<FileInventory> {
  const { selection, candidates, encoding, dialects } = files;
  return listings.once(
    ['survey', path, selection, candidates, encoding, dialects],
    async () => known ?? surveyData(path, files, async ({ name }) => dialects[name], listings),
  );
}

/**
 * Returns the path of a file or folder that a spec names, which may be in one of its `archives`.
 * `root`: the folder that was listed.
 */
export async function pathOfName(
  name: string,
  root: string,
  archives: readonly string[],
  listings: Listings,
): Promise<string> {
  let folder = root;
  let start = 0;
  for (const archive of archives.filter((each) => `${name}/`.startsWith(`${each}/`))) {
    const file = listedFile(archive, join(folder, archive.slice(start)));
    folder = (await listArchive(file, listings)).path;
    start = archive.length + 1;
  }
  return name.length <= start ? folder : join(folder, name.slice(start));
}
