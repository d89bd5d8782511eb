/**
 * The one rule for pairs: two files are partners if their paths differ in one word, be it a folder
 * or a part of the name. This finds all such pairings of a data set, and ranks them. Pure.
 */
import { sha256 } from '@lockstep/shared';
import { grouped, type ListedFile } from '../common/file-list.ts';
import type { Both, PairSet } from '../layouts/pair-set.ts';
import type { FolderSide } from '../specs/pairs.ts';
import {
  indexSide,
  isRest,
  joinSides,
  mapBoth,
  readFolders,
  selectSide,
  type Selector,
  type SideIndex,
  splitFiles,
  splitFolders,
  stemOf,
  wordSeparator,
  wordsOf,
} from './match-pairs.ts';

export interface Pairing {
  readonly sides: [FolderSide, FolderSide];
  /** The pairs of all splits. */
  readonly files: PairSet['files'];
}

/** Pairs two sides, the input first. Undefined unless half of the smaller one has partners. */
export type TryPairing = (selectors: Both<Selector>) => Pairing | undefined;

/** The usual words for inputs (below 0) and targets. An original is the target unless it was edited. */
const usualWords = [
  [
    -1,
    /\b(a|inputs?|source|src|before|noisy|blur(red|ry)?|damaged|degraded|hazy|rainy?|low|lr|lq|gr[ae]y(scale)?)\b/i,
  ],
  [
    1,
    /\b(b|targets?|outputs?|after|clean(ed)?|clear|norain|sharp|high|hr|hq|gt|truth|masks?|edited|retouched|enhanced|restored)\b/i,
  ],
  [0.5, /\boriginals?\b/i],
] as const;

const splitWords = (name: string): string[] =>
  name.replaceAll(/([a-z])([A-Z])/g, '$1 $2').match(/[a-z]+/gi) ?? [];

/** Below 0 for the usual names of inputs, above 0 for those of targets. */
export function roleOf(name: string): number {
  const words = splitWords(name).join(' ');
  const sum = usualWords.reduce((all, [role, usual]) => all + (usual.test(words) ? role : 0), 0);
  return Math.min(1, sum);
}

const degree = /^(low|high)$/i;
/** What a target has more of than its input. */
const merit = /^(res|resolution|quality|light)$/i;

/**
 * As `roleOf`, but `low` and `high` count only alone or beside a merit: a target has high resolution,
 * but low noise. `within`: the file name that `name` is a word of.
 */
function sureRoleOf(name: string, within = name): number {
  const words = splitWords(within).filter(({ length }) => length > 1);
  const at = words.findIndex((word) => degree.test(word));
  const beside = [words[at + 1], words[at - 1]].find((word) => word !== undefined);
  const isSure = beside === undefined || merit.test(beside);
  return roleOf(
    splitWords(name)
      .filter((word) => isSure || !degree.test(word))
      .join(' '),
  );
}

/** The most folders, and the most words, that are tried as sides. */
const mostNames = 12;
/** The least share of the files that a side has. Smaller groups are scenes or classes. */
const leastShare = 0.02;

/** Lists the names that some of the files have, but not all: the most frequent first. */
function listNames(
  files: readonly ListedFile[],
  namesOf: (file: ListedFile) => readonly string[],
  least = 0,
): string[] {
  return [
    ...grouped(
      files.flatMap((file) => [...new Set(namesOf(file))]),
      (name) => name,
    ),
  ]
    .filter(([, { length }]) => length >= least && length < files.length)
    .toSorted(([, one], [, other]) => other.length - one.length)
    .map(([name]) => name);
}

const foldersOf = ({ name }: ListedFile): readonly string[] => readFolders(name).folders;
export const listFolders = (files: readonly ListedFile[]): string[] => listNames(files, foldersOf);

export const listWords = (files: readonly ListedFile[]): string[] => listNames(files, wordsOf);

/** Lists what could be a side. Of two names for the same files, a usual one or a folder is kept. */
function listSelectors(files: readonly ListedFile[]): Selector[] {
  const frequent = (namesOf: (file: ListedFile) => readonly string[], least: number): string[] =>
    listNames(files, namesOf, Math.max(least, leastShare * files.length))
      .toSorted((one, other) => Math.abs(roleOf(other)) - Math.abs(roleOf(one)))
      .slice(0, mostNames);
  const selectors: Selector[] = [
    ...[...frequent(foldersOf, 1), splitFolders].map((folder) => ({ folder })),
    ...frequent((file) => [foldersOf(file).slice(-2).join('/')], 1).map((folder) => ({ folder })),
    ...frequent(wordsOf, 2).map((word) => ({ folder: '', word })),
  ].filter((selector) => !isRest(selector));
  const distinct = grouped(selectors, (selector) => signatureOf(selectSide(files, selector)));
  return [...[...distinct.values()].map(([first]) => first!), { folder: '' }];
}

const signatureOf = (files: readonly ListedFile[]): string =>
  sha256(
    files
      .map(({ name }) => name)
      .toSorted()
      .join('\n'),
  );

/** Lists the pairings of the `training` files, each once and in any direction. */
export function listPairings(training: readonly ListedFile[], tryPairing: TryPairing): Pairing[] {
  const selectors = listSelectors(training);
  // Two such paths may differ in both folders, as the inputs of one scene and the targets of another.
  const isNested = ({ folder }: Selector): boolean => folder.includes('/');
  const found = selectors.flatMap((one, index) =>
    selectors
      .slice(index + 1)
      .filter((other) => !(isNested(one) && isNested(other)))
      .flatMap((other) => tryPairing([one, other]) ?? tryPairing([other, one]) ?? []),
  );
  const distinct = grouped(found, ({ files }) => files.map(signatureOf).toSorted().join());
  return [...distinct.values()].map(([first]) => first!);
}

interface SideVariants {
  readonly files: ReadonlySet<ListedFile>;
  /** How many of the files must have a partner. */
  readonly leastMatches: number;
  /** The side without affixes, and with those of its training split, all files and its test split. */
  readonly variants: readonly FolderSide[];
  readonly indexOf: (side: FolderSide) => SideIndex;
}

export function createPairingTrial(all: readonly ListedFile[]): TryPairing {
  const variantsOf = memoize(([selector, other]: [Selector, Selector?]): SideVariants => {
    const files = selectSide(all, selector, other);
    const [training, test] = splitFiles(files);
    return {
      files: new Set(files),
      leastMatches: Math.max(1, (training.length || files.length) / 2),
      variants: [[], training, files, test].map((some) => withAffixes(selector, some)),
      indexOf: memoize((side: FolderSide) => indexSide(files, side)),
    };
  });
  return (selectors) => {
    const [inputs, targets] = mapBoth(selectors, (each, side) =>
      variantsOf(isRest(each) ? [each, selectors[1 - side]!] : [each]),
    );
    for (const file of inputs.files) if (targets.files.has(file)) return undefined;
    if (inputs.files.size === 0 || targets.files.size === 0) return undefined;
    const join = memoize((sides: Pairing['sides']): Pairing => ({
      sides,
      files: joinSides(inputs.indexOf(sides[0]), targets.indexOf(sides[1])),
    }));
    let best = inputs.variants
      .map((side, index) => join([side, targets.variants[index]!]))
      .reduce((one, other) => (countOf(other) > countOf(one) ? other : one));
    if (selectors.every(({ folder }) => folder !== '')) {
      const [first] = targets.files;
      const leadingWords = stemOf(first!).split(wordSeparator).length;
      const several = join([{ ...inputs.variants[0]!, leadingWords }, targets.variants[0]!]);
      if (countOf(several) > 1.5 * countOf(best)) best = several;
    }
    return countOf(best) >= Math.min(inputs.leastMatches, targets.leastMatches) ? best : undefined;
  };
}

export const countOf = ({ files }: Pick<Pairing, 'files'>): number => files[0].length;

function memoize<Key, Value>(compute: (key: Key) => Value): (key: Key) => Value {
  const known = new Map<string, Value>();
  return (key) => {
    const text = JSON.stringify(key);
    if (!known.has(text)) known.set(text, compute(key));
    return known.get(text)!;
  };
}

/** Finds what the names of one side have in common, as `x2` in `0001x2`. */
export function withAffixes({ folder, word }: Selector, files: readonly ListedFile[]): FolderSide {
  const stems = files.length < 2 ? [] : files.map((file) => stemOf(file, word));
  // Digits next to the shared part belong to it.
  const prefix = commonStart(stems).replace(/\d+$/, '');
  const suffix = reversed(commonStart(stems.map((stem) => reversed(stem.slice(prefix.length)))));
  return {
    folder,
    prefix,
    suffix: suffix.replace(/^\d+/, ''),
    ...(word !== undefined && { word }),
  };
}

const reversed = (text: string): string => text.split('').toReversed().join('');

const commonStart = (texts: readonly string[]): string =>
  texts.reduce((start, text) => {
    let length = 0;
    while (length < start.length && start[length] === text[length]) length += 1;
    return start.slice(0, length);
  }, texts[0] ?? '');

/**
 * How surely the names say that the first side is the input; below 0 for the second. `names`: the
 * recipe's fields. A side such as X4 takes its role from the folders above it.
 */
export function directionOf(
  { sides, files }: Pairing,
  names: Both<string>,
  rate: typeof sureRoleOf = roleOf,
): number {
  const [first, second] = mapBoth(sides, ({ folder, word = folder }, side) => {
    if (names.includes(word)) return 2 * (2 * names.indexOf(word) - 1);
    const others = foldersOf(files[1 - side]![0]!);
    const isOwn = (name: string): boolean =>
      !others.includes(name) && files[side].every((file) => foldersOf(file).includes(name));
    const file = files[side][0]!;
    return (
      rate(word, folder === '' ? stemOf(file) : word) ||
      rate(foldersOf(file).filter(isOwn).join(' '))
    );
  });
  return second - first;
}

/** Names that tell the input only as a pair. Alone, `x` may be a scale, and `in` any word. */
const usualPairs = /^(x y|in out|from to)$/i;

/** Whether the names leave no doubt that the first side is the input. */
export const isDirectionSure = (pairing: Pairing, names: Both<string>): boolean =>
  directionOf(pairing, names, sureRoleOf) >= 1 ||
  usualPairs.test(pairing.sides.map(({ folder, word = folder }) => word).join(' '));

/**
 * Sorts pairings, the likeliest first, and drops those that a better one explains: a part of it, or
 * two of its scenes whose files have equal names. `isClear`: whether the first has no rival.
 */
export function rankPairings(
  pairings: readonly Pairing[],
  names: Both<string>,
): { readonly ranked: Pairing[]; readonly isClear: boolean } {
  const all = pairings.map((pairing) => ({
    pairing,
    count: countOf(pairing),
    usual: Math.min(2, Math.ceil(Math.abs(directionOf(pairing, names)))),
    folders: pairing.sides.filter(({ folder }) => folder !== '').length,
    sets: mapBoth(pairing.files, (files) => new Set(files)),
  }));
  type Scored = (typeof all)[number];
  const cutsAcross = (one: Scored, other: Scored): boolean =>
    one.pairing.files.some((files) =>
      other.sets.every((set) => files.some((file) => set.has(file))),
    );
  const shareWithin = (one: Scored, { sets }: Scored): number =>
    one.pairing.files.flat().filter((file) => sets.some((set) => set.has(file))).length /
    (2 * one.count);
  const beats = (one: Scored, other: Scored): boolean => {
    if (one.usual < other.usual) return false;
    if (one.count >= 4 * other.count) return true;
    const isLikelier =
      one.count >= 1.5 * other.count ||
      (one.usual > other.usual && shareWithin(one, other) < 0.75) ||
      (one.count >= 0.9 * other.count &&
        one.folders >= other.folders &&
        one.usual + one.folders > other.usual + other.folders);
    // Several inputs for a target may be of several kinds, of which the user wants one.
    const isOneToOne = one.sets[1].size === one.count;
    return isLikelier && (cutsAcross(other, one) || (isOneToOne && shareWithin(other, one) === 1));
  };
  const left = all
    .filter((each) => !all.some((other) => beats(other, each)))
    .toSorted((one, other) => other.usual - one.usual || other.count - one.count);
  const [best, ...rivals] = left;
  const isClear = rivals.every(
    (rival) =>
      best!.usual === 2 &&
      rival.usual < 2 &&
      2 * best!.count >= rival.count &&
      !cutsAcross(rival, best!),
  );
  return { ranked: left.map(({ pairing }) => pairing), isClear };
}
