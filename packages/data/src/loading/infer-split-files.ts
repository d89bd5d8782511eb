/**
 * Finds the splits of tables and arrays in a folder: folders such as `Training/` and `val/`, and
 * files such as `train.csv`.
 */
import { basename, join } from 'node:path';
import { adviceToRead } from '../common/cache.ts';
import type { FolderMeaning } from '../common/data-request.ts';
import type { Split } from '../common/dataset.ts';
import { isCsv, isParquet, isTable, isWorkbook } from '../common/file-kinds.ts';
import type { Folder } from '../common/folder.ts';
import { refuseData } from '../common/refuse-data.ts';
import { partFor, partOfFile, partOfFolder, testFileBeside } from '../common/split-names.ts';

/**
 * The name of each split's folder; undefined if the data has no such folders. `meaning`:
 * `--folders`.
 */
export function splitFolders(
  { path, folders }: Folder,
  meaning: FolderMeaning,
): Readonly<Record<Split, string | undefined>> | undefined {
  const parts = folders.map(partOfFolder);
  if (meaning === 'classes' || meaning === 'none' || parts.every((part) => part === undefined))
    return undefined;
  const nameOf = (part: (typeof parts)[number]): string | undefined =>
    part === undefined ? undefined : folders[parts.indexOf(part)];
  const double = folders.find(
    (_, index) => parts[index] !== undefined && parts.indexOf(parts[index]) !== index,
  );
  if (double !== undefined)
    refuseData(
      `${path} has two folders for one split, ${nameOf(partOfFolder(double))} and ${double}. Rename one of them.`,
    );
  return { train: nameOf(partFor('train', parts)), test: nameOf(partFor('test', parts)) };
}

/**
 * Whether a table has the name of a split, so that it is data. Others may describe the images or
 * texts beside them.
 */
export const isTableOfSplit = (name: string): boolean =>
  isTable(name) && partOfFile(name) !== undefined;

/**
 * Lists the tables of a split in a folder. Those without a split's name are for training, or for
 * the folder's split (`isOfSplit`).
 */
export function tablesOf({ path, files }: Folder, split: Split, isOfSplit: boolean): string[] {
  // Beside a CSV file, others are copies of it, or describe its columns.
  const tables = files.filter(
    files.some(isCsv) ? isCsv : files.some(isParquet) ? isParquet : isWorkbook,
  );
  const part = partFor(split, tables.map(partOfFile));
  if (part === undefined && split !== 'train' && !isOfSplit)
    return tables.flatMap((name) => testFileBeside(join(path, name), files) ?? []);
  return tables.filter((name) => partOfFile(name) === part).map((name) => join(path, name));
}

/**
 * Finds the table of a split in a folder: one file, or shards of Parquet, whose names differ in
 * numbers and hashes alone.
 */
export function tableFor(folder: Folder, split: Split, isOfSplit: boolean): string[] | undefined {
  const paths = tablesOf(folder, split, isOfSplit);
  const names = paths.map((path) => basename(path));
  const areShards =
    names.every(isParquet) &&
    new Set(names.map((name) => name.replaceAll(/[\da-f]*\d[\da-f]*/g, '0'))).size === 1;
  if (paths.length > 1 && !areShards) refuseSeveralTables(folder.path, paths);
  return paths.length === 0 ? undefined : paths;
}

export function refuseSeveralTables(folder: string, paths: readonly string[]): never {
  const names = paths.map((path) => basename(path));
  refuseData(
    `${folder} holds several tables${partOfFile(names[0]!) === undefined ? '' : ' for one split'}: ${names.join(', ')}. Name one: ${adviceToRead(paths[0]!)}.`,
  );
}
