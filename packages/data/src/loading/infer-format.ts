/** Guesses the format of texts, tables and arrays, and which files make up a split. */
import { readdir, stat } from 'node:fs/promises';
import { basename, dirname, extname, join, resolve } from 'node:path';
import { cifarAmong, cifarFiles } from '../arrays/cifar-dataset.ts';
import { isIdx } from '../arrays/idx-dataset.ts';
import { adviceToRead } from '../common/cache.ts';
import type { Split } from '../common/dataset.ts';
import type { DataKind } from '../common/data-kind.ts';
import {
  adviceOn,
  formatsRead,
  isAbout,
  isImage,
  isNpy,
  isOtherFormat,
  isParquet,
  isTable,
  isText,
} from '../common/file-kinds.ts';
import { type Folder, foldersBelow, readFolder } from '../common/folder.ts';
import { refuseData } from '../common/refuse-data.ts';
import { partIn, partOfFolder } from '../common/split-names.ts';
import { readPart } from '../common/data-file.ts';
import { checkNotUtf16 } from '../common/refuse-text.ts';
import { isTextual, startOfText } from '../common/text-reader.ts';
import { isTableInText } from '../rows/infer-tables-in-text.ts';
import { holdsTexts } from '../text/infer-text.ts';
import {
  type ArrayFormat,
  arrayFormatOf,
  hasTrainingAlone,
  isFoundInFolders,
} from './array-formats.ts';
import { type GuessedSplit, type Search, visibleFolder } from './infer-search.ts';
import { isTableOfSplit, splitFolders, tableFor, tablesOf } from './infer-split-files.ts';
import { textsInFolder } from './infer-texts.ts';
import type { Format } from './spec.ts';

/** A file of CIFAR-10's version for Python. */
const pythonBatch = 'data_batch_1';

/** Finds the texts in a folder. Undefined if it has none, or if they only describe other data. */
export async function findTexts(search: Search): Promise<GuessedSplit | undefined> {
  const { wanted } = search;
  const textsFor = (kind: DataKind | undefined) =>
    textsInFolder(search, (folder) => holdsOther(folder, kind, search));
  return (
    (await textsFor(wanted)) ??
    (wanted === undefined && (await areNotes(search)) ? await textsFor('text') : undefined)
  );
}

/**
 * Whether a file holds text, by its name or its content: `book.txt`, `text8`, `wiki.train.raw`,
 * `posts.csv`.
 */
async function holdsText({ path, wanted, table, encoding }: Search): Promise<boolean> {
  if (isText(path))
    return wanted === 'text' || wanted === 'pictures' || !(await isTableInText(path, encoding));
  if (
    wanted === 'pictures' ||
    wanted === 'numbers' ||
    arrayFormatOf(path) !== undefined ||
    /\.(?<!json\.)gz$/i.test(path)
  )
    return false;
  if (isTable(path))
    return wanted === 'text' || (table?.isPreferred !== true && holdsTexts(path, encoding));
  if (!isTextual(await startOfText(path, encoding))) return false;
  return wanted === 'text' || !(isOtherFormat(path) || (await isTableInText(path, encoding)));
}

const arraysIn = (
  folder: string,
  format: ArrayFormat,
  names: readonly string[],
  isOfSplit = false,
): GuessedSplit => ({
  format,
  paths: names.map((name) => join(folder, name)),
  location: folder,
  isOfSplit,
});

/** Guesses the format of the file that `--data` names. Throws `data-invalid` if it is no data. */
export async function guessFormat(search: Search): Promise<Format> {
  const { path, encoding } = search;
  const isFile = (await stat(path)).isFile();
  if (isFile && (await holdsText(search))) return 'text';
  const format = arrayFormatOf(path);
  if (format !== undefined) return format;
  if (isTable(path) || isText(path)) return 'table';
  if (isFile && !isOtherFormat(path) && (await isTableInText(path, encoding))) return 'table';
  if (isFile && !isOtherFormat(path) && encoding === undefined)
    checkNotUtf16(path, readPart(path, Buffer.alloc(1024), 0));
  return refuseData(`${path}: this file is not a data set. ${adviceOn(path)}.`);
}

/** Finds a split of the tables or arrays in a folder. */
export async function findInFolder(search: Search): Promise<GuessedSplit> {
  const { path, split, folders = 'auto' } = search;
  const folder = await visibleFolder(search, path);
  const { files } = folder;
  const names = [...files, ...folder.folders];
  if (names.some(isIdx)) return arraysIn(path, 'idx', names.filter(isIdx));
  const cifar = cifarAmong(files);
  if (cifar !== undefined) {
    const own = cifarFiles(cifar, files, split);
    return own.length > 0 ? arraysIn(path, 'cifar', own) : noSplit(path, split);
  }
  const found = splitFolders(folder, folders);
  // A folder called test beside data is no split.
  if (
    found === undefined ||
    (found.train === undefined && (holdsArrays(folder) || files.some(isTable)))
  )
    return findPlain(folder, search, false);
  const own = found[split] ?? noSplit(path, split);
  return findPlain(await visibleFolder(search, join(path, own)), search, true);
}

/** Finds data in a folder without folders for splits. `isOfSplit`: it is the folder of a split. */
async function findPlain(
  folder: Folder,
  { split }: Search,
  isOfSplit: boolean,
): Promise<GuessedSplit> {
  const { path, files } = folder;
  const npy = files.filter(isNpy);
  if (npy.length > 0) return arraysIn(path, 'npyFolder', npy, isOfSplit);
  const archives = files.filter(isFoundInFolders);
  // Beside arrays, a table is data only if it has the name of a split.
  if (archives.length === 0 ? files.some(isTable) : files.some(isTableOfSplit)) {
    const paths = tableFor(folder, split, isOfSplit) ?? noSplit(path, split);
    return { format: 'table', paths, isOfSplit, testsBeside: tablesOf(folder, 'test', false) };
  }
  const areNpzOfSplits =
    archives.length > 1 &&
    archives.every((name) => arrayFormatOf(name) === 'npz' && partIn(name) !== undefined) &&
    archives.some((name) => partIn(name) === 'train');
  if (areNpzOfSplits) return arraysIn(path, 'npzFiles', archives);
  if (archives.length !== 1) return refuseFolder(folder, archives, isOfSplit);
  const format = arrayFormatOf(archives[0]!)!;
  return split === 'test' && hasTrainingAlone(format) && !isOfSplit
    ? noSplit(path, split)
    : arraysIn(path, format, archives);
}

async function refuseFolder(
  folder: Folder,
  archives: readonly string[],
  isOfSplit: boolean,
): Promise<never> {
  const { path, files } = folder;
  const fail = (problem: string): never => refuseData(`${path}: ${problem}.`);
  if (files.includes(pythonBatch))
    fail("this is CIFAR-10's version for Python. Fetch the binary version, cifar-10-binary.tar.gz");
  if (archives.length > 1) {
    const best = join(path, archives.find((name) => partIn(name) === 'train') ?? archives[0]!);
    fail(
      `there are several ${extname(best)} files, but a data set must be a single file, with an array for each field. Give ${adviceToRead(best)}, or join them with numpy.savez`,
    );
  }
  const found = await findDeeper(folder);
  if (found === undefined)
    return fail(`there is no data set in this directory. --data takes ${formatsRead}`);
  // Folders such as region=north are the partitions of one table.
  let whole = found;
  while (resolve(whole) !== resolve(path) && isPartition(whole)) whole = dirname(whole);
  if (whole !== found) await refusePartitions(whole, found);
  const advice = isOfSplit ? `Move its contents to ${path}` : `Give ${adviceToRead(found)}`;
  return fail(`there is no data set in this directory itself, but in ${found}. ${advice}`);
}

const isPartition = (folder: string): boolean => /^[^=]+=/.test(basename(folder));

async function refusePartitions(folder: string, first: string): Promise<never> {
  const format = (await readdir(first)).some(isParquet) ? 'parquet' : 'csv';
  const joined = `${basename(resolve(folder))}.parquet`;
  refuseData(
    `${folder} is a table in partitions, such as ${first}: each has some of the rows, and a column only in its name. Join them in Python, and give --data that file: import pyarrow.dataset as ds, pyarrow.parquet as pq; pq.write_table(ds.dataset(${JSON.stringify(folder)}, format="${format}", partitioning="hive").to_table(), ${JSON.stringify(joined)})`,
  );
}

const maximumSearched = 200;

/**
 * Searches the folders below for data, and returns the nearest one that holds all of its splits.
 */
async function findDeeper(folder: Folder): Promise<string | undefined> {
  const waiting = [folder];
  for (const [searched, next] of waiting.entries()) {
    if (searched === maximumSearched) return undefined;
    if (next !== folder && (holdsArrays(next) || next.files.some(isTable))) {
      const above = dirname(next.path);
      return partOfFolder(basename(next.path)) !== undefined && above !== folder.path
        ? above
        : next.path;
    }
    const inside = next.folders.map((name) => readFolder(join(next.path, name)));
    waiting.push(...(await Promise.all(inside).catch(() => [])));
  }
  return undefined;
}

export const isArrays = (name: string): boolean =>
  isIdx(name) ||
  isNpy(name) ||
  isFoundInFolders(name) ||
  cifarAmong([name]) !== undefined ||
  name === pythonBatch;
const holdsArrays = ({ files }: Folder): boolean => files.some(isArrays);
const imagesIn = ({ files }: Folder): string[] => files.filter(isImage);

/**
 * Whether the folder holds other data than text, so that its texts only describe this data. Depends
 * on what the recipe reads.
 */
async function holdsOther(
  folder: Folder,
  wanted: DataKind | undefined,
  search: Search,
): Promise<boolean> {
  const { path, files } = folder;
  if (wanted === 'text') return files.some((name) => /\.np[yz]$/i.test(name));
  const shard = files.find(isParquet);
  if (shard !== undefined && (await holdsText({ ...search, path: join(path, shard) })))
    return false;
  if (holdsArrays(folder) || files.some(isTableOfSplit)) return true;
  const texts = files.filter((name) => isText(name) && !isAbout(name));
  if (files.some(isTable) && (wanted === 'numbers' || texts.length === 0)) return true;
  const images = imagesIn(folder).length;
  if (images === 0 || wanted !== undefined || texts.length < images) return images > 0;
  const facts = await Promise.all(texts.map((name) => stat(join(path, name))));
  return facts.reduce((sum, { size }) => sum + size, 0) < shortestBook * texts.length;
}

/**
 * Whether a folder holds notes in Markdown with some images beside them. Markdown does not describe
 * images, as other texts may.
 */
async function areNotes({ path, listings }: Search): Promise<boolean> {
  let notes = 0;
  let images = 0;
  for await (const folder of foldersBelow(path, listings.folder)) {
    if (holdsArrays(folder) || folder.files.some(isTableOfSplit)) return false;
    notes += folder.files.filter((name) => /\.md$/i.test(name) && !isAbout(name)).length;
    images += imagesIn(folder).length;
  }
  return images > 0 && notes > images;
}

/**
 * The least mean size of texts that are data, in bytes. Shorter texts describe the images beside
 * them.
 */
const shortestBook = 10_000;

function noSplit(path: string, split: Split): never {
  const more =
    split === 'test'
      ? `, beside ${join(path, 'train')}, or hold out a share of the samples: --hold-out 0.1`
      : '';
  refuseData(`${path} has no ${split} split. Put it into ${join(path, split)}${more}.`);
}
