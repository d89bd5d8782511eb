/** Decides where the classes of samples come from: their folders, a column, or their names. */
import { join } from 'node:path';
import { shellWord } from '@lockstep/shared';
import { baseOf, folderOf, type ListedFile, withoutEnding } from '../common/file-list.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import {
  type Columns,
  labelKeywords,
  type LabelSource,
  type LayoutSpec,
} from '../specs/layouts.ts';
import { type Annotation, oneHotColumn, valuesIn } from './annotations.ts';
import { allColumns, columnsCalled, columnsNamed } from './columns.ts';
import {
  classesOf,
  classPaths,
  foldersNamedIn,
  type LabelMap,
  labelsOf,
  testLabelsOf,
} from './labels.ts';
import { createClassIndex } from './sample-set.ts';
import type { Samples } from './splits.ts';
import { tellsSplits } from './split-columns.ts';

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
    labelKeywords.find((each) => each === option) ??
    columnsNamed(split.annotations, '--labels', option, labelColumns);
  const [file, values] =
    (typeof source === 'string'
      ? undefined
      : [...valuesIn(split.annotations, source)].find(([, all]) => all.length > 1)) ?? [];
  if (file !== undefined)
    refuseData(
      `--labels ${option}: ${file.name} has several labels in this column (${shortList(values!)}), but a sample can have only one class. Name another column.`,
    );
  if (source !== 'none' && labelsOf(split, source).size === 0)
    refuseData(
      `--labels ${option}: no sample of ${split.path} has a label in this source. Leave out --labels, or name another source.`,
    );
  return source;
}

/**
 * Guesses from the training split. `hasCaptions`: whether a file gives captions, so that folders
 * may be mere albums. Throws `data-invalid`.
 */
export function guessLabels(training: Samples, hasCaptions: boolean): LabelSource {
  const split = areShards(labelsOf(training, 'folders')) ? withoutFolders(training) : training;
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
    heldOut.flatMap((split) => {
      const testLabels = guessTestLabels(split, 'folders', trained);
      return [...testLabelsOf(split, { labels: 'folders', testLabels }, trained).values()];
    }),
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
      `${loose!.path} is in no class folder, but beside the class folders (${shortList([...new Set(folders.values())])}). Move such files into their class folders, or leave them out with --labels folders; ${flat}`,
    );
  return refuseData(
    `${path} has nested folders, such as ${folderOf(nested.name)}, and either level could be the classes. --labels folders takes the outer ones, --labels subfolders the inner ones, and ${flat} To read one folder alone, give --include ${shellWord(folders.get(nested)!)}.`,
  );
}

/**
 * Refuses an empty folder among those of the classes: a download may have failed, and the later
 * classes would get other numbers.
 */
export function checkNoEmptyClass(path: string, empty: readonly string[], labels: LabelMap): void {
  const parents = new Set(
    [...labels.keys()].map(({ name }) => folderOf(folderOf(name).slice(0, -1))),
  );
  const found = empty.find((name) => parents.has(folderOf(name)));
  if (found !== undefined)
    refuseData(`${join(path, found)} is empty: a class without samples. Remove the folder.`);
}

/**
 * Looks for the labels of a test split that lacks the class folders of the training split, as
 * ImageNet's does. Undefined if it is labelled as the training split is.
 */
export function guessTestLabels(
  test: Samples,
  source: LabelSource,
  classes: readonly string[],
): LayoutSpec['testLabels'] {
  if ((source !== 'folders' && source !== 'subfolders') || classes.length === 0) return undefined;
  const indexOf = createClassIndex(classes);
  const byFolders = labelsOf(test, source, classes);
  if ([...byFolders.values()].some((label) => indexOf(label) >= 0)) return undefined;
  for (const { tables, columns, letters } of allColumns(test.annotations)) {
    const labels = foldersNamedIn(test, { tables, columns }, classes);
    // Any column of small numbers would fit classes that are numbers.
    const isClass = (label: string): boolean =>
      indexOf(label) >= 0 && (/\D/.test(label) || labelColumns.includes(letters));
    if (labels.size > 0 && [...labels.values()].every(isClass)) return { tables, columns };
  }
  return classCount(byFolders) > 1 ? undefined : 'none';
}
