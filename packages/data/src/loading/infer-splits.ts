/**
 * Guesses which texts, tables or arrays in a folder are the data, however deep they lie. Of
 * `README.md`, `v2/train.csv` and `v2/test.csv`, the README is set aside, `v2` is the folder of the
 * data, and the tables' names tell the splits.
 */
import { basename, extname, join, relative } from 'node:path';
import { portablePath } from '@lockstep/shared';
import { isIdx } from '../arrays/idx-dataset.ts';
import { adviceToRead } from '../common/cache.ts';
import type { Split } from '../common/dataset.ts';
import {
  adviceOn,
  isAbout,
  isNpz,
  isOtherFormat,
  isOtherImage,
  isTable,
} from '../common/file-kinds.ts';
import {
  baseOf,
  bytesOf,
  commonFolder,
  type FileList,
  folderOf,
  type ListedFile,
  matching,
} from '../common/file-list.ts';
import { asRefusal, refuseData } from '../common/refuse-data.ts';
import { partIn, partOfFolder, testNamesFor } from '../common/split-names.ts';
import { someFiles } from '../common/wording.ts';
import { checkNoMedia } from '../media/infer-medium.ts';
import { tablesAmong } from '../rows/infer-tables-in-text.ts';
import { compactNames } from './compact-names.ts';
import { findBeside } from './find-splits.ts';
import { filesOfSplit } from './found.ts';
import { findInFolder, findTexts, guessFormat, isArrays } from './infer-format.ts';
import { type GuessedSplit, type Search, seeing } from './infer-search.ts';
import { refuseSeveralTables } from './infer-split-files.ts';
import { listData, pathOfName } from './list-data.ts';
import type { GuessedFiles } from './reader.ts';
import type { NamedSplit, Selection } from './spec.ts';

/** Guesses the format of the one file that `--data` names. */
export async function inferOneFile(search: Search): Promise<GuessedFiles> {
  const { path, listings } = search;
  const format = await guessFormat(search);
  const { test } = await findBeside(format, path, listings);
  const files = { kind: 'file', format, ending: extname(path).toLowerCase() } as const;
  return { files, testsBeside: 'paths' in test ? test.paths : [] };
}

/** Throws `data-invalid`. */
export async function inferSplits(search: Search, opened: Selection): Promise<GuessedFiles> {
  const { path, listings } = search;
  const selection = await withOneArchive(search, opened);
  const list = await listData(path, selection, listings);
  const [archive] = selection.archives;
  const prefix = archive === undefined ? '' : `${archive}/`;
  const files = list.files
    .filter(({ name }) => name.startsWith(prefix))
    .map((file) => ({ ...file, name: file.name.slice(prefix.length) }));
  const folder = await pathOfName(archive ?? '', list.path, selection.archives, listings);
  const guessSplit = await createSplitGuess({ ...search, path: folder }, files);
  return nameSplits(guessSplit, selection, list, { folder, prefix });
}

/** Keeps the archive that holds the data. Tables and texts beside it come first, and are usually the same. */
async function withOneArchive(search: Search, selection: Selection): Promise<Selection> {
  const { path, include = '*', listings } = search;
  const unopened = { ...selection, archives: [] };
  const { files } = await listData(path, { ...unopened, include: undefined }, listings);
  const isIncluded = matching(include);
  const isLoose = ({ name }: ListedFile): boolean =>
    isIncluded(name) && (/\.(txt|jsonl)$/i.test(name) ? !isAbout(baseOf(name)) : isTable(name));
  if (files.some(isLoose)) return unopened;
  const archives = files.filter(({ name }) => selection.archives.includes(name));
  if (archives.length <= 1) return selection;
  const best = archives.find(({ name }) => partIn(name) === 'train') ?? archives[0]!;
  return refuseData(
    `${path} has several archives: ${someFiles(archives)}. Name one: ${adviceToRead(best.path)}, or unpack them into one folder.`,
  );
}

type GuessSplit = (split: Split) => Promise<GuessedSplit>;

/** Guesses both splits, and names their files. `within`: the folder that was searched, and its name. */
async function nameSplits(
  guessSplit: GuessSplit,
  selection: Selection,
  list: FileList,
  within: { readonly folder: string; readonly prefix: string },
): Promise<GuessedFiles> {
  const listed = new Map(list.files.map(({ path, name }) => [path, name]));
  const nameOf = (path: string): string =>
    listed.get(path) ?? within.prefix + portablePath(relative(within.folder, path));
  const named = ({ format, paths, location, isOfSplit }: GuessedSplit): NamedSplit => ({
    format,
    names: compactNames(paths.map(nameOf), [...listed.values()]),
    location: location && nameOf(location),
    isOfSplit,
  });
  const train = await guessSplit('train');
  const test = await guessSplit('test').then(named, (error: unknown) => ({
    refusal: asRefusal(error).message,
  }));
  const { textEntries, testsBeside } = train;
  return {
    files: { kind: 'splits', selection, train: named(train), test, textEntries },
    testsBeside,
  };
}

/**
 * Returns the function that finds a split among `files`. The first guess that holds decides:
 * 1. a table that only its content shows to be one, as `iris.txt`, if no name shows a table or arrays;
 * 2. texts, as `books/emma.txt`, unless they only describe other data;
 * 3. tables whose rows are texts, as `reviews.csv`;
 * 4. tables or arrays, as `v2/train.npy`, in the deepest folder that holds them all.
 */
async function createSplitGuess(search: Search, files: readonly ListedFile[]): Promise<GuessSplit> {
  const data = files
    .map(({ name }) => name)
    .filter((name) => isArrays(baseOf(name)) || isTable(name));
  checkNoSpreadArchives(search.path, data);
  // A README is the data only if there is nothing else, or if `--include` names it.
  const others = files
    .filter(({ name }) => !isAbout(baseOf(name)))
    .toSorted((one, other) => other.size - one.size);
  const table =
    data.length === 0 && search.wanted !== 'text'
      ? await tableByContent(search, others)
      : undefined;
  if (table !== undefined)
    return (split) =>
      guessOfFile({ ...search, split, path: table, wanted: search.wanted ?? 'numbers' });
  const visible = seeing(
    search,
    others.length === 0 || search.include !== undefined ? files : others,
  );
  return async (split) => {
    const own = { ...visible, split };
    const texts = await findTexts(own);
    if (texts !== undefined) return texts;
    if (data.length === 0) await checkNoMedia(search.path, others);
    if (data.length === 0 && others.length > 0) refuseUnread(search.path, others);
    const rows = (await areTablesTexts(own, files))
      ? await findTexts({ ...own, wanted: 'text' })
      : undefined;
    if (rows?.paths.every(isTable) === true) return rows;
    return findInFolder({ ...own, path: folderOfData(search.path, data) });
  };
}

async function guessOfFile(search: Search): Promise<GuessedSplit> {
  const found = await findBeside(await guessFormat(search), search.path, search.listings);
  const testsBeside = 'paths' in found.test ? found.test.paths : [];
  return { ...filesOfSplit(found, search.split), testsBeside };
}

/** The deepest folder below `path` that holds all of these files, but not that of a split. */
function folderOfData(path: string, names: readonly string[]): string {
  const folders = names.length === 0 ? [] : commonFolder(names).split('/').slice(0, -1);
  const end = folders.findIndex((name) => partOfFolder(name) !== undefined || isIdx(name));
  return folders.length === 0 ? path : join(path, ...folders.slice(0, end < 0 ? undefined : end));
}

function checkNoSpreadArchives(path: string, names: readonly string[]): void {
  const areArchives = names.every((name) => isNpz(name) && name.includes('/'));
  const isSpread = names.some(
    (name) => folderOf(name) !== folderOf(names[0]!) && partIn(name) === undefined,
  );
  if (areArchives && isSpread)
    refuseData(
      `${path} has .npz files in several folders. If each is a sample, save it with numpy.save, as .npy; otherwise give --data one of them.`,
    );
}

/**
 * Refuses data that is mostly images of a format that is not read: the tables beside them only
 * describe them.
 */
export function checkNoOtherImages(files: readonly ListedFile[], path: string): void {
  const unread = files.filter(({ name }) => isOtherImage(name));
  if (2 * bytesOf(unread) > bytesOf(files))
    refuseData(
      `${path} holds images in a format that is not read: ${someFiles(unread)}. ImageMagick converts them: mogrify -format png FILE.`,
    );
}

/** `files`: the largest first. */
function refuseUnread(path: string, files: readonly ListedFile[], more = ''): never {
  refuseData(
    `${path} has no data that can be read, only ${someFiles(files)}. ${adviceOn(files[0]!.name)}.${more}`,
  );
}

/**
 * The training split's table, if only its content tells that it is one. Texts beside a data set of
 * another format merely describe it.
 */
async function tableByContent(
  { path, encoding }: Search,
  files: readonly ListedFile[],
): Promise<string | undefined> {
  const unread = files.filter(({ name }) => isOtherFormat(name));
  const others = files.filter(({ name }) => !isOtherFormat(name));
  const tables = (await tablesAmong(others, encoding)).map((file) => file.path);
  if (tables.length === 0 && bytesOf(unread) > bytesOf(others))
    refuseUnread(
      path,
      unread,
      others.length === 0
        ? ''
        : ' To train on the text files in this folder instead, give --recipe gpt.',
    );
  const training = tables.filter(
    (each) => !tables.flatMap(testNamesFor).includes(basename(each).toLowerCase()),
  );
  return training.length > 1 ? refuseSeveralTables(path, training) : training[0];
}

/**
 * Whether a folder holds tables alone, and the largest would be read as texts if `--data` named it.
 */
async function areTablesTexts(search: Search, files: readonly ListedFile[]): Promise<boolean> {
  const [largest] = files
    .filter(({ name }) => isTable(name))
    .toSorted((one, other) => other.size - one.size);
  if (
    search.wanted !== undefined ||
    largest === undefined ||
    files.some(({ name }) => isArrays(baseOf(name)))
  )
    return false;
  return (await guessFormat({ ...search, path: largest.path })) === 'text';
}
