/** Chooses the two sides of image-to-image data, or refuses with the flags that would read it. */
import { nameFirst, shellWord } from '@lockstep/shared';
import type { PairRequest } from '../common/data-request.ts';
import type { ListedFile } from '../common/file-list.ts';
import { refuseData } from '../common/refuse-data.ts';
import { counted } from '../common/wording.ts';
import type { Extent } from '../images/formats/format.ts';
import type { Both, PairSet } from '../layouts/pair-set.ts';
import type { PairLayout } from '../specs/pairs.ts';
import {
  countOf,
  createPairingTrial,
  directionOf,
  isDirectionSure,
  listFolders,
  listPairings,
  listWords,
  type Pairing,
  rankPairings,
  roleOf,
  type TryPairing,
  withAffixes,
} from './infer-pairings.ts';
import { areProportional, findScaleChoices, fitSizes, isTurned } from './infer-scale.ts';
import {
  fieldsFor,
  mapBoth,
  matchSides,
  readFolders,
  restName,
  selectSide,
  type Selector,
  splitFiles,
  splitFolders,
} from './match-pairs.ts';

export interface SidesSearch extends PairRequest {
  readonly path: string;
  /** `--fields`. */
  readonly fields: string | undefined;
  readonly files: readonly ListedFile[];
  /** The files by which the sides are found: those of the training split, if folders tell it. */
  readonly training: readonly ListedFile[];
  /** Whether all images are scaled to one size. */
  readonly areScaled: boolean;
  readonly extentOf: (file: ListedFile) => Extent;
}
type Search = SidesSearch & { readonly tryPairing: TryPairing };

type Sides = Pick<PairLayout, 'sides' | 'isPaired' | 'isOrderGuessed'>;

/** The share of the images that two domains must hold, or of their names that must match. */
const most = 0.9;
/** The most pairings that a refusal offers. */
const mostOffered = 8;

/** Throws `data-invalid` if the files have no two sides that suit the recipe, or several. */
export function inferSides(given: SidesSearch): Sides {
  const search = { ...given, tryPairing: createPairingTrial(given.files) };
  const { fields, training, matching } = search;
  if (fields !== undefined) return readNamedSides(search, fields);
  const domains = findDomains(training);
  if (domains !== undefined && matching !== 'paired')
    return asSides(orient(asDomains(domains, search), search), search);
  const plain = domains && findPlainPairing(domains, search);
  if (plain !== undefined) return asSides(plain, search);
  const { ranked, isClear } = findPairings(search);
  const [best] = ranked;
  if (best !== undefined && isClear && shareOf(best, search) >= 1 / 3) return asSides(best, search);
  if (best === undefined && areWide(search) && !domains?.some(isUsual))
    return asHalves('left', search);
  if (best === undefined && domains !== undefined) refuseUnmatched(domains, search);
  return refuseData(
    `The recipe reads two images in each sample, and ${best === undefined ? `no word in the paths below ${search.path} tells inputs from targets` : `it is not clear which files in ${search.path} belong together`}. ${advise(search, ranked)}`,
  );
}

const isTwiceAsWide = ({ width, height }: Extent): boolean => width === 2 * height;
const areWide = ({ files, extentOf }: Search): boolean => files.map(extentOf).every(isTwiceAsWide);
const isUsual = ({ folder }: Selector): boolean => roleOf(folder) !== 0;
const swapped = <Item>([one, other]: Both<Item>): [Item, Item] => [other, one];

const selectBoth = (files: readonly ListedFile[], sides: Both<Selector>): Both<ListedFile[]> =>
  mapBoth(sides, (side, index) => selectSide(files, side, sides[1 - index]));

const extentsOf = (files: PairSet['files'], { extentOf }: SidesSearch): Both<Extent>[] =>
  files[0].map((input, row) => [extentOf(input), extentOf(files[1][row]!)]);

const fitsInSize = (files: PairSet['files'], search: SidesSearch): boolean =>
  search.matching === 'unpaired' || fitSizes(extentsOf(files, search), search.areScaled).isUsable;

/** The share of the training files that are on one of the two sides. */
const shareOf = ({ sides }: Pairing, { training }: Search): number =>
  selectBoth(training, sides).flat().length / training.length;

/** Two folders of partners need no search for rivals, which takes seconds in a large data set. */
function findPlainPairing(domains: Both<Selector>, search: Search): Pairing | undefined {
  const { training, names, tryPairing } = search;
  const pairing = tryPairing(domains);
  if (pairing === undefined || pairing.sides[0].leadingWords !== undefined) return undefined;
  const isPlain =
    Math.abs(directionOf(pairing, names)) >= 2 ||
    (listFolders(training).length === 2 &&
      !listWords(training).some((word) => /^\D{2}/.test(word) && roleOf(word) !== 0));
  return isPlain && matchedShare(training, pairing.sides) >= most
    ? orient(pairing, search)
    : undefined;
}

/** Of several rivals, those whose sizes do not fit are kept only if none fit. */
function findPairings(search: Search): ReturnType<typeof rankPairings> {
  const all = listPairings(search.training, search.tryPairing)
    // Two of many scenes or clips may have files of the same names.
    .filter((each) => directionOf(each, search.names) !== 0 || shareOf(each, search) > 1 / 4)
    .map((each) => orient(each, search));
  const { ranked, isClear } = rankPairings(all, search.names);
  const fitting = ranked.filter(({ files }) => fitsInSize(files, search));
  return { ranked: isClear || fitting.length === 0 ? ranked : fitting, isClear };
}

/** Puts the input first: by the names, else the side with smaller images, else by the alphabet. */
function orient(pairing: Pairing, { names, matching, extentOf }: Search): Pairing {
  const { sides, files } = pairing;
  if (sides[0].leadingWords !== undefined) return pairing;
  const widths = mapBoth(files, ([file]) => (matching === 'unpaired' ? 0 : extentOf(file!).width));
  const labels = mapBoth(
    sides,
    ({ folder, word }) => word ?? (folder === splitFolders ? '' : folder),
  );
  const order =
    directionOf(pairing, names) || widths[1] - widths[0] || (labels[0] < labels[1] ? 1 : -1);
  return order > 0 ? pairing : { sides: swapped(sides), files: swapped(files) };
}

/** Two sides whose files need no partners. Those of the test split may have some. */
function asDomains(selectors: Both<Selector>, { files, tryPairing, matching }: Search): Pairing {
  const found = tryPairing(selectors) ?? createPairingTrial(splitFiles(files)[1])(selectors);
  const isKept =
    found !== undefined && (matching !== 'unpaired' || found.sides[0].leadingWords === undefined);
  return {
    sides: isKept ? found.sides : mapBoth(selectors, (each) => withAffixes(each, [])),
    files: selectBoth(files, selectors),
  };
}

function asSides(pairing: Pairing, { training, matching, names, fields }: Search): Sides {
  const { sides } = pairing;
  return {
    sides,
    isPaired:
      matching === undefined ? matchedShare(training, sides) >= most : matching === 'paired',
    isOrderGuessed: fields === undefined && !isDirectionSure(pairing, names),
  };
}

function asHalves(first: 'left' | 'right', { matching }: Search): Sides {
  return {
    sides: [{ half: first }, { half: first === 'left' ? 'right' : 'left' }],
    isPaired: matching !== 'unpaired',
    isOrderGuessed: false,
  };
}

/** The share of the two sides' files that have a partner. */
export function matchedShare(files: readonly ListedFile[], sides: PairLayout['sides']): number {
  const { files: paired, unmatched } = matchSides(files, sides, true);
  return (2 * paired[0].length) / (2 * paired[0].length + unmatched.length) || 0;
}

/**
 * Says why images that are read one by one look like image-to-image data, with the recipe for it.
 * Undefined if they do not.
 */
export function recognizePairs(
  files: readonly ListedFile[],
  extents: readonly Extent[],
): { readonly why: string; readonly isPaired: boolean } | undefined {
  const [training] = splitFiles(files);
  const domains = findDomains(training);
  if (domains?.every(isUsual)) {
    const pairing = createPairingTrial(training)(domains);
    return {
      why: `The folders ${domains[0].folder} and ${domains[1].folder} look like two sides of a translation`,
      isPaired: pairing !== undefined && matchedShare(training, pairing.sides) >= most,
    };
  }
  return extents.every(isTwiceAsWide)
    ? { why: 'Each image is twice as wide as high, as a pair side by side is', isPaired: true }
    : undefined;
}

/** Finds two names of folders that divide this share of the files. Usual names come first. */
function findDomains(files: readonly ListedFile[], share = most): Both<Selector> | undefined {
  const fullest = listFolders(files)
    .slice(0, 8)
    .map((folder) => ({ folder, files: new Set(selectSide(files, { folder })) }));
  const dividing = fullest.flatMap((one, index) =>
    fullest
      .slice(index + 1)
      .filter((other) => one.files.size + other.files.size >= share * files.length)
      .filter((other) => ![...other.files].some((file) => one.files.has(file)))
      .map((other) =>
        mapBoth(one.folder < other.folder ? [one, other] : [other, one], ({ folder }) => ({
          folder,
        })),
      ),
  );
  return dividing.find((both) => both.some(isUsual)) ?? dividing[0];
}

/** Lists what a value of `--fields` can stand for: a folder, a path of two, a word, or the rest. */
function selectorsNamed(value: string, { training }: Search): Selector[] {
  const among = (known: readonly string[], name = ''): string[] =>
    known.includes(name)
      ? [name]
      : known.filter((each) => each.toLowerCase() === name.toLowerCase());
  const { folders: path, part } = readFolders(`${value.replaceAll('\\', '/').replace(/\/$/, '')}/`);
  const known = listFolders(training);
  const last = among(known, path.at(-1));
  const nested = among(known, path.at(-2)).flatMap((above) =>
    last.map((each) => `${above}/${each}`),
  );
  return [
    ...[...last, ...nested, ...(part !== undefined && path.length === 0 ? [splitFolders] : [])].map(
      (folder) => ({ folder }),
    ),
    ...among(listWords(training), value).map((word) => ({ folder: '', word })),
    ...(value === restName ? [{ folder: '' }] : []),
  ];
}

/** Reads `--fields`, which may name one side or both. */
function readNamedSides(search: Search, fields: string): Sides {
  const { names, path, training, matching, tryPairing } = search;
  const refuse = (problem: string): never =>
    refuseData(`--fields ${fields}: ${problem}. ${advise(search, findPairings(search).ranked)}`);
  const values: [string | undefined, string | undefined] = [undefined, undefined];
  for (const [field, value] of fields.split(',').map((pair) => pair.split('='))) {
    const side = names.includes(field!) ? names.indexOf(field!) : ['A', 'B'].indexOf(field!);
    if (side < 0) refuse(`the recipe reads ${names.join(' and ')}, not '${field}'`);
    values[side] = value;
  }
  const named = mapBoth(values, (value) =>
    value === undefined ? undefined : selectorsNamed(value, search),
  );
  const options = combine(
    named[0] ?? partnersOf(named[1]!, search),
    named[1] ?? partnersOf(named[0]!, search),
    training,
  );
  const pairing = options.map(tryPairing).find(Boolean);
  if (pairing !== undefined) return asSides(pairing, search);
  const spelled = values.map((value = '') => value.toLowerCase()).join();
  if (!named.flat().some((selector) => selector?.folder)) {
    if (['left,right', 'left,', ',right'].includes(spelled)) return asHalves('left', search);
    if (['right,left', 'right,', ',left'].includes(spelled)) return asHalves('right', search);
  }
  const unknown = values.find((_, side) => named[side]?.length === 0);
  const folders = listFolders(training);
  if (unknown !== undefined && values[0] !== values[1])
    refuse(
      `'${unknown}' is no folder of training images, and no word in their names, in ${path}${folders.length === 0 ? '' : `, which has ${nameFirst(folders, 8)}`}`,
    );
  const [selectors] = options;
  if (selectors === undefined) return refuse('this must name two different sides');
  if (matching !== 'paired') return asSides(asDomains(selectors, search), search);
  return findPairings(search).ranked.length === 0
    ? refuseUnmatched(selectors, search)
    : refuse('most of these images have no partner of the same name');
}

/** All combinations of two sides that both have files, and share none. */
function combine(
  inputs: readonly Selector[],
  targets: readonly Selector[],
  files: readonly ListedFile[],
): Both<Selector>[] {
  return inputs
    .flatMap((input) => targets.map((target): Both<Selector> => [input, target]))
    .filter((sides) => {
      const both = selectBoth(files, sides);
      return (
        both.every(({ length }) => length > 0) && new Set(both.flat()).size === both.flat().length
      );
    });
}

/** The other side for one that `--fields` names alone. None if there are several. */
function partnersOf(named: readonly Selector[], search: Search): Selector[] {
  const isNamed = (side: Selector): boolean =>
    named.some(({ folder, word }) => folder === side.folder && word === side.word);
  const domains = findDomains(search.training);
  const known = domains?.some(isNamed)
    ? [domains]
    : findPairings(search).ranked.map(({ sides }) => sides);
  const partners = known
    .filter((sides) => sides.some(isNamed))
    .flatMap((sides) => sides.filter((side) => !isNamed(side)));
  return partners.length === 1 ? partners : [];
}

/** Offers the pairings that their `--fields` was seen to give, or else other ways to two sides. */
function advise(search: Search, ranked: readonly Pairing[]): string {
  const { names, training, matching, tryPairing } = search;
  const offers = ranked.slice(0, mostOffered).flatMap(({ sides }) => {
    const fields = fieldsFor(names, sides);
    const [inputs, targets] = fields
      .split(',')
      .map((pair) => selectorsNamed(pair.split('=')[1] ?? '', search));
    const tried = combine(inputs!, targets!, training).map(tryPairing).find(Boolean);
    if (tried === undefined) return [];
    const { files } = tried;
    const fits = fitsInSize(files, search);
    if (!fits && !extentsOf(files, search).every(areProportional)) return [];
    return `--fields ${shellWord(fields)}${fits ? '' : ' --picture-size 256'} (${counted(countOf(tried), 'pair')}, such as ${files[0][0]!.name} and ${files[1][0]!.name})`;
  });
  const ofHalves = `If each file holds two images side by side, give --fields ${names[0]}=left,${names[1]}=right.`;
  if (offers.length > 0)
    return `Name the input and the target: ${offers.join('; or ')}.${areWide(search) ? ` ${ofHalves}` : ''}`;
  const domains = matching === 'paired' ? undefined : findDomains(training, 0);
  return domains === undefined
    ? `Put the images into two folders, such as trainA and trainB${matching === 'paired' ? ', with the same name and size for partners' : ''}, or name two that you have with --fields. ${ofHalves}`
    : `For unpaired images, name two of the folders ${nameFirst(listFolders(training), 8)}: --fields ${shellWord(fieldsFor(names, domains))}.`;
}

function refuseUnmatched(selectors: Both<Selector>, { training, path }: Search): never {
  const { unmatched } = matchSides(
    training,
    mapBoth(selectors, (each) => withAffixes(each, [])),
    true,
  );
  const examples = nameFirst(
    unmatched.map(({ name }) => name),
    4,
  );
  return refuseData(
    `The recipe trains on pairs, but ${unmatched.length} of the images in ${path} have no partner of the same name: ${examples}. Give each target the file name of its input, or train on unpaired images with --recipe cyclegan.`,
  );
}

/**
 * Returns the inputs whose targets do not fit them in size. Throws `data-invalid` if these are
 * many: a crop must show the same place in both images.
 */
export function findMisfits(
  files: PairSet['files'],
  sides: PairLayout['sides'],
  search: SidesSearch,
): string[] {
  const extents = extentsOf(files, search);
  const { misfits, isUsable } = fitSizes(extents, search.areScaled);
  if (isUsable) return misfits.map((row) => files[0][row]!.name);
  const row = misfits.find((each) => isTurned(extents[each]!)) ?? misfits[0]!;
  const [input, target] = mapBoth(
    extents[row]!,
    ({ width, height }, side) => `${files[side][row]!.path} has ${width} x ${height} pixels`,
  );
  const advice = isTurned(extents[row]!)
    ? 'One of the two is turned, perhaps by an EXIF tag that the other lacks: rotate it'
    : adviseOnSizes(files, sides, search);
  return refuseData(
    `${input}, but its target ${target}, and ${misfits.length} of ${counted(extents.length, 'pair')} do not fit. Each target must have the size of its input, or all the same whole multiple of it. ${advice}.`,
  );
}

function adviseOnSizes(
  files: PairSet['files'],
  sides: PairLayout['sides'],
  search: SidesSearch,
): string {
  const extents = extentsOf(files, search);
  if (fitsInSize(swapped(files), search))
    return `Give the smaller images as the input: --fields ${shellWord(fieldsFor(search.names, swapped(sides)))}`;
  const scales = findScaleChoices(files, extents).map(
    ({ pattern, scale, count }) =>
      `--include ${shellWord(pattern)} (${counted(count, 'pair')} with the factor ${scale})`,
  );
  if (scales.length > 0) return `Choose one scale: ${scales.join('; or ')}`;
  if (!extents.every(areProportional))
    return 'Their proportions differ, so crop both to the same view';
  const { scale = 1 } = fitSizes(extents, false);
  return scale > 1
    ? 'Put the pairs of each factor into a folder of their own, and give one of these as --data'
    : 'For a model that does not enlarge, scale both to one size with --picture-size 256';
}
