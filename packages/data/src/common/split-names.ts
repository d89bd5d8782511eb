/** Recognises the names of splits: `train/`, `Testing/`, `x_train`, `val_images`. */
import { basename, dirname, join } from 'node:path';
import { adviceToRead } from './cache.ts';
import type { Split } from './dataset.ts';
import type { Folder } from './folder.ts';
import { refuseData } from './refuse-data.ts';
import { isParquet, isWorkbook } from './text-reader.ts';

export type Part = Split | 'validation';

const words: Readonly<Record<Part, string>> = { train: 'train(?:ing)?', test: 'test(?:ing)?', validation: 'val(?:id(?:ation)?)?' };
const parts = Object.keys(words) as Part[];
const folders = parts.map((part) => [part, new RegExp(`^${words[part]}(?:[ _-]?(?:set|data|images|pictures))?$`, 'i')] as const);
const arrays = parts.map((part) => [part, new RegExp(`^(?:(?:${words[part]})[_.-](.+)|(.+)[_.-](?:${words[part]}))$`, 'i')] as const);

export function partOfFolder(name: string): Part | undefined {
  return folders.find(([, pattern]) => pattern.test(name))?.[0];
}

/** Recognises a split by the name of a file: `train.csv.gz`, `train-00000-of-00010.jsonl`, `wiki.train.raw`. */
export function partOfFile(name: string): Part | undefined {
  const stem = name.replace(/(\.[^.]+)?(\.gz)?$/i, '');
  return partOfFolder(stem) ?? partOfArray(stem)?.part;
}

/** Recognises a split among the words of a name: `seg_train`, `val2017`, `trainImages.txt`. `train_val` is for training. */
export function partIn(name: string): Part | undefined {
  const spaced = name.replaceAll(/([a-z])([A-Z])/g, '$1 $2').replaceAll(/[^a-z]+/gi, ' ');
  const [isTraining, isTest] = [/\btrain(ing|val|set)?\b/i.test(spaced), /\btest(ing|set)?\b/i.test(spaced)];
  const isValidation = /(?<!\btrain )\b(val|valid|validation|dev)\b/i.test(spaced);
  const [part, other] = parts.filter((_, index) => [isTraining, isTest, isValidation][index]);
  return other === undefined ? part : undefined;
}

/** Finds the names of a split and of a field in that of an array: `x_train` and `train_x` are the field `x` of the training split. */
export function partOfArray(name: string): { readonly part: Part; readonly field: string } | undefined {
  for (const [part, pattern] of arrays) {
    const found = pattern.exec(name);
    if (found !== null) return { part, field: (found[1] ?? found[2])! };
  }
  return undefined;
}

/** The endings of test splits by those of training splits, in UCI's repository. */
const testEndings: Readonly<Record<string, string>> = { '.data': '.test', '.tra': '.tes', '.trn': '.tst' };

/** The names that the test split of a file may have, in lower case: `mnist_test.csv` for `mnist_train.csv`, `adult.test` for `adult.data`. */
export function testNamesFor(path: string): string[] {
  const name = basename(path).toLowerCase();
  const names = ['test', 'testing', 'val', 'valid', 'validation'].map((word) => name.replace(/train(ing)?/, word));
  return [...names, name.replace(/\.\w+$/, (ending) => testEndings[ending] ?? ending)].filter((each) => each !== name);
}

/** Finds the file of the test split among the `files` beside that of the training split. */
export function testFileBeside(path: string, files: readonly string[]): string | undefined {
  const found = testNamesFor(path).flatMap((each) => files.filter((file) => file.toLowerCase() === each))[0];
  return found && join(dirname(path), found);
}

/** The part of the data from which a split is read. The test split can be read from the validation part if there is no test part. */
export function partFor(split: Split, there: readonly (Part | undefined)[]): Part | undefined {
  return (split === 'test' ? (['test', 'validation'] as const) : (['train'] as const)).find((part) => there.includes(part));
}

const isCsv = (name: string): boolean => /\.(csv|tsv|tab|data)(\.gz)?$/i.test(name);
export const isTable = (name: string): boolean => isCsv(name) || isParquet(name) || isWorkbook(name);

/** Whether a table has the name of a split, so that it is data. Others may describe the images or texts beside them. */
export const isTableOfSplit = (name: string): boolean => isTable(name) && partOfFile(name) !== undefined;

/** Lists the tables of a split in a folder. Those without a split's name are for training, or for the folder's split (`isOfSplit`). */
export function tablesOf({ path, files }: Folder, split: Split, isOfSplit: boolean): string[] {
  // Beside a CSV file, others are copies of it, or describe its columns.
  const tables = files.filter(files.some(isCsv) ? isCsv : files.some(isParquet) ? isParquet : isWorkbook);
  const part = partFor(split, tables.map(partOfFile));
  if (part === undefined && split !== 'train' && !isOfSplit) return tables.flatMap((name) => testFileBeside(join(path, name), files) ?? []);
  return tables.filter((name) => partOfFile(name) === part).map((name) => join(path, name));
}

/** Finds the table of a split in a folder: one file, or shards of Parquet, whose names differ in numbers and hashes alone. */
export function tableFor(folder: Folder, split: Split, isOfSplit: boolean): string[] | undefined {
  const paths = tablesOf(folder, split, isOfSplit);
  const names = paths.map((path) => basename(path));
  const areShards = names.every(isParquet) && new Set(names.map((name) => name.replaceAll(/[\da-f]*\d[\da-f]*/g, '0'))).size === 1;
  if (paths.length > 1 && !areShards) refuseSeveralTables(folder.path, paths);
  return paths.length === 0 ? undefined : paths;
}

export function refuseSeveralTables(folder: string, paths: readonly string[]): never {
  const names = paths.map((path) => basename(path));
  refuseData(
    `${folder} holds several tables${partOfFile(names[0]!) === undefined ? '' : ' for one split'}: ${names.join(', ')}. Name one: ${adviceToRead(paths[0]!)}.`,
  );
}
