/** Decides where the classes of samples come from: their folders, a column, or their names. */
import { join } from 'node:path';
import { shellWord } from '@lockstep/shared';
import { z } from 'zod';
import { baseOf, folderOf, type ListedFile, withoutEnding } from '../common/file-list.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import { type Annotation, type Columns, oneHotColumn, valuesIn } from './annotations.ts';
import {
  allColumns,
  columnsCalled,
  columnsNamed,
  columnsSchema,
  describeColumns,
} from './columns.ts';
import { wordsOfName } from './file-names.ts';
import { createClassIndex } from './sample-set.ts';
import { type Samples, tellsSplits } from './splits.ts';

/**
 * `folders`: the outermost folders that differ. `subfolders`: each folder within those is a class
 * of its own.
 */
const keywords = ['none', 'folders', 'subfolders', 'names'] as const;
export const labelSourceSchema = z.union([z.enum(keywords), columnsSchema]);
export type LabelSource = z.infer<typeof labelSourceSchema>;

export type LabelMap = ReadonlyMap<ListedFile, string>;

const labelColumns = [
  'label',
  'labels',
  'class',
  'classname',
  'finelabel',
  'category',
  'target',
  'breed',
  'species',
  'diagnosis',
  'dx',
  'classid',
  'onehot',
];

/** Reads `--labels`. Throws `data-invalid`. */
export function labelsNamed(split: Samples, option: string): LabelSource {
  const source =
    keywords.find((each) => each === option) ??
    columnsNamed(split.annotations, '--labels', option, labelColumns);
  const [file, values] =
    (typeof source === 'string'
      ? undefined
      : [...valuesIn(split.annotations, source)].find(([, all]) => all.length > 1)) ?? [];
  if (file !== undefined)
    refuseData(
      `--labels ${option}: ${file.name} has several labels there (${shortList(values!)}), and a sample has one class. Name another column.`,
    );
  if (source !== 'none' && labelsOf(split, source).size === 0)
    refuseData(
      `--labels ${option}: no sample of ${split.path} has a label there. Leave out --labels, or name another source.`,
    );
  return source;
}

/**
 * Guesses from the training split. `hasCaptions`: whether a file gives captions, so that folders
 * may be mere albums. Throws `data-invalid`.
 */
export function guessLabels(given: Samples, hasCaptions: boolean): LabelSource {
  const split = areShards(labelsOf(given, 'folders')) ? withoutFolders(given) : given;
  const { samples, annotations } = split;
  const folders = labelsOf(split, 'folders');
  // `class_0` may be one of the one-hot columns.
  const isOneOfMany = ({ columns }: Columns): boolean =>
    /\d/.test(columns[0]!) && annotations.some((table) => table.columns.includes(oneHotColumn));
  const column = columnsCalled(annotations, labelColumns).find(
    (source) =>
      !isOneOfMany(source) && isOneEach(split, source) && areClasses(labelsOf(split, source)),
  );
  // A table knows better than folders, which may be parts of a download. If both agree, folders
  // have the better names.
  if (
    column !== undefined &&
    (classCount(folders) < 2 || isOtherGrouping(labelsOf(split, column), folders))
  )
    return column;
  const paths = classPaths(split, []);
  const nested = samples.find((file) => paths.get(file)!.length > 1);
  const loose = samples.filter((file) => !folders.has(file));
  if (classCount(folders) > 0 && (nested !== undefined || loose.length > samples.length / 10))
    return hasCaptions
      ? 'none'
      : (onlyColumn(split) ?? refuseFolders(split, nested, loose[0], folders));
  if (classCount(folders) > 1) return 'folders';
  if (hasCaptions) return 'none';
  const names = labelsOf(split, 'names');
  if (names.size === samples.length && repeats(names)) return 'names';
  return onlyColumn(split) ?? (classCount(folders) === 1 ? 'folders' : 'none');
}

const noFolders: readonly string[] = [];
export const withoutFolders = (split: Samples): Samples => ({
  ...split,
  foldersOf: () => noFolders,
});

/**
 * Whether folders merely divide many files: `images_001`, `fold1`, `01000` or `001` for the files
 * from `001000.png` on, or `a` for hashes that begin so.
 */
export function areShards(folders: LabelMap): boolean {
  const isShard = ([{ name }, folder]: readonly [ListedFile, string]): boolean => {
    const stem = withoutEnding(baseOf(name));
    if (/^((images|shard|chunk|fold)[ _-]?(part[ _-]?)?\d+|part[ _-]?\d{3,})$/i.test(folder))
      return true;
    if (/^[\da-f]{16,}$/i.test(stem) && folder.length <= 3) return stem.startsWith(folder);
    if (!/^\d{3,}$/.test(folder) || !/^\d+$/.test(stem)) return false;
    return folder.length < 5
      ? stem.slice(0, -3) === folder
      : stem.startsWith(folder.replace(/000$/, ''));
  };
  return classCount(folders) > 1 && [...folders].every(isShard);
}

/**
 * Whether the held-out splits and the training split have mostly folders of their own. Such
 * folders are songs or speakers, and no classes.
 */
export function shareFewFolders(training: Samples, heldOut: readonly Samples[]): boolean {
  if (heldOut.length === 0) return false;
  const trained = classesOf(labelsOf(training, 'folders'), 'folders');
  const indexOf = createClassIndex(trained);
  const found = new Set(
    heldOut.flatMap((split) => [...labelsOf(split, 'folders', trained).values()]),
  );
  const shared = [...found].filter((name) => indexOf(name) >= 0).length;
  return trained.length > 1 && 2 * shared < Math.min(found.size, trained.length);
}

/** The only column of all tables, whatever its name, if it has few and short values. */
function onlyColumn(split: Samples): Columns | undefined {
  const isOfSplits = ({ name, columns }: Annotation): boolean =>
    columns.length === 1 && tellsSplits({ tables: [name], columns });
  const [only, ...more] = allColumns(
    split.annotations.filter((table) => !table.isSidecars && !isOfSplits(table)),
  );
  if (only === undefined || more.length > 0 || !isOneEach(split, only)) return undefined;
  const values = labelsOf(split, only);
  const areShort =
    repeats(values) && [...values.values()].every((value) => /^\S+( \S+)?$/.test(value));
  return areShort && areClasses(values)
    ? { tables: only.tables, columns: only.columns }
    : undefined;
}

const isOneEach = ({ annotations }: Samples, source: Columns): boolean =>
  [...valuesIn(annotations, source).values()].every(({ length }) => length === 1);
const repeats = (labels: LabelMap): boolean =>
  classCount(labels) > 1 && 2 * classCount(labels) <= labels.size;
const classCount = (labels: LabelMap): number => new Set(labels.values()).size;

/** Fractions are measurements, such as scores. */
const areClasses = (labels: LabelMap): boolean =>
  classCount(labels) > 1 &&
  ![...labels.values()].some((label) => /^-?\d*\.\d*[1-9]\d*$/.test(label));

/** Whether a table labels nearly all samples that are in folders, and groups them otherwise. */
function isOtherGrouping(table: LabelMap, folders: LabelMap): boolean {
  const pairs = new Set([...table].map(([file, label]) => `${folders.get(file)}/${label}`));
  return (
    table.size >= 0.9 * folders.size &&
    (pairs.size !== classCount(table) || pairs.size !== classCount(folders))
  );
}

function refuseFolders(
  { path, annotations }: Samples,
  nested: ListedFile | undefined,
  loose: ListedFile | undefined,
  folders: LabelMap,
): never {
  const table = annotations.find(({ columns }) => columns.length > 0);
  const inTable =
    table === undefined
      ? ''
      : ` --labels COLUMN takes one of ${table.name}: ${shortList(table.columns)}.`;
  const flat = `--labels none reads the samples without classes.${inTable}`;
  if (nested === undefined)
    refuseData(
      `${loose!.path} lies beside folders that are classes (${shortList([...new Set(folders.values())])}). Move such files into their classes, or leave them out with --labels folders; ${flat}`,
    );
  return refuseData(
    `${path} has folders within folders, such as ${folderOf(nested.name)}, and either may be the classes. --labels folders takes the outer ones, --labels subfolders the inner ones, and ${flat} To read one folder alone, give --include ${shellWord(folders.get(nested)!)}.`,
  );
}

/**
 * The label of each sample that has one. `trained`: the classes of the training split, if this is
 * the test split.
 */
export function labelsOf(
  split: Samples,
  source: LabelSource,
  trained: readonly string[] = [],
): LabelMap {
  const { samples, annotations } = split;
  const each = (labelOf: (file: ListedFile) => string | undefined): LabelMap =>
    new Map(
      samples
        .map((file) => [file, labelOf(file)] as const)
        .filter((pair): pair is [ListedFile, string] => Boolean(pair[1])),
    );
  if (source === 'none') return new Map();
  if (source === 'names')
    return each(({ name }) =>
      /^\D+[ ._-]\(?\d+\)?$/.test(withoutEnding(baseOf(name))) ? wordsOfName(name) : undefined,
    );
  if (typeof source !== 'string') {
    const values = valuesIn(annotations, source);
    // Hugging Face gives samples without a label -1, which is a class only beside 1.
    const isSign =
      trained.length === 0
        ? [...values.values()].every(([value]) => /^-?1$/.test(value!))
        : trained.includes('-1');
    return each((file) => values.get(file)?.find((value) => isSign || value !== '-1'));
  }
  const paths = classPaths(split, trained);
  const byFolders = each((file) =>
    source === 'folders' ? paths.get(file)![0] : paths.get(file)!.join('/'),
  );
  if (trained.length === 0) return byFolders;
  const indexOf = createClassIndex(trained);
  const fits = (labels: LabelMap): boolean =>
    [...labels.values()].some((label) => indexOf(label) >= 0);
  if (fits(byFolders)) return byFolders;
  // ImageNet has its validation split in one folder, and the classes as the first word of a column.
  // GTSRB's column has 7 for the folder 00007.
  const byNumber = new Map(trained.map((name) => [name.replace(/^0+(?=\d+$)/, ''), name]));
  const classIn = (value: string): string =>
    indexOf(value) < 0 ? (byNumber.get(value) ?? value.split(' ')[0]!) : value;
  for (const column of allColumns(annotations)) {
    const values = valuesIn(annotations, column);
    const labels = each((file) => values.get(file)?.map(classIn)[0]);
    // Any column of small numbers would fit classes that are numbers.
    const isClass = (label: string): boolean =>
      indexOf(label) >= 0 && (/\D/.test(label) || labelColumns.includes(column.letters));
    if (labels.size > 0 && [...labels.values()].every(isClass)) return labels;
  }
  return classCount(byFolders) > 1 ? byFolders : new Map();
}

/**
 * The folders of each sample below those that all samples share. If all are in one folder, that is
 * their class, unless it is a container such as `images`.
 */
function classPaths(
  { samples, foldersOf, kind }: Samples,
  trained: readonly string[],
): Map<ListedFile, readonly string[]> {
  const isContainer = (folder: string): boolean => kind.containers.test(folder);
  const paths = [...new Set(samples.map(foldersOf))];
  const indexOf = createClassIndex(trained.map((name) => name.split('/')[0]!));
  const isShared = (folder: string, depth: number): boolean =>
    indexOf(folder) < 0 && paths.every((path) => path[depth] === folder);
  const first = paths[0] ?? [];
  const differing = first.findIndex((folder, depth) => !isShared(folder, depth));
  const isOneClass =
    differing < 0 && paths.every(({ length }) => length === 1) && !isContainer(first[0] ?? '');
  const start = isOneClass ? 0 : differing < 0 ? first.length : differing;
  const below = new Map(
    paths.map((path) => [
      path,
      path.slice(start).filter((folder, depth) => depth === 0 || !isContainer(folder)),
    ]),
  );
  return new Map(samples.map((file) => [file, below.get(foldersOf(file))!]));
}

/**
 * The classes in the order of their numbers: folders by code unit, as torchvision has them, and
 * whole numbers of a column by size.
 */
export function classesOf(labels: LabelMap, source: LabelSource): string[] {
  const names = [...new Set(labels.values())];
  const areNumbers = typeof source !== 'string' && names.every((name) => /^-?\d+$/.test(name));
  return areNumbers
    ? names.toSorted((one, other) => Number(one) - Number(other))
    : names.toSorted();
}

export const describeLabels = (source: Exclude<LabelSource, 'none'>): string =>
  typeof source === 'string'
    ? source === 'names'
      ? 'the names of the files'
      : `the ${source}`
    : describeColumns(source);

/**
 * Refuses an empty folder among those of the classes: a download may have failed, and the later
 * classes would get other numbers.
 */
export function checkNoEmptyClass(path: string, empty: readonly string[], labels: LabelMap): void {
  const places = new Set(
    [...labels.keys()].map(({ name }) => folderOf(folderOf(name).slice(0, -1))),
  );
  const found = empty.find((name) => places.has(folderOf(name)));
  if (found !== undefined)
    refuseData(`${join(path, found)} is empty: a class without samples. Remove the folder.`);
}
