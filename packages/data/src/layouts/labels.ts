/** Reads the class of each sample: from its folders, a column, or its name. */
import { baseOf, type ListedFile, withoutEnding } from '../common/file-list.ts';
import type { Columns, LabelSource, LayoutSpec } from '../specs/layouts.ts';
import { valuesIn } from './annotations.ts';
import { describeColumns } from './columns.ts';
import { wordsOfName } from './file-names.ts';
import { createClassIndex } from './sample-set.ts';
import type { Samples } from './splits.ts';

export type LabelMap = ReadonlyMap<ListedFile, string>;

const labelEach = (
  { samples }: Samples,
  labelOf: (file: ListedFile) => string | undefined,
): LabelMap =>
  new Map(
    samples
      .map((file) => [file, labelOf(file)] as const)
      .filter((pair): pair is [ListedFile, string] => Boolean(pair[1])),
  );

/**
 * The label of each sample that has one. `trained`: the classes of the training split, if this is
 * the test split.
 */
export function labelsOf(
  split: Samples,
  source: LabelSource,
  trained: readonly string[] = [],
): LabelMap {
  if (source === 'none') return new Map();
  if (source === 'names')
    return labelEach(split, ({ name }) =>
      /^\D+[ ._-]\(?\d+\)?$/.test(withoutEnding(baseOf(name))) ? wordsOfName(name) : undefined,
    );
  if (typeof source !== 'string') {
    const values = valuesIn(split.annotations, source);
    // Hugging Face gives samples without a label -1, which is a class only beside 1.
    const isSign =
      trained.length === 0
        ? [...values.values()].every(([value]) => /^-?1$/.test(value!))
        : trained.includes('-1');
    return labelEach(split, (file) => values.get(file)?.find((value) => isSign || value !== '-1'));
  }
  const paths = classPaths(split, trained);
  return labelEach(split, (file) =>
    source === 'folders' ? paths.get(file)![0] : paths.get(file)!.join('/'),
  );
}

/** The label of each sample of the test split that has one. */
export function testLabelsOf(
  test: Samples,
  { labels, testLabels }: Pick<LayoutSpec, 'labels' | 'testLabels'>,
  classes: readonly string[],
): LabelMap {
  return typeof testLabels === 'object'
    ? foldersNamedIn(test, testLabels, classes)
    : labelsOf(test, testLabels ?? labels, classes);
}

/**
 * Reads a column whose values name the class folders of the training split. ImageNet has them as
 * the first word, and GTSRB has 7 for the folder 00007.
 */
export function foldersNamedIn(
  test: Samples,
  source: Columns,
  classes: readonly string[],
): LabelMap {
  const indexOf = createClassIndex(classes);
  const byNumber = new Map(classes.map((name) => [name.replace(/^0+(?=\d+$)/, ''), name]));
  const classIn = (value: string): string =>
    indexOf(value) < 0 ? (byNumber.get(value) ?? value.split(' ')[0]!) : value;
  const values = valuesIn(test.annotations, source);
  return labelEach(test, (file) => values.get(file)?.map(classIn)[0]);
}

/**
 * The folders of each sample below those that all samples share. If all are in one folder, that is
 * their class, unless it is a container such as `images`.
 */
export function classPaths(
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
