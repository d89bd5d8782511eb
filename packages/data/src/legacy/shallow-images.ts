/**
 * How earlier versions found images, their classes and their captions, for the runs that they
 * began. Not to be improved.
 */
import { basename, dirname, extname, join, posix, relative } from 'node:path';
import type { FolderMeaning } from '../common/data-request.ts';
import { isImage } from '../common/file-kinds.ts';
import { type Folder, foldersBelow, foldersIn, readFolder } from '../common/folder.ts';
import { partFor, partOfFolder } from '../common/split-names.ts';
import { wholeText } from '../layouts/annotation-rows.ts';
import { wordsOfName } from '../layouts/file-names.ts';
import { areCaptions } from '../layouts/infer-captions.ts';
import { createClassIndex } from '../layouts/sample-set.ts';
import type { ListedSplit } from '../loading/spec.ts';
import { inferRecordFormat } from '../rows/infer-format.ts';
import { recordsOf } from '../rows/records.ts';
import { type FormerRun, keeps } from './former-rules.ts';
import { tableRulesOf } from './known-data.ts';

const holdsImages = ({ files }: Folder): boolean => files.some(isImage);
const withoutEnding = (name: string): string => name.slice(0, name.length - extname(name).length);

interface FormerLayoutOptions {
  readonly readsCaptions: boolean;
  /** `--data`. */
  readonly root: string;
  readonly run: FormerRun;
}

/**
 * Undefined if the folder holds no images, or if `isOther` says that it, or the folder of its
 * training split, holds other data.
 */
export async function formerImages(
  root: Folder,
  meaning: FolderMeaning,
  reading: FormerLayoutOptions,
  isOther: (folder: Folder) => boolean,
): Promise<{ train: ListedSplit; test: ListedSplit | undefined } | undefined> {
  if (meaning === 'none' && (await foldersBelow(root)).some(holdsImages))
    return {
      train: await setOf(root, await foldersBelow(root), undefined, reading),
      test: undefined,
    };
  const inside = await foldersIn(root);
  // 0.1.0 knew the splits `train` and `test` alone, never took them for classes, and numbered the
  // classes of each on their own.
  const isFirst = keeps(reading.run, 'knowsOnlyTrainAndTest');
  const mayBeSplit = (name: string): boolean =>
    isFirst ? /^(train|test)$/.test(name) : meaning === 'auto' || meaning === 'splits';
  const parts = root.folders.map((name) => (mayBeSplit(name) ? partOfFolder(name) : undefined));
  const [train, test] = (['train', 'test'] as const).map((split) =>
    inside.find((_, at) => parts[at] && parts[at] === partFor(split, parts)),
  );
  const holds = (isNamed: boolean): boolean =>
    inside.some((folder, at) => (parts[at] !== undefined) === isNamed && holdsImages(folder));
  const hasSplits =
    train !== undefined &&
    (isFirst || !(meaning === 'auto' && test === undefined && holds(true) && holds(false)));
  const read = async (
    folder: Folder,
    trained?: readonly string[],
  ): Promise<ListedSplit | undefined> => {
    const classes = (await foldersIn(folder))
      .filter(holdsImages)
      .map((each) => ({ ...each, prefix: `${basename(each.path)}/` }));
    if (isOther(folder) || (classes.length === 0 && !holdsImages(folder))) return undefined;
    return setOf(
      folder,
      [{ ...folder, prefix: '' }, ...classes],
      classes.length === 0 ? undefined : (trained ?? []),
      reading,
    );
  };
  const training = await read(hasSplits ? train : root);
  return (
    training && {
      train: training,
      test:
        hasSplits && test !== undefined
          ? await read(test, isFirst ? undefined : training.labels?.classes)
          : undefined,
    }
  );
}

/**
 * `trained`: the classes of the training split, empty for that split itself; undefined if folders
 * are no classes.
 */
async function setOf(
  { path: directory }: Folder,
  folders: readonly (Folder & { readonly prefix: string })[],
  trained: readonly string[] | undefined,
  { root, readsCaptions, run }: FormerLayoutOptions,
): Promise<ListedSplit> {
  const names = folders.flatMap(({ files, prefix }) => files.map((name) => prefix + name));
  const images = names.filter(
    (name) => isImage(name) && (trained === undefined || name.includes('/')),
  );
  const own = [...new Set(images.map(dirname))];
  const isTrained = createClassIndex(trained ?? []);
  const numberOf = createClassIndex([
    ...(trained ?? []),
    ...own.filter((name) => isTrained(name) < 0),
  ]);
  const numbers = images.map((name) => numberOf(dirname(name)));
  const captions = readsCaptions
    ? await captionsOf(directory, images, names, trained !== undefined, run)
    : undefined;
  return {
    folder: relative(root, directory),
    names: images,
    labels: trained && { classes: trained.length === 0 ? own : trained, numbers },
    captions,
  };
}

/**
 * One caption for each image: from a table of a few names, of which the last row counts, or from
 * texts, or from the images' names.
 */
async function captionsOf(
  directory: string,
  images: readonly string[],
  names: readonly string[],
  hasClasses: boolean,
  run: FormerRun,
): Promise<string[] | undefined> {
  const above =
    partOfFolder(basename(directory)) === undefined
      ? []
      : (await readFolder(dirname(directory))).files;
  const rows = new Map<string, string>();
  for (const table of [...names, ...above.map((name) => `../${name}`)])
    if (/^(metadata|captions?)\.(csv|tsv|txt|jsonl)$/i.test(basename(table)))
      for (const [name, text] of await rowsOf(directory, table, run)) rows.set(name, text);
  if (rows.size > 0) return matchRows(rows, images);
  const beside = new Map(
    names
      .filter((name) => /\.(txt|caption)$/i.test(name))
      .map((name) => [withoutEnding(name), name]),
  );
  const files = images.map((name) => beside.get(withoutEnding(name)));
  if (files.filter(Boolean).length * 2 > images.length) {
    const texts: string[] = [];
    for (const file of files)
      texts.push(file === undefined ? '' : await wholeText(join(directory, file)));
    if (texts.some((text) => /\p{L}{2}/u.test(text))) return texts;
  }
  return !hasClasses && areCaptions(images.map(wordsOfName)) ? images.map(wordsOfName) : undefined;
}

async function rowsOf(
  directory: string,
  table: string,
  run: FormerRun,
): Promise<[string, string][]> {
  const rows: [string, string][] = [];
  const folder = dirname(table);
  const own = `../${basename(directory)}/`;
  let [name, caption]: (string | undefined)[] = [];
  const path = join(directory, table);
  const format = await inferRecordFormat(path, tableRulesOf(run));
  for await (const { value } of recordsOf(path, format)) {
    const record = Object(value) as Readonly<Record<string, unknown>>;
    const among = (names: RegExp): string | undefined =>
      Object.keys(record).find((each) => names.test(each.toLowerCase().replaceAll(/[^a-z]/g, '')));
    if (rows.length === 0)
      [name, caption] = [
        among(/^(filename|file|image)$/),
        among(/^(text|caption|prompt|description)$/),
      ];
    if (name === undefined || caption === undefined) return [];
    const [file, text] = [record[name], record[caption]].map((cell) =>
      typeof cell === 'string' ? cell : '',
    ) as [string, string];
    const path = posix.join(folder, folder === '..' ? file.replaceAll('\\', '/') : file);
    rows.push([path.startsWith(own) ? path.slice(own.length) : path, text]);
  }
  return folder === '..' ? rows.filter(([path]) => !path.startsWith('../')) : rows;
}

function matchRows(rows: ReadonlyMap<string, string>, images: readonly string[]): string[] {
  const plain = (path: string): string =>
    posix.normalize(path.replaceAll('\\', '/')).normalize('NFC').toLowerCase();
  const base = (path: string): string => posix.basename(plain(path));
  const found: (string | undefined)[] = [];
  let others = [...rows.keys()];
  for (const spelling of [
    (path: string) => path,
    plain,
    base,
    (path: string) => withoutEnding(base(path)),
  ]) {
    const known = new Map<string, string | undefined>();
    for (const row of others)
      known.set(spelling(row), known.has(spelling(row)) ? undefined : rows.get(row)!);
    images.forEach((image, id) => (found[id] ??= known.get(spelling(image))));
    const taken = new Set(images.map(spelling));
    others = others.filter((row) => !taken.has(spelling(row)));
  }
  return found.map((text) => text ?? '');
}
