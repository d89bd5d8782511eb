/** Finds the texts, tables or arrays that a spec names. Their files hold many samples each. */
import { existsSync } from 'node:fs';
import { basename, dirname, extname, join } from 'node:path';
import type { Listings } from '../common/listings.ts';
import { shortList } from '../common/refuse-data.ts';
import { partOfFile, testFileBeside, testNamesFor } from '../common/split-names.ts';
import { hasTrainingAlone } from './array-formats.ts';
import { expandNames } from './compact-names.ts';
import { describeFiles } from './describe-files.ts';
import type { FoundSplits, SplitFiles } from './found.ts';
import { isPlainFile, listData, pathOfName } from './list-data.ts';
import type { Format, NamedSplit, NamedSplits, OneFile } from './spec.ts';

/** Undefined unless `--data` names a file with the ending that the spec has. */
export async function findOneFile(
  { format, ending }: OneFile,
  path: string,
  listings: Listings,
): Promise<FoundSplits | undefined> {
  return (await isPlainFile(path, false)) && extname(path).toLowerCase() === ending
    ? findBeside(format, path, listings)
    : undefined;
}

/** Finds the splits if `--data` names a file: `test.csv` beside `train.csv` is its test split. */
export async function findBeside(
  format: Format,
  path: string,
  listings: Listings,
): Promise<FoundSplits> {
  const hasTestFile =
    format === 'text'
      ? partOfFile(basename(path)) === 'train'
      : format === 'table' && testNamesFor(path).length > 0;
  const beside = hasTestFile
    ? testFileBeside(path, (await listings.folder(dirname(path))).files)
    : undefined;
  const train = { format, paths: [path], isOfSplit: format === 'text' && beside !== undefined };
  const hasOneSplit = format === 'table' || (format !== 'text' && hasTrainingAlone(format));
  const test =
    beside !== undefined
      ? { ...train, paths: [beside] }
      : hasOneSplit
        ? { refusal: noTestFile(path) }
        : train;
  const notes = train.isOfSplit ? [`The test split is ${beside}.`] : [];
  return { kind: 'splits', train, test, notes, decisions: [] };
}

function noTestFile(path: string): string {
  const ending = extname(path.replace(/\.gz$/i, ''));
  return `${path} has no test split. Hold out a share of the samples: --hold-out 0.1; or give --data a folder with a file for each split, as in x_train${ending} and x_test${ending}.`;
}

/** Finds the splits in a folder or an archive. Undefined if files of the training split are missing. */
export async function findNamed(
  spec: NamedSplits,
  path: string,
  listings: Listings,
): Promise<FoundSplits | undefined> {
  const { archives, unpacksParquet } = spec.selection;
  if (await isPlainFile(path, unpacksParquet)) return undefined;
  const list = await listData(path, spec.selection, listings);
  const names = list.files.map(({ name }) => name);
  const [archive] = archives;
  if (archive !== undefined && !names.some((name) => name.startsWith(`${archive}/`)))
    return undefined;
  const pathsOf = (some: readonly string[]): Promise<string[]> =>
    Promise.all(some.map((name) => pathOfName(name, list.path, archives, listings)));
  const locate = async ({ names: own, location, ...split }: NamedSplit): Promise<SplitFiles> => ({
    ...split,
    paths: await pathsOf(expandNames(own, names)),
    location: location === undefined ? undefined : (await pathsOf([location]))[0],
  });
  const train = await locate(spec.train);
  const listed = new Set(list.files.map((file) => file.path));
  const isThere = (each: string): boolean => listed.has(each) || existsSync(each);
  if (train.paths.length === 0 || !train.paths.every(isThere)) return undefined;
  const test = 'refusal' in spec.test ? spec.test : await locate(spec.test);
  const paths = new Set([...train.paths, ...('paths' in test ? test.paths : [])]);
  // An IDX file may have been unpacked into a folder of its name.
  const read = list.files.filter((file) => paths.has(file.path) || paths.has(dirname(file.path)));
  const [folder] = await pathsOf([archive ?? '']);
  const notes = spec.textEntries ? describeTextSplits(folder!, spec.textEntries) : [];
  return { kind: 'splits', train, test, notes, decisions: [describeFiles(list.files, read)] };
}

function describeTextSplits(
  folder: string,
  { test, unread }: NonNullable<NamedSplits['textEntries']>,
): string[] {
  const split = `The test split is ${shortList(test.map((each) => join(folder, each)))}.`;
  const rest = `Beside the splits, ${folder} has texts that are not read: ${shortList(unread)}. If all are to be read, give --folders classes.`;
  return unread.length === 0 ? [split] : [split, rest];
}
