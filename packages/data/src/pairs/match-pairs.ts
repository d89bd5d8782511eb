/** Sorts files into the splits and the two sides of a layout, and pairs them by name. Pure. */
import { permutation, streams } from '@lockstep/shared';
import {
  baseOf,
  commonFolder,
  folderOf,
  grouped,
  type ListedFile,
  withoutEnding,
} from '../common/file-list.ts';
import { refuseData } from '../common/refuse-data.ts';
import { type Part, partFor, partOfFolder } from '../common/split-names.ts';
import type { Both, PairSet, PairSets } from '../layouts/pair-set.ts';
import type { FolderSide, PairLayout } from '../specs/pairs.ts';

export const mapBoth = <Item, Result>(
  both: Both<Item>,
  map: (item: Item, side: 0 | 1) => Result,
): [Result, Result] => [map(both[0], 0), map(both[1], 1)];

/** Matches the name of a split within that of a folder: `trainA`, `A_train`, `DIV2K_valid_HR`. */
const splitWord =
  /(?<![a-z])([Tt]rain(?:ing)?|TRAIN|[Tt]est(?:ing)?|TEST|[Vv]al(?:id(?:ation)?)?|VAL)(?:(?![a-z])|(?=[ab]$))[ _-]?/;

/** The `folder` of a side whose folders are named after a split alone: `train` beside `train_masks`. */
export const splitFolders = 'train';
/** How `--fields` names all files that are not of the other side: `1.png` beside `1_mask.png`. */
export const restName = 'rest';
export const wordSeparator = /(?=[ _.-])/;

/** What tells the files of a side from all others. */
export type Selector = Pick<FolderSide, 'folder' | 'word'>;
export const isRest = ({ folder, word }: Selector): boolean => folder === '' && word === undefined;

/** The value of `--fields` that names these sides. */
export const fieldsFor = (names: Both<string>, sides: Both<Selector | { half: string }>): string =>
  mapBoth(
    sides,
    (side, index) =>
      `${names[index]}=${'half' in side ? side.half : (side.word ?? (side.folder || restName))}`,
  ).join();

interface Folders {
  readonly part: Part | undefined;
  readonly folders: readonly string[];
  readonly hasSplitFolder: boolean;
}
/** Neighbours in a list of files mostly share their folder. */
let lastRead: readonly [string, Folders] | undefined;

/** Reads the split in a path, and the names of its folders without that word. */
export function readFolders(name: string): Folders {
  const path = folderOf(name);
  if (lastRead?.[0] !== path) lastRead = [path, parseFolders(path)];
  return lastRead[1];
}

function parseFolders(name: string): Folders {
  let part: Part | undefined;
  const folders = name
    .split('/')
    .slice(0, -1)
    .map((folder) => {
      const word = partOfFolder(folder) === undefined ? splitWord.exec(folder)?.[1] : folder;
      if (word === undefined) return folder;
      part = partOfFolder(word);
      return word === folder ? '' : folder.replace(splitWord, '').replace(/[ _-]+$/, '');
    });
  return {
    part,
    folders: folders.filter((folder) => folder !== ''),
    hasSplitFolder: folders.includes(''),
  };
}

/** A file's name without its ending, and without `word` and a separator beside that. */
export function stemOf({ name }: ListedFile, word?: string): string {
  const stem = withoutEnding(baseOf(name));
  if (word === undefined || !stem.includes(word)) return stem;
  const found = [...stem.matchAll(wordPattern)].findLast((forms) => forms.includes(word));
  if (found === undefined) return stem;
  const [before, after] = [stem.slice(0, found.index), stem.slice(found.index + word.length)];
  return before === '' ? after.replace(/^[ _.-]/, '') : before.replace(/[ _.-]$/, '') + after;
}

const wordPattern = /([\p{L}\p{M}]+)\d*/gu;

/** The words of a file's name: `im0_left` has im, im0 and left. */
export const wordsOf = (file: ListedFile): string[] =>
  [...stemOf(file).matchAll(wordPattern)].flatMap(([whole, letters]) => [letters!, whole]);

/** Returns the files of the training and of the test split. Those of no split are for training. */
export function splitFiles(files: readonly ListedFile[], testPart?: Part): Both<ListedFile[]> {
  const parts = files.map(({ name }) => readFolders(name).part ?? 'train');
  return mapBoth(['train', testPart ?? partFor('test', parts)], (part) =>
    files.filter((_, index) => parts[index] === part),
  );
}

/** Returns the files of a side. `other` matters only for the rest. */
export function selectSide(
  files: readonly ListedFile[],
  side: Selector,
  other?: Selector,
): ListedFile[] {
  if (isRest(side) && other !== undefined) {
    const taken = new Set(selectSide(files, other));
    return files.filter((file) => !taken.has(file));
  }
  const names = side.folder.split('/').filter(Boolean);
  return files.filter((file) => {
    const { folders, hasSplitFolder } = readFolders(file.name);
    const isIn = (name: string): boolean =>
      folders.includes(name) || (name === splitFolders && hasSplitFolder);
    return (
      names.every(isIn) && (side.word === undefined || stemOf(file, side.word) !== stemOf(file))
    );
  });
}

/** Sorts files into a layout's sides. Partners are of the same split. */
export function matchSides(
  files: readonly ListedFile[],
  sides: PairLayout['sides'],
  isPaired: boolean,
): PairSet {
  if ('half' in sides[0]) return { files: [files, files], isPaired, unmatched: [] };
  const folders = sides as Both<FolderSide>;
  const own = mapBoth(folders, (each, side) => selectSide(files, each, folders[1 - side]));
  if (!isPaired) return { files: own, isPaired, unmatched: [] };
  const paired = joinSides(...mapBoth(own, (each, side) => indexSide(each, folders[side])));
  const known = new Set(paired.flat());
  return { files: paired, isPaired, unmatched: own.flat().filter((file) => !known.has(file)) };
}

export type SideIndex = ReadonlyMap<string, readonly ListedFile[]>;

/** Indexes a side's files by what they share with their partners: split, subfolders and stem. */
export function indexSide(
  all: readonly ListedFile[],
  { folder, prefix, suffix, word, leadingWords }: FolderSide,
): SideIndex {
  const keyed = new Map<string, ListedFile[]>();
  const names = folder.split('/');
  for (const [part, files] of grouped(all, ({ name }) => readFolders(name).part ?? 'train')) {
    const root = commonFolder(files.map(({ name }) => name));
    for (const file of files) {
      const below = readFolders(file.name.slice(root.length)).folders.filter(
        (each) => !names.includes(each),
      );
      const stem = stemOf(file, word);
      const hasAffixes = stem.startsWith(prefix) && stem.endsWith(suffix);
      const bare = hasAffixes ? stem.slice(prefix.length, stem.length - suffix.length) : stem;
      const shared =
        leadingWords === undefined ? bare : bare.split(wordSeparator, leadingWords).join('');
      // macOS stores accents as separate characters.
      const key = [part, ...below, shared].join('/').normalize('NFC');
      if (!keyed.has(key)) keyed.set(key, [file]);
      else if (leadingWords !== undefined) keyed.get(key)!.push(file);
    }
  }
  return keyed;
}

export function joinSides(inputs: SideIndex, targets: SideIndex): PairSet['files'] {
  const paired: Both<ListedFile[]> = [[], []];
  for (const [key, files] of inputs) {
    const target = targets.get(key)?.[0];
    if (target === undefined) continue;
    for (const file of files) {
      paired[0].push(file);
      paired[1].push(target);
    }
  }
  return paired;
}

/** Reads the files of both splits. With `holdOut`, that share of each side is the test split. */
export function matchPairs(
  [training, testing]: Both<readonly ListedFile[]>,
  { sides, isPaired, isTestPaired, misfits }: PairLayout,
  holdOut: number | undefined,
): PairSets {
  const leftOut = new Set(misfits);
  const match = (files: readonly ListedFile[], arePaired: boolean): PairSet => {
    const set = matchSides(files, sides, arePaired);
    const fits = (_: unknown, row: number): boolean => !leftOut.has(set.files[0][row]!.name);
    return arePaired ? { ...set, files: mapBoth(set.files, (own) => own.filter(fits)) } : set;
  };
  const train = match(training, isPaired);
  if (holdOut !== undefined && isFilled(train)) return holdOutShare(train, holdOut);
  const test = match(testing, isTestPaired);
  return { train, test: isFilled(test) ? test : undefined };
}

export const isFilled = ({ files }: PairSet): boolean => files.every(({ length }) => length > 0);

/** Pairs are chosen by their targets, so all inputs of one stay together with it. */
function holdOutShare(all: PairSet, share: number): PairSets {
  const partOf = (isTest: boolean): PairSet['files'] =>
    mapBoth(all.files, (own) => {
      const deciding = all.isPaired ? all.files[1] : own;
      const files = [...new Set(deciding)];
      const count = Math.round(share * files.length);
      if (count === 0 || count === files.length)
        refuseData(
          `--hold-out ${share} of ${files.length} images leaves a split without any. Choose another share.`,
        );
      const order = permutation(0, streams.permutation, 0, files.length);
      const heldOut = new Set(Array.from(order.slice(0, count), (index) => files[index]));
      return own.filter((_, row) => heldOut.has(deciding[row]) === isTest);
    });
  return {
    train: { ...all, files: partOf(false) },
    test: { ...all, files: partOf(true), unmatched: [] },
  };
}
