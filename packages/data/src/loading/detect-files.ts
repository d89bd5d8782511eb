/**
 * Decides which files below `--data` are the data, and says which are left out. Layouts of samples
 * are decided in `layouts/layout.ts`.
 */
import { stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { LockstepError } from '@lockstep/shared';
import { z } from 'zod';
import { archivesToOpen, withArchives } from '../archives/open-archives.ts';
import { createUnpack } from '../archives/unpack.ts';
import { isIdx } from '../arrays/idx-dataset.ts';
import { adviceToRead } from '../common/cache.ts';
import type { DataChoices, MediumChoices } from '../common/data-request.ts';
import {
  baseOf,
  bytesOf,
  commonFolder,
  type FileList,
  filesOf,
  folderOf,
  listedFile,
  type ListedFile,
  matching,
  withoutEnding,
} from '../common/file-list.ts';
import {
  adviceOn,
  isAbout,
  isAnyPicture,
  isNetpbm,
  isOtherFormat,
  isOtherImage,
  isPicture,
  isTable,
} from '../common/file-kinds.ts';
import { refuseData, unreadable } from '../common/refuse-data.ts';
import { partIn, partOfFolder, testNamesFor } from '../common/split-names.ts';
import { refuseSeveralTables } from './split-files.ts';
import { keeps } from '../common/former-rules.ts';
import { type Decision, storedValue } from '../common/understanding.ts';
import { fileGroups, someFiles } from '../common/wording.ts';
import type { HeaderSummary } from '../images/headers.ts';
import { belongingTo } from '../layouts/belongings.ts';
import { layoutOf, type Survey, surveyOf } from '../layouts/layout.ts';
import { imageKind } from '../layouts/sample-kind.ts';
import type { SampleSets } from '../layouts/sample-set.ts';
import { type FoundMedia, surveyMedia } from '../media/find-media.ts';
import { checkNoMedia } from '../media/guess-medium.ts';
import { tablesAmong } from '../tables/tables-in-text.ts';
import type { Search } from '../text/text-files.ts';
import { findFile, findInFolder, findTexts, type FoundData, isArrays } from './detect-format.ts';
import { findFormerly } from './former.ts';

export interface DataSearch extends Search, DataChoices {
  /** Whether the recipe may read captions. */
  readonly readsCaptions: boolean;
  /** Undefined if the recipe does not learn music, sound or video. */
  readonly medium: MediumChoices | undefined;
}

/** Data with a file for each sample. */
export interface FoundSets extends SampleSets {
  readonly format: 'pictures' | 'sample-arrays';
  /** For images, once the unusable ones have been left out. */
  readonly trainingHeaders?: HeaderSummary;
}

export type UnderstoodData = (FoundData | FoundSets | FoundMedia) & {
  readonly decisions?: readonly Decision[];
};

const filesSchema = z.object({
  /** `whole`: texts, tables and arrays, whose files hold many samples each. */
  format: z.enum(['pictures', 'sample-arrays', 'media', 'whole']),
  /** The archives in the folder that are opened. */
  archives: z.array(z.string()),
  /** Whether there were PBM, PGM or PPM files among the images, and they count. */
  hasNetpbm: z.literal(true).optional(),
  /**
   * The files that are read, if they are few. Files that are put beside them later do not change a
   * run's data.
   */
  read: z.array(z.string()).optional(),
});
type Files = z.infer<typeof filesSchema>;
const mostStoredNames = 200;

/**
 * Finds a split of the data. `say` gets a sentence before archives are unpacked. Throws
 * `data-invalid` or `disk`.
 */
export async function understandData(
  search: DataSearch,
  say?: (sentence: string) => void,
): Promise<UnderstoodData> {
  const option = (['labels', 'captions', 'splits'] as const).find(
    (name) => search[name] !== undefined,
  );
  if (option === undefined) return findAny(search, say);
  const found = await findAny({ ...search, wanted: search.wanted ?? 'pictures' }, say);
  if ('train' in found) return found;
  return refuseData(
    `--${option} is for data with a file for each sample, and ${search.path} holds texts, tables or arrays. Drop it.`,
  );
}

async function findAny(
  search: DataSearch,
  say: ((sentence: string) => void) | undefined,
): Promise<UnderstoodData> {
  const facts = await stat(search.path).catch((cause: unknown) => unreadable(search.path, cause));
  if (keeps(search.understood, 'searchesShallowly'))
    return facts.isDirectory() ? findFormerly(search) : findFile(search);
  const unpack = createUnpack(say);
  const wantsMedia = search.medium !== undefined && !keeps(search.understood, 'surveysImagesAlone');
  const [given] = facts.isFile()
    ? await archivesToOpen(
        [listedFile(basename(search.path), search.path)],
        search.wanted,
        wantsMedia,
      )
    : [];
  if (given === undefined && !facts.isDirectory()) {
    const files = [listedFile(basename(search.path), search.path)];
    const alone = facts.isFile()
      ? await findMedia(
          { path: dirname(search.path), files, empty: [], unreadable: new Map() },
          search,
          [],
        )
      : undefined;
    if (alone === undefined) await checkNoMedia(search.path, files);
    return alone ?? findFile(search);
  }

  const stored = storedValue(search.understood, 'files', filesSchema);
  const outer = without(
    await search.listings.files(given === undefined ? search.path : await unpack(given)),
    search.exclude,
  );
  // `--include` may name archives, or files in them.
  const isIncluded = matching(search.include ?? '*');
  const included = outer.files.filter(({ name }) => isIncluded(name));
  const named = included.length > 0 ? included : outer.files;
  const archives = stored
    ? outer.files.filter(({ name }) => stored.archives.includes(name))
    : await archivesToOpen(named, search.wanted, wantsMedia);
  const list = only(
    without(
      await withArchives(outer, archives, unpack, search.listings, wantsMedia),
      search.exclude,
    ),
    search,
  );
  const value = { archives: archives.map(({ name }) => name) };

  const ofMedium = await findMedia(list, search, value.archives);
  if (ofMedium !== undefined) return ofMedium;
  const samples = await findSamples(list, search, archives.length > 0, stored);
  if (samples !== undefined) {
    const { format, survey } = samples;
    const hasNetpbm =
      format === 'pictures' &&
      (stored ? stored.hasNetpbm : list.files.some(({ name }) => isNetpbm(name)));
    return {
      format,
      ...setsOf(survey, search, { ...value, format, ...(hasNetpbm && { hasNetpbm }) }),
    };
  }

  if (stored === undefined) checkNoOtherPictures(list.files, search.path);
  // Tables and texts beside an archive come before those in it, which are usually the same.
  const hasLoose = included.some(({ name }) =>
    /\.(txt|jsonl)$/i.test(name) ? !isAbout(baseOf(name)) : isTable(name),
  );
  const [archive, other] = hasLoose ? [] : archives;
  if (other !== undefined) {
    const best = archives.find(({ name }) => partIn(name) === 'train') ?? archive!;
    refuseData(
      `${search.path} has several archives: ${someFiles(archives)}. Name one: ${adviceToRead(best.path)}, or unpack them into one folder.`,
    );
  }
  const { files } = archive === undefined ? only(outer, search) : list;
  const [path, prefix] =
    archive === undefined ? [outer.path, ''] : [await unpack(archive), `${archive.name}/`];
  const followed = files.filter(
    ({ name }) => name.startsWith(prefix) && (stored?.read?.includes(name) ?? true),
  );
  const { found, paths } = await findWhole(
    { ...search, path },
    followed.map((file) => ({ ...file, name: file.name.slice(prefix.length) })),
  );
  // An IDX file may have been unpacked into a folder of its name.
  const read = files.filter((file) => paths.has(file.path) || paths.has(dirname(file.path)));
  const names = read.length > mostStoredNames ? {} : { read: read.map(({ name }) => name) };
  return {
    ...found,
    decisions: [onFiles(files, read, { ...value, format: 'whole', ...names })],
  };
}

function without(list: FileList, exclude: string | undefined): FileList {
  if (exclude === undefined) return list;
  const isOut = matching(exclude);
  const unreadable = new Map([...list.unreadable].filter(([name]) => !isOut(name)));
  return {
    ...list,
    files: list.files.filter(({ name }) => !isOut(name)),
    empty: list.empty.filter((name) => !isOut(name)),
    unreadable,
  };
}

function only(list: FileList, { include, path }: DataSearch): FileList {
  if (include === undefined) return list;
  const isIn = matching(include);
  const files = list.files.filter(({ name }) => isIn(name));
  if (files.length === 0)
    refuseData(
      `--include ${include} names none of the files in ${path}: ${someFiles(list.files)}.`,
    );
  return { ...list, files, empty: list.empty.filter(isIn) };
}

/**
 * Refuses data that is mostly images of a format that is not read: the tables beside them only
 * describe them.
 */
function checkNoOtherPictures(files: readonly ListedFile[], path: string): void {
  const unread = files.filter(({ name }) => isOtherImage(name));
  if (2 * bytesOf(unread) > bytesOf(files))
    refuseData(
      `${path} holds images in a format that is not read: ${someFiles(unread)}. ImageMagick converts them: mogrify -format png FILE.`,
    );
}

const isNpy = (name: string): boolean => /\.npy$/i.test(name);

const seeing = (search: Search, files: readonly ListedFile[]): Search => {
  const paths = new Set(files.map(({ path }) => path));
  return { ...search, isVisible: (path) => paths.has(path) };
};

/**
 * Finds the medium that the recipe needs or, while there is no recipe, the one that the files
 * are. `archives`: those that were opened.
 */
async function findMedia(
  list: FileList,
  search: DataSearch,
  archives: string[],
): Promise<UnderstoodData | undefined> {
  const { medium: needed, table } = search;
  const isTableAsked = needed?.kind === undefined && table?.isPreferred === true;
  if (needed === undefined || (isTableAsked && list.files.some(({ name }) => isTable(name))))
    return undefined;
  const found = await surveyMedia(list, needed.kind, search);
  if (found === undefined) return undefined;
  const { medium, survey } = found;
  // Tokens are continued whatever their class, so their folders are mere albums.
  const labels = search.labels ?? (medium.tokensOf === undefined ? undefined : 'none');
  const sets = setsOf(survey, { ...search, labels }, { archives, format: 'media' });
  return { format: 'media', kind: medium.kind, ...sets };
}

/** The splits of surveyed samples of any kind, with all decisions about them. */
function setsOf(
  survey: Survey,
  search: DataSearch,
  value: Files,
): SampleSets & { readonly decisions: readonly Decision[] } {
  const readsCaptions = search.readsCaptions && value.format === 'pictures';
  const { train, test, read, decisions } = layoutOf(survey, search, readsCaptions);
  const files = onFiles(survey.list.files, filesOf(read), value, survey);
  return { train, test, decisions: [files, ...decisions] };
}

/**
 * Looks for data with a file for each sample. `isUnpacked`: whether archives were opened. `stored`:
 * what a stored run has found.
 */
async function findSamples(
  list: FileList,
  search: DataSearch,
  isUnpacked: boolean,
  stored: Files | undefined,
) {
  if (stored?.format === 'whole' || stored?.format === 'media') return undefined;
  const isImage = stored === undefined || stored.hasNetpbm ? isAnyPicture : isPicture;
  const surveyAs = async (format: FoundSets['format']) => ({
    format,
    survey: await surveyOf(
      list,
      list.files.filter(({ name }) => (format === 'pictures' ? isImage : isNpy)(name)),
      imageKind,
      search,
    ),
  });
  if (stored !== undefined) return surveyAs(stored.format);
  if (list.files.some(({ name }) => isImage(name))) {
    const texts = isUnpacked
      ? undefined
      : await findTexts(seeing({ ...search, path: list.path, split: 'train' }, list.files));
    if (texts !== undefined && !texts.paths.every((path) => isAbout(basename(path))))
      return undefined;
    const pictures = await surveyAs('pictures');
    if (arePicturesTheData(pictures.survey, search, isUnpacked)) return pictures;
  }
  return areArraysSamples(list.files.filter(({ name }) => isNpy(name)))
    ? surveyAs('sample-arrays')
    : undefined;
}

/** Images may merely illustrate the tables or arrays beside them. */
function arePicturesTheData(
  { list, samples, annotations }: Survey,
  { wanted }: Search,
  isUnpacked: boolean,
): boolean {
  const stems = new Set(samples.map(({ name }) => withoutEnding(name)));
  const others = list.files.filter(({ name }) => !stems.has(withoutEnding(name)));
  const arrays = others.filter(({ name }) => isArrays(baseOf(name)));
  const tables = others.filter(({ name }) => isTable(name));
  if (wanted === 'numbers' && arrays.length + tables.length > 0) return false;
  if (annotations.found.some(({ rows, firstName = '' }) => rows.length > 0 || isPicture(firstName)))
    return true;
  if (
    arrays.some(({ name }) => !name.includes('/') && !/\.npz$/i.test(name)) ||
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

/**
 * Finds texts, or else the tables or arrays, however deep they lie. `paths`: the files of both
 * splits.
 */
async function findWhole(
  search: DataSearch,
  files: readonly ListedFile[],
): Promise<{ found: FoundData; paths: Set<string> }> {
  const data = files
    .map(({ name }) => name)
    .filter((name) => isArrays(baseOf(name)) || isTable(name));
  const folders = data.length === 0 ? [] : commonFolder(data).split('/').slice(0, -1);
  const end = folders.findIndex((name) => partOfFolder(name) !== undefined || isIdx(name));
  const path = join(search.path, ...folders.slice(0, end < 0 ? undefined : end));
  const npz = data.filter((name) => /\.npz$/i.test(name));
  const isSpread = npz.some(
    (name) => folderOf(name) !== folderOf(npz[0]!) && partIn(name) === undefined,
  );
  if (isSpread && npz.length === data.length && data.every((name) => name.includes('/')))
    refuseData(
      `${search.path} has .npz files in several folders. If each is a sample, save it with numpy.save, as .npy; otherwise give --data one of them.`,
    );
  // A README is the data only if there is nothing else, or if `--include` names it.
  const others = files
    .filter(({ name }) => !isAbout(baseOf(name)))
    .toSorted((one, other) => other.size - one.size);
  const table =
    data.length === 0 && search.wanted !== 'text'
      ? await tableByContent(search, others)
      : undefined;
  const find = async (split: Search['split']): Promise<FoundData> => {
    if (table !== undefined)
      return findFile({ ...search, split, path: table, wanted: search.wanted ?? 'numbers' });
    const own = seeing(
      { ...search, split },
      others.length === 0 || search.include !== undefined ? files : others,
    );
    const texts = await findTexts(own);
    if (texts !== undefined) return { format: 'text', texts };
    if (data.length === 0) await checkNoMedia(search.path, others);
    if (data.length === 0 && others.length > 0) refuseUnread(search.path, others);
    const rows = (await areTablesTexts(own, files))
      ? await findTexts({ ...own, wanted: 'text' })
      : undefined;
    return rows?.paths.every(isTable) !== true
      ? findInFolder({ ...own, path: folders.length === 0 ? search.path : path })
      : { format: 'text', texts: rows };
  };
  const found = await find(search.split);
  const other = await find(search.split === 'train' ? 'test' : 'train').catch((error: unknown) => {
    if (error instanceof LockstepError) return undefined;
    throw error;
  });
  return { found, paths: new Set([...pathsOf(found), ...pathsOf(other)]) };
}

/** `files`: the largest first. */
function refuseUnread(path: string, files: readonly ListedFile[], more = ''): never {
  refuseData(
    `${path} has no data that can be read, but ${someFiles(files)}. ${adviceOn(files[0]!.name)}.${more}`,
  );
}

/**
 * The training split's table, if only its content tells that it is one. Texts beside a data set of
 * another format merely describe it.
 */
async function tableByContent(
  { path, understood }: Search,
  files: readonly ListedFile[],
): Promise<string | undefined> {
  const unread = files.filter(({ name }) => isOtherFormat(name));
  const others = files.filter(({ name }) => !isOtherFormat(name));
  const tables = (await tablesAmong(others, understood)).map((file) => file.path);
  if (tables.length === 0 && understood === undefined && bytesOf(unread) > bytesOf(others))
    refuseUnread(
      path,
      unread,
      others.length === 0 ? '' : ' If the data is text beside it, give --recipe gpt.',
    );
  const training = tables.filter(
    (each) => !tables.flatMap(testNamesFor).includes(basename(each).toLowerCase()),
  );
  return training.length > 1 ? refuseSeveralTables(path, training) : training[0];
}

/**
 * Whether a folder holds tables alone, and the largest would be read as texts if `--data` named it.
 */
async function areTablesTexts(search: Search, files: readonly ListedFile[]): Promise<boolean> {
  const [largest] = files
    .filter(({ name }) => isTable(name))
    .toSorted((one, other) => other.size - one.size);
  if (
    search.wanted !== undefined ||
    largest === undefined ||
    files.some(({ name }) => isArrays(baseOf(name)))
  )
    return false;
  return (await findFile({ ...search, path: largest.path, split: 'train' })).format === 'text';
}

const pathsOf = (found: FoundData | undefined): readonly string[] =>
  found?.format === 'text' ? found.texts.paths : (found?.paths ?? []);

/** The companions in a `survey` have a decision of their own. */
function onFiles(
  all: readonly ListedFile[],
  read: readonly ListedFile[],
  value: Files,
  survey?: Survey,
): Decision {
  const known = new Set([...read, ...filesOf([...(survey?.companions.values() ?? [])].flat())]);
  const leftOut = all.filter((file) => !known.has(file));
  const data = leftOut.filter(({ name }) => !isAbout(baseOf(name)));
  // What belongs to a medium's samples is not lost: transcripts, thumbnails, performances.
  const belongings = belongingTo(value.format === 'media' ? survey!.samples : [], data);
  const isWarning = bytesOf(data.filter((file) => !belongings.has(file))) > bytesOf(read);
  const rest =
    leftOut.length === 0
      ? ''
      : ` ${isWarning ? 'More than that is left out' : 'Left out'}: ${someFiles(leftOut)}.`;
  return {
    topic: 'files',
    option: '--include, --exclude',
    value,
    isWarning,
    isObvious: value.format === 'whole' && leftOut.length === 0,
    summary: `Files: ${someFiles(read)}.${rest}`,
    details: [
      ...fileGroups(read).map((group) => `read: ${group}`),
      ...fileGroups(leftOut).map((group) => `left out: ${group}`),
    ],
  };
}
