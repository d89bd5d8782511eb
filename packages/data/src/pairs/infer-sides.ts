/** Guesses the two sides of image-to-image data: two folders, or the halves of each file. */
import { nameFirst } from '@lockstep/shared';
import type { PairRequest } from '../common/data-request.ts';
import { grouped, type ListedFile } from '../common/file-list.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { Extent } from '../images/formats/format.ts';
import {
  type Both,
  inFolder,
  mapBoth,
  matchSides,
  readFolders,
  splitFiles,
  stemOf,
} from './match-pairs.ts';
import type { FolderSide, PairLayout } from './spec.ts';

export interface SidesSearch extends PairRequest {
  readonly path: string;
  /** `--fields`. */
  readonly fields: string | undefined;
  readonly files: readonly ListedFile[];
  readonly extentOf: (file: ListedFile) => Extent;
}

type Sides = Omit<PairLayout, 'unusable'>;

/** The usual words in the names of folders with inputs, and of those with targets. */
const usualWords: Both<RegExp> = [
  /\b(a|inputs?|source|src|before|noisy|blur(red|ry)?|damaged|degraded|hazy|rainy?|low|lr|lq)\b/i,
  /\b(b|targets?|outputs?|after|clean|clear|norain|sharp|originals?|high|hr|hq|gt|truth|masks?)\b/i,
];
/** The share of the images that two folders must hold, or of the names that must match. */
const most = 0.9;

const halves = ['left', 'right'] as const;

/** Throws `data-invalid` if the files have no two sides that suit the recipe. */
export function inferSides(search: SidesSearch): Sides {
  const { files, matching } = search;
  const [training] = splitFiles(files);
  const found = findTwoFolders(training);
  const named = readNamedSides(search, found);
  if (named !== undefined)
    return 'half' in named ? asHalves(named.half, search) : asFolders(named.folders, false, search);
  const areWide = files.every((file) => isTwiceAsWide(search.extentOf(file)));
  if (found === undefined) return areWide ? asHalves('left', search) : refuseOneSide(search);
  const order = orderByNames(found, search.names);
  const folders = order ?? orderBySize(found, search);
  // Files of two halves may lie in two subfolders.
  const areAlbums =
    areWide &&
    order === undefined &&
    matching === 'paired' &&
    matchedShare(training, folders) === 0;
  return areAlbums ? asHalves('left', search) : asFolders(folders, order === undefined, search);
}

const isTwiceAsWide = ({ width, height }: Extent): boolean => width === 2 * height;

/**
 * Says why images that are read one by one look like image-to-image data, with the recipe for it.
 * Undefined if they do not.
 */
export function recognizePairs(
  files: readonly ListedFile[],
  extents: readonly Extent[],
): { readonly why: string; readonly isPaired: boolean } | undefined {
  const [training] = splitFiles(files);
  const folders = findTwoFolders(training);
  if (folders?.every(isUsual))
    return {
      why: `The folders ${folders.join(' and ')} look like two sides of a translation`,
      isPaired: matchedShare(training, folders) >= most,
    };
  return extents.every(isTwiceAsWide)
    ? { why: 'Each image is twice as wide as high, as a pair side by side is', isPaired: true }
    : undefined;
}

const wordsOf = (folder: string): string =>
  folder.replaceAll(/([a-z])([A-Z])/g, '$1 $2').replaceAll(/[_\d]/g, ' ');

/** Lists the names of folders that hold some of the files but not all, the fullest first. */
function listFolders(files: readonly ListedFile[]): string[] {
  const names = files.flatMap(({ name }) => [...new Set(readFolders(name).folders)]);
  return [...grouped(names, (name) => name)]
    .filter(([, { length }]) => length < files.length)
    .toSorted(([, one], [, other]) => other.length - one.length)
    .map(([name]) => name);
}

const isUsual = (folder: string): boolean =>
  usualWords.some((words) => words.test(wordsOf(folder)));

/** Finds the two names of folders that divide the files, at any depth. Usual names come first. */
function findTwoFolders(files: readonly ListedFile[]): Both<string> | undefined {
  const fullest = listFolders(files)
    .slice(0, 8)
    .map((name) => ({ name, files: new Set(inFolder(files, name)) }));
  const dividing = fullest.flatMap((one, index) =>
    fullest
      .slice(index + 1)
      .filter((other) => one.files.size + other.files.size >= most * files.length)
      .filter((other) => ![...other.files].some((file) => one.files.has(file)))
      .map((other) => [one.name, other.name].toSorted() as [string, string]),
  );
  return dividing.find((both) => both.some(isUsual)) ?? dividing[0];
}

/** Puts the input first, by the recipe's names or the usual ones. Undefined if neither tell. */
function orderByNames(folders: Both<string>, names: Both<string>): Both<string> | undefined {
  const rankOf = (folder: string): number =>
    names.includes(folder)
      ? 2 * (2 * names.indexOf(folder) - 1)
      : Number(usualWords[1].test(wordsOf(folder))) - Number(usualWords[0].test(wordsOf(folder)));
  const [first, second] = mapBoth(folders, rankOf);
  if (first === second) return undefined;
  return first < second ? folders : [folders[1], folders[0]];
}

/** In super-resolution, the smaller images are the input. */
function orderBySize(folders: Both<string>, { files, extentOf, matching }: SidesSearch) {
  const [first, second] = mapBoth(folders, (name) => extentOf(inFolder(files, name)[0]!).width);
  return matching !== 'unpaired' && second < first ? ([folders[1], folders[0]] as const) : folders;
}

/** Reads `--fields`, which may name one side or both. Undefined without that flag. */
function readNamedSides(
  { fields, names, files, path }: SidesSearch,
  found: Both<string> | undefined,
): { half: (typeof halves)[number] } | { folders: Both<string> } | undefined {
  if (fields === undefined) return undefined;
  const folders = listFolders(files);
  const named: (string | undefined)[] = [undefined, undefined];
  const example = `--fields ${names[0]}=${found?.[0] ?? 'left'},${names[1]}=${found?.[1] ?? 'right'}`;
  for (const [field, value] of fields.split(',').map((pair) => pair.split('='))) {
    const side = names.includes(field!) ? names.indexOf(field!) : ['A', 'B'].indexOf(field!);
    if (side < 0)
      refuseData(
        `--fields: the recipe reads ${names.join(' and ')}, not '${field}'. Give ${example}.`,
      );
    const name = readFolders(`${value!.replaceAll('\\', '/')}/`)
      .folders.at(-1)
      ?.toLowerCase();
    named[side] =
      [...folders, ...halves].find((each) => each.toLowerCase() === name) ??
      refuseData(
        `--fields: '${value}' names no folder of one side in ${path}${folders.length === 0 ? '' : `, which has ${nameFirst(folders, 8)}`}. Name two folders, or the halves of each file: ${example}.`,
      );
  }
  const given = named.filter((name) => name !== undefined);
  const areHalves = given.every((name) => !folders.includes(name));
  const others = areHalves ? halves : found?.includes(given[0]!) ? found : [];
  const [first, second] = named.map((name) => name ?? others.find((each) => each !== given[0]));
  if (first === undefined || second === undefined || first === second)
    refuseData(`--fields ${fields} must name two different sides, as ${example} does.`);
  return areHalves ? { half: first as (typeof halves)[number] } : { folders: [first, second] };
}

function asHalves(first: (typeof halves)[number], { matching }: SidesSearch): Sides {
  return {
    sides: [{ half: first }, { half: first === 'left' ? 'right' : 'left' }],
    isPaired: matching !== 'unpaired',
    isTestPaired: true,
    isOrderGuessed: false,
  };
}

function asFolders(folders: Both<string>, isOrderGuessed: boolean, search: SidesSearch): Sides {
  const { files, matching, path } = search;
  const [training, test] = splitFiles(files);
  const empty = folders.find((folder) => inFolder(training, folder).length === 0);
  if (empty !== undefined)
    refuseData(`${path} has no training images in a folder '${empty}'. Add some, or name another.`);
  const share = matchedShare(training, folders);
  if (matching === 'paired' && share < 0.5) {
    const { unmatched } = matchSides(training, withAffixes(training, folders), true);
    refuseData(
      `The recipe trains on pairs, but ${unmatched.length} of the images in ${path} have no partner of the same name in ${folders.join(' and ')}: ${nameFirst(
        unmatched.map(({ name }) => name),
        4,
      )}. Give each target the file name of its input, or train on unpaired images with --recipe cyclegan.`,
    );
  }
  const sides = withAffixes(share > 0 ? training : test, folders);
  const isPaired = matching === undefined ? share >= most : matching === 'paired';
  const isTestPaired = isPaired || matchedShare(test, folders) === 1;
  return { sides, isPaired, isTestPaired, isOrderGuessed };
}

/** The share of the two folders' files that have a partner. */
function matchedShare(files: readonly ListedFile[], folders: Both<string>): number {
  const { files: paired, unmatched } = matchSides(files, withAffixes(files, folders), true);
  return (2 * paired[0].length) / (2 * paired[0].length + unmatched.length) || 0;
}

/** Finds what the names of one side have in common, as `0001x2` beside `0001`, if that pairs more. */
function withAffixes(
  files: readonly ListedFile[],
  folders: Both<string>,
): [FolderSide, FolderSide] {
  const plain = mapBoth(folders, (folder) => ({ folder, prefix: '', suffix: '' }));
  const affixed = mapBoth(folders, (folder) => {
    const stems = inFolder(files, folder).map(stemOf);
    // Digits next to the shared part belong to it.
    const prefix = commonStart(stems).replace(/\d+$/, '');
    const suffix = reversed(commonStart(stems.map((stem) => reversed(stem.slice(prefix.length)))));
    return { folder, prefix, suffix: suffix.replace(/^\d+/, '') };
  });
  const countOf = (sides: typeof plain): number => matchSides(files, sides, true).files[0].length;
  return files.length > 2 && countOf(affixed) > countOf(plain) ? affixed : plain;
}

const reversed = (text: string): string => text.split('').toReversed().join('');

const commonStart = (texts: readonly string[]): string =>
  texts.reduce((start, text) => {
    let length = 0;
    while (length < start.length && start[length] === text[length]) length += 1;
    return start.slice(0, length);
  }, texts[0] ?? '');

function refuseOneSide({ files, path, names, extentOf }: SidesSearch): never {
  const folders = listFolders(splitFiles(files)[0]);
  const odd = files.find((file) => !isTwiceAsWide(extentOf(file)))!;
  const { width, height } = extentOf(odd);
  const [first, second] = names;
  return refuseData(
    folders.length > 1
      ? `The recipe reads two images in each sample, and ${path} has ${folders.length} folders: ${nameFirst(folders, 8)}. Name two of them: --fields ${first}=${folders[0]},${second}=${folders[1]}.`
      : `The recipe reads two images in each sample, and ${path} has one folder, in which ${odd.name} has ${width} x ${height} pixels. Put the images into two folders, such as trainA and trainB. If each file holds two images side by side, add --fields ${first}=left,${second}=right.`,
  );
}
