/** Sorts files into the splits and the two sides of a layout, and pairs them by name. Pure. */
import { permutation, streams } from '@lockstep/shared';
import { baseOf, commonFolder, type ListedFile, withoutEnding } from '../common/file-list.ts';
import { refuseData } from '../common/refuse-data.ts';
import { type Part, partFor, partOfFolder } from '../common/split-names.ts';
import type { FolderSide, PairLayout } from './spec.ts';

export type Both<Item> = readonly [Item, Item];

export const mapBoth = <Item, Result>(
  both: Both<Item>,
  map: (item: Item, side: 0 | 1) => Result,
): [Result, Result] => [map(both[0], 0), map(both[1], 1)];

/** The files of one split. Plain JSON. */
export interface PairSet {
  /** The files of each side. If they are paired, partners have the same index. */
  readonly files: Both<readonly ListedFile[]>;
  readonly isPaired: boolean;
  /** The files that are left out, since the other side has none of their name. */
  readonly unmatched: readonly ListedFile[];
}

export interface PairSets {
  readonly train: PairSet;
  readonly test: PairSet | undefined;
}

/** Matches the name of a split within that of a folder: `trainA`, `A_train`, `DIV2K_valid_HR`. */
const splitWord =
  /(?<![a-z])([Tt]rain(?:ing)?|TRAIN|[Tt]est(?:ing)?|TEST|[Vv]al(?:id(?:ation)?)?|VAL)(?:(?![a-z])|(?=[ab]$))[ _-]?/;

/** Reads the split in a path, and the names of its folders without that word. */
export function readFolders(name: string): { part: Part | undefined; folders: string[] } {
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
  return { part, folders: folders.filter((folder) => folder !== '') };
}

export const stemOf = ({ name }: ListedFile): string => withoutEnding(baseOf(name));

/** Returns the files of the training and of the test split. Those of no split are for training. */
export function splitFiles(files: readonly ListedFile[]): Both<ListedFile[]> {
  const parts = files.map(({ name }) => readFolders(name).part ?? 'train');
  return mapBoth(['train', partFor('test', parts)], (part) =>
    files.filter((_, index) => parts[index] === part),
  );
}

export const inFolder = (files: readonly ListedFile[], folder: string): ListedFile[] =>
  files.filter(({ name }) => readFolders(name).folders.includes(folder));

/** Reads the files of one split by a layout's sides. */
export function matchSides(
  files: readonly ListedFile[],
  sides: PairLayout['sides'],
  isPaired: boolean,
): PairSet {
  if ('half' in sides[0]) return { files: [files, files], isPaired, unmatched: [] };
  const folders = sides as Both<FolderSide>;
  const own = mapBoth(folders, ({ folder }) => inFolder(files, folder));
  if (!isPaired) return { files: own, isPaired, unmatched: [] };
  const [first, second] = mapBoth(own, (each, side) => byKey(each, folders[side]));
  const keys = [...first.keys()].filter((key) => second.has(key));
  const paired = mapBoth([first, second], (side) => keys.map((key) => side.get(key)!));
  const known = new Set(paired.flat());
  return { files: paired, isPaired, unmatched: own.flat().filter((file) => !known.has(file)) };
}

/** Indexes a side's files by what they share with their partners: subfolders and the stem. */
function byKey(
  files: readonly ListedFile[],
  { folder, prefix, suffix }: FolderSide,
): Map<string, ListedFile> {
  const keyed = new Map<string, ListedFile>();
  const root = files.length === 0 ? '' : commonFolder(files.map(({ name }) => name));
  for (const file of files) {
    const below = readFolders(file.name.slice(root.length)).folders;
    const stem = stemOf(file);
    const hasAffixes = stem.startsWith(prefix) && stem.endsWith(suffix);
    const shared = hasAffixes ? stem.slice(prefix.length, stem.length - suffix.length) : stem;
    // macOS stores accents as separate characters.
    const key = [...below.filter((each) => each !== folder), shared].join('/').normalize('NFC');
    if (!keyed.has(key)) keyed.set(key, file);
  }
  return keyed;
}

/** Reads both splits. With `holdOut`, that share of each side is the test split. */
export function matchPairs(
  files: readonly ListedFile[],
  { sides, isPaired, isTestPaired }: PairLayout,
  holdOut: number | undefined,
): PairSets {
  const [training, testing] = splitFiles(files);
  const train = matchSides(training, sides, isPaired);
  if (holdOut !== undefined && isFilled(train)) return holdOutShare(train, holdOut);
  const test = matchSides(testing, sides, isTestPaired);
  return { train, test: isFilled(test) ? test : undefined };
}

export const isFilled = ({ files }: PairSet): boolean => files.every(({ length }) => length > 0);

/** The choice depends only on the number of files, so partners stay together. */
function holdOutShare(all: PairSet, share: number): PairSets {
  const partOf = (isTest: boolean): PairSet['files'] =>
    mapBoth(all.files, (files) => {
      const count = Math.round(share * files.length);
      if (count === 0 || count === files.length)
        refuseData(
          `--hold-out ${share} of ${files.length} images leaves a split without any. Choose another share.`,
        );
      const heldOut = new Set(permutation(0, streams.permutation, 0, files.length).slice(0, count));
      return files.filter((_, index) => heldOut.has(index) === isTest);
    });
  return {
    train: { ...all, files: partOf(false) },
    test: { ...all, files: partOf(true), unmatched: [] },
  };
}
