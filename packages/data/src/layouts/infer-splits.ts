/**
 * Decides which samples are for training and which are held out: by their folders, by lists of
 * their names, or by a column.
 */
import { shellWord } from '@lockstep/shared';
import type { FolderMeaning } from '../common/data-request.ts';
import { baseOf, bytesOf, grouped, matching, withoutEnding } from '../common/file-list.ts';
import { refuseData } from '../common/refuse-data.ts';
import { type Part, partIn, partOfFolder } from '../common/split-names.ts';
import type { Columns, SplitSource } from '../specs/layouts.ts';
import { type Annotation, valuesIn } from './annotations.ts';
import { allColumns, columnsCalled, columnsNamed } from './columns.ts';
import { type Samples, samplesIn } from './splits.ts';
import { codesOf, partOfList, splitColumns } from './split-columns.ts';

export interface SplitChoice {
  readonly train: SplitSource;
  /**
   * The candidates for the test split, the best first. That of a contest has no labels, and its
   * validation split is taken instead.
   */
  readonly heldOut: readonly SplitSource[];
  readonly remark?: string;
}

const together: SplitChoice = { train: { folder: '' }, heldOut: [] };

export function guessSplits(all: Samples, meaning: FolderMeaning): SplitChoice {
  if (meaning === 'classes' || meaning === 'none') return together;
  const byFolders = inFolders(all, meaning);
  if (byFolders.heldOut.length > 0) return byFolders;
  if (byFolders.train === together.train) checkNoSplitsBelow(all);
  // A folder `train` alone may hold the samples of all splits.
  const coded = all.annotations
    .flatMap((table) => allColumns([table]))
    .filter(codesOf)
    .map(({ tables, columns }) => ({ tables, columns }));
  const columns = [...columnsCalled(all.annotations, splitColumns), ...coded];
  return (
    inLists(all) ??
    columns.map((each) => inColumn(all, each)).find(Boolean) ??
    inTestLists(all, byFolders) ??
    byFolders
  );
}

/**
 * Refuses to train on test splits: there may be several data sets, or each class may have splits of
 * its own.
 */
function checkNoSplitsBelow({ path, samples, foldersOf }: Samples): void {
  // The advice names the largest: others may be masks or thumbnails.
  const paths = [...grouped(samples, foldersOf)]
    .map(([path, files]) => ({ path, bytes: bytesOf(files) }))
    .toSorted((one, other) => other.bytes - one.bytes)
    .map((each) => each.path);
  const named = (part: Part): readonly string[] | undefined => {
    const found = paths.find((each) => each.some((name) => partOfFolder(name) === part));
    return found?.slice(0, found.findIndex((name) => partOfFolder(name) === part) + 1);
  };
  const train = named('train');
  const test = named('test') ?? named('validation');
  if (train === undefined || test === undefined) return;
  const one =
    train.length > 1
      ? ` To read one of them alone, give --include ${shellWord(train.at(-2)!)}.`
      : '';
  refuseData(
    `${path} has splits inside several subfolders, such as ${train.join('/')} and ${test.join('/')}.${one} To read all of them, give --splits ${shellWord(`train=${train.at(-1)},test=${test.at(-1)}`)}.`,
  );
}

/**
 * Reads `--splits`: `train=A,test=B` with folders or lists, a column, or `none`. Throws
 * `data-invalid`.
 */
export function splitsNamed(all: Samples, option: string): SplitChoice {
  if (option === 'none') return together;
  if (!option.includes('='))
    return (
      inColumn(all, columnsNamed(all.annotations, '--splits', option, splitColumns)) ??
      refuseData(
        `--splits ${option}: no row has the value train in this column. The column's values must be train, and optionally test or validation.`,
      )
    );
  const sourceOf = (split: string): SplitSource | undefined => {
    const name = new RegExp(`(?:^|,)${split}=([^,]+)`).exec(option)?.[1];
    if (name === undefined) return undefined;
    const isNamed = matching(name);
    const folders = [...new Set(all.samples.map(all.foldersOf))].flatMap((each) =>
      each.map((_, end) => each.slice(0, end + 1).join('/')),
    );
    const folder = folders.find(isNamed);
    const list = all.annotations.find((each) => isNamed(each.name))?.name;
    const isOnly = folders.every((each) => !isNamed(each) || `${each}/`.startsWith(`${folder}/`));
    if (folder !== undefined) return isOnly ? { folder } : { folders: baseOf(folder) };
    return list === undefined
      ? refuseData(
          `--splits ${option}: ${all.path} has neither a folder of samples nor a list of samples called ${name}.`,
        )
      : { list };
  };
  const train = sourceOf('train');
  const test = sourceOf('test');
  return { train: train ?? together.train, heldOut: test === undefined ? [] : [test] };
}

function choiceAmong<Item>(
  items: readonly Item[],
  partOf: (item: Item) => Part | undefined,
  sourceOf: (item: Item) => SplitSource,
): SplitChoice | undefined {
  const [train, ...heldOut] = (['train', 'test', 'validation'] as const).map((part) =>
    items.find((item) => partOf(item) === part),
  );
  return train === undefined
    ? undefined
    : {
        train: sourceOf(train),
        heldOut: heldOut.filter((item) => item !== undefined).map(sourceOf),
      };
}

/** Looks for the folders of splits, below any folders that merely wrap the data. */
function inFolders({ path, samples, foldersOf }: Samples, meaning: FolderMeaning): SplitChoice {
  const paths = [...new Set(samples.map(foldersOf))];
  for (let above: string[] = []; ;) {
    const depth = above.length;
    const names = [...new Set(paths.flatMap((each) => each[depth] ?? []))];
    const isNamed = (partOf: typeof partIn): boolean =>
      names.some((name) => partOf(name) === 'train') &&
      names.some((name) => (partOf(name) ?? 'train') !== 'train');
    // `bullet_train` and `test_tube` are two of many classes, but `seg_train` and `seg_test` are
    // splits.
    const partOf =
      isNamed(partIn) && 2 * names.filter(partIn).length >= names.length
        ? (name: string) =>
            partOfFolder(name) ??
            (names.some((each) => partOfFolder(each) === partIn(name)) ? undefined : partIn(name))
        : partOfFolder;
    const choice = choiceAmong(names, partOf, (name) => ({ folder: [...above, name].join('/') }));
    if (choice === undefined) {
      if (names.length !== 1) return together;
      above = [...above, names[0]!];
      continue;
    }
    const train = names.find((name) => partOf(name) === 'train')!;
    const other = names.find((name) => partOf(name) === undefined);
    const holdsSamples = paths.some((each) => each.length === depth + 1 && each[depth] === train);
    if (meaning === 'auto' && choice.heldOut.length === 0 && other !== undefined && holdsSamples)
      return {
        ...together,
        remark: `${train} is read as a class, since other folders beside it hold samples too (${other}). If it holds a split, give --folders splits.`,
      };
    const double = names.find(
      (name, index) =>
        partOf(name) !== undefined &&
        names.findIndex((each) => partOf(each) === partOf(name)) < index,
    );
    if (double === undefined) return choice;
    const first = names.find((name) => partOf(name) === partOf(double))!;
    refuseData(
      `${path} has two folders for one split, ${first} and ${double}. Rename one of them, or leave one out with --exclude ${shellWord(double)}; or, if they are classes, give --folders classes.`,
    );
  }
}

/** The shortest names first: `train.txt` is the split, and `cat_train.txt` a part of it. */
function listsOf({ annotations }: Samples): Annotation[] {
  const lengthOf = ({ name }: Annotation): number => withoutEnding(baseOf(name)).length;
  return annotations
    .filter(({ isSidecars, rows }) => !isSidecars && rows.length > 0)
    .toSorted((one, other) => lengthOf(one) - lengthOf(other));
}

/**
 * Looks for a list of the test split and one of the validation split, which leave all other samples
 * for training. Several lists for one split are alternatives or parts, and none of them is taken.
 */
function inTestLists(all: Samples, { train }: SplitChoice): SplitChoice | undefined {
  const byPart = grouped(listsOf(all), ({ name }) => partOfList(name));
  const lists = (['test', 'validation'] as const).map((part) => byPart.get(part) ?? []);
  if (byPart.has('train') || lists.some(({ length }) => length > 1)) return undefined;
  const heldOut = lists.flat().map(({ name }) => ({ list: name }));
  const named = new Set(heldOut.flatMap((source) => samplesIn(all, source)));
  const leavesSome = samplesIn(all, train).some((file) => !named.has(file));
  return heldOut.length > 0 && leavesSome ? { train, heldOut } : undefined;
}

/** Looks for lists such as `train.txt` and `test.txt`, which name different samples. */
function inLists(all: Samples): SplitChoice | undefined {
  const choice = choiceAmong(
    listsOf(all),
    ({ name }) => partOfList(name),
    ({ name }) => ({ list: name }),
  );
  if (choice === undefined) return undefined;
  const trained = new Set(samplesIn(all, choice.train));
  const heldOut = choice.heldOut.filter(
    (source) => !samplesIn(all, source).some((file) => trained.has(file)),
  );
  return heldOut.length === 0 ? undefined : { ...choice, heldOut };
}

function inColumn({ annotations }: Samples, source: Columns): SplitChoice | undefined {
  const values = [...new Set([...valuesIn(annotations, source).values()].flat())];
  const coded = values.length <= 3 ? codesOf(source) : undefined;
  return choiceAmong(
    values,
    (value) => partOfFolder(value) ?? coded?.[value.toLowerCase()],
    (value) => ({ ...source, value }),
  );
}
