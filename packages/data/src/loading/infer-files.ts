/**
 * Decides which files below `--data` are the data: media, images, arrays of a sample each, or else
 * texts, tables or arrays.
 */
import { basename } from 'node:path';
import { archivesToOpen, withInnerArchives } from '../archives/infer-archives.ts';
import {
  isAbout,
  isAnyImage,
  isImage,
  isNetpbm,
  isNpy,
  isNpz,
  isParquet,
  isTable,
} from '../common/file-kinds.ts';
import {
  baseOf,
  bytesOf,
  type FileList,
  folderOf,
  listedFile,
  type ListedFile,
  matching,
  withoutEnding,
} from '../common/file-list.ts';
import { refuseData } from '../common/refuse-data.ts';
import { partIn, partOfFolder } from '../common/split-names.ts';
import { someFiles } from '../common/wording.ts';
import { readsCaptions } from '../images/caption-field.ts';
import type { FileInventory } from '../layouts/file-inventory.ts';
import { inferLayout } from '../layouts/infer-layout.ts';
import { checkNoMedia, guessMedium } from '../media/infer-medium.ts';
import { mediumNamed } from '../media/recipe-medium.ts';
import { holdClasses } from '../pixels/infer-class-arrays.ts';
import type { LayoutSpec } from '../specs/layouts.ts';
import { findTexts, isArrays } from './infer-format.ts';
import { type Search, seeing } from './infer-search.ts';
import { checkNoOtherImages, inferOneFile, inferSplits } from './infer-splits.ts';
import { encodedAs } from '../specs/rows.ts';
import { checkEncodings, inferSurvey } from './infer-survey.ts';
import { isPlainFile, listData } from './list-data.ts';
import type { GuessedFiles } from './reader.ts';
import type { Candidates, Selection } from './spec.ts';

/**
 * It is asked before there is a recipe and after, since a recipe may want other files of a mixed
 * folder. Throws `data-invalid` or `disk`.
 */
export async function inferFiles(search: Search): Promise<GuessedFiles> {
  const { path, folders, include, exclude, splits, labels, captions, groupBy, holdOut } = search;
  const flags = [path, folders, include, exclude, splits, labels, captions, groupBy, holdOut];
  // Once images or media have been described to a recipe, they stay its data.
  const known = search.listings.once(
    ['inferred', flags, search.wanted ?? 'pictures', search.medium?.kind],
    () => new Map<boolean, GuessedFiles>(),
  );
  const withCaptions = readsCaptions(search);
  const guessed = known.get(withCaptions) ?? (await inferByFlags(search));
  const { files } = guessed;
  const areImages = files.kind === 'samples' && files.candidates.format === 'images';
  if (areImages || search.medium?.kind !== undefined) known.set(withCaptions, guessed);
  // Images without captions are the same for a recipe that reads none.
  if (areImages && files.layout.captions === 'none') known.set(false, guessed);
  return guessed;
}

/**
 * `--captions`, `--splits` and `--labels` are a hint at sample files, and an error for other data,
 * except that `--labels` may name an array.
 */
async function inferByFlags(search: Search): Promise<GuessedFiles> {
  const flag = (['captions', 'splits', 'labels'] as const).find(
    (name) => search[name] !== undefined,
  );
  if (flag === undefined) return inferAny(search);
  const guessed = await inferAny({ ...search, wanted: search.wanted ?? 'pictures' });
  if (guessed.files.kind === 'samples' || flag === 'labels') return guessed;
  return refuseData(
    `--${flag} applies only to data with a file for each sample, but ${search.path} holds texts, tables or arrays. Drop the flag.`,
  );
}

async function inferAny(search: Search): Promise<GuessedFiles> {
  const { path, listings } = search;
  const selection = await inferSelection(search);
  const list = await listData(path, selection, listings);
  const isOneFile = await isPlainFile(path, selection.unpacksParquet);
  const selected = { selection, ...encodedAs(search.encoding) };
  const surveyAs: SurveyAs = (candidates) =>
    inferSurvey(path, { ...selected, candidates }, listings);
  const candidates =
    (await guessMedia(list, search, surveyAs)) ??
    (isOneFile ? undefined : await guessSamples(list, search, selection, surveyAs));
  if (candidates !== undefined) {
    const survey = await surveyAs(candidates);
    const files = { ...selected, candidates, dialects: survey.dialects };
    // A run that has begun goes on with what it has read.
    if (!('trainedTable' in search)) await checkEncodings(path, files, listings);
    return {
      files: { kind: 'samples', ...files, layout: inferLayoutOf(survey, candidates, search) },
    };
  }
  if (isOneFile) {
    await checkNoMedia(path, list.files);
    return inferOneFile(search);
  }
  checkNoOtherImages(list.files, path);
  return inferSplits(search, selection);
}

/** Decides which archives are opened. */
export async function inferSelection({
  path,
  include,
  exclude,
  wanted,
  medium,
  listings,
}: Search): Promise<Selection> {
  const wantsMedia = medium !== undefined;
  const file = listedFile(basename(path), path);
  const unpacksParquet =
    isParquet(path) &&
    (await isPlainFile(path, false)) &&
    (await archivesToOpen([file], wanted, wantsMedia)).length > 0;
  const selection = { include, exclude, unpacksParquet, archives: [] };
  if (await isPlainFile(path, unpacksParquet)) return selection;
  const { files } = await listData(path, { ...selection, include: undefined }, listings);
  // `--include` may name archives, or files in them.
  const isIncluded = matching(include ?? '*');
  const included = files.filter(({ name }) => isIncluded(name));
  const archives = await archivesToOpen(included.length > 0 ? included : files, wanted, wantsMedia);
  return { ...selection, archives: await withInnerArchives(archives, wantsMedia, listings) };
}

function inferLayoutOf(survey: FileInventory, candidates: Candidates, search: Search): LayoutSpec {
  // Tokens are continued whatever their class, so their folders are mere albums.
  const areTokens =
    candidates.format === 'media' && mediumNamed(candidates.medium).tokensOf !== undefined;
  const labels = search.labels ?? (areTokens ? 'none' : undefined);
  const withCaptions = candidates.format === 'images' && readsCaptions(search);
  return inferLayout(survey, { ...search, labels }, withCaptions);
}

type SurveyAs = (candidates: Candidates) => ReturnType<typeof inferSurvey>;

/** Finds the medium that the recipe needs or, while there is no recipe, the one that the files are. */
async function guessMedia(
  list: FileList,
  { medium: needed, table, captions }: Search,
  surveyAs: SurveyAs,
): Promise<Candidates | undefined> {
  const isAsked = needed?.kind !== undefined;
  const isTableAsked = !isAsked && table?.isPreferred === true;
  if (needed === undefined || (isTableAsked && list.files.some(({ name }) => isTable(name))))
    return undefined;
  const medium = isAsked ? mediumNamed(needed.kind) : await guessMedium(list);
  if (medium === undefined) return undefined;
  const { kind, nouns } = medium;
  const candidates = { format: 'media', medium: kind, isAsked } as const;
  if ((await surveyAs(candidates)).all.samples.length === 0) {
    const found = list.files.length === 0 ? 'is empty' : `has only ${someFiles(list.files)}`;
    refuseData(
      `The recipe learns ${kind}, and ${list.path} ${found}. Give --data a folder of ${nouns.source}s, or leave out --recipe.`,
    );
  }
  if (captions !== undefined)
    refuseData(
      `--captions applies only to images, but ${list.path} holds ${nouns.source}s. Drop --captions.`,
    );
  return candidates;
}

/** Looks for images, or for arrays with a file for each sample. */
async function guessSamples(
  { path, files }: FileList,
  search: Search,
  { archives }: Selection,
  surveyAs: SurveyAs,
): Promise<Candidates | undefined> {
  const isUnpacked = archives.length > 0;
  if (files.some(({ name }) => isAnyImage(name))) {
    const texts = isUnpacked ? undefined : await findTexts(seeing({ ...search, path }, files));
    if (texts !== undefined && !texts.paths.every((each) => isAbout(basename(each))))
      return undefined;
    const images = {
      format: 'images',
      hasNetpbm: files.some(({ name }) => isNetpbm(name)),
    } as const;
    if (areImagesTheData(await surveyAs(images), search, isUnpacked)) return images;
  }
  const arrays = files.filter(({ name }) => isNpy(name));
  return areArraysSamples(arrays) && !holdClasses(arrays) ? { format: 'sample-arrays' } : undefined;
}

/** Images may merely illustrate the tables or arrays beside them. */
function areImagesTheData(
  { list, all: { samples }, annotations }: FileInventory,
  { wanted }: Search,
  isUnpacked: boolean,
): boolean {
  const stems = new Set(samples.map(({ name }) => withoutEnding(name)));
  const others = list.files.filter(({ name }) => !stems.has(withoutEnding(name)));
  const arrays = others.filter(({ name }) => isArrays(baseOf(name)));
  const tables = others.filter(({ name }) => isTable(name));
  if (wanted === 'numbers' && arrays.length + tables.length > 0) return false;
  if (annotations.found.some(({ rows, firstName = '' }) => rows.length > 0 || isImage(firstName)))
    return true;
  if (
    arrays.some(({ name }) => !name.includes('/') && !isNpz(name)) ||
    bytesOf(arrays) > bytesOf(samples)
  )
    return false;
  const areFew = samples.length < 20 && bytesOf(tables) > 100 * samples.length;
  const areFar =
    !isUnpacked &&
    samples.every(({ name }) => name.split('/').length > 2 && partIn(folderOf(name)) === undefined);
  return (
    !areFew && !(wanted === undefined && areFar && tables.some(({ name }) => !name.includes('/')))
  );
}

/**
 * Whether each .npy file is one sample, as in folders by class. Otherwise each is a field, and
 * holds all samples.
 */
function areArraysSamples(files: readonly ListedFile[]): boolean {
  const folders = new Set(files.map(({ name }) => folderOf(name)));
  const classes = [...folders].filter(
    (folder) => partOfFolder(baseOf(folder.slice(0, -1))) === undefined,
  );
  const areAlike =
    new Set(files.map(({ size }) => size)).size === 1 || files.length > 8 * folders.size;
  return (classes.length > 1 && !folders.has('') && areAlike) || files.length > 64 * folders.size;
}
