/** Finds captions of images: in a table such as `metadata.csv`, in texts beside the images (`cat.txt`), or in their names. */
import { basename, dirname, extname, join, posix } from 'node:path';
import { readFolder } from '../common/folder.ts';
import type { PictureFolder } from './picture-folder.ts';
import { recordsOf } from '../tables/records.ts';
import { refuseData } from '../common/refuse-data.ts';
import { partOfFolder } from '../common/split-names.ts';
import { readText } from '../common/text-reader.ts';

export interface Captions {
  /** The captions of all images in their order, by the image's path below the folder. */
  readonly texts: ReadonlyMap<string, string>;
  /** Paths of the files that hold the captions, below the folder. */
  readonly files: readonly string[];
  readonly source: string;
}

export const isTableOfCaptions = (name: string): boolean => /^(metadata|captions?)\.(csv|tsv|txt|jsonl)$/i.test(basename(name));
const isTextBeside = (name: string): boolean => /\.(txt|caption)$/i.test(name);
const withoutEnding = (name: string): string => name.slice(0, name.length - extname(name).length);

/** Finds the captions of a folder's images. Undefined without any. In folders of classes, names of images are not read as captions. */
export async function findCaptions(directory: string, { files: found, others, classes }: PictureFolder): Promise<Captions | undefined> {
  const pictures = found.map(({ name }) => name);
  const captionsBy = (captionOf: (name: string) => string): Map<string, string> => new Map(pictures.map((name) => [name, captionOf(name)]));
  const tables: string[] = [];
  const rows = new Map<string, string>();
  // One table may lie above the folders of all splits.
  const above = partOfFolder(basename(directory)) === undefined ? [] : (await readFolder(dirname(directory))).files;
  for (const table of [...others, ...above.map((name) => `../${name}`)].filter(isTableOfCaptions)) {
    const own = await rowsOf(directory, table);
    if (own.length > 0) tables.push(table);
    for (const [name, text] of own) rows.set(name, text);
  }
  if (tables.length > 0) {
    const texts = matchRows(rows, pictures);
    if (texts.size === 0)
      refuseData(
        `${join(directory, tables[0]!)} has no caption for any of the pictures: its first row is about '${[...rows.keys()][0]}', and the first picture is '${pictures[0]}'. Correct the names, or take the table out of the folder.`,
      );
    return { texts: captionsBy((name) => texts.get(name) ?? ''), files: tables, source: tables[0]! };
  }
  const beside = new Map(others.filter(isTextBeside).map((name) => [withoutEnding(name), name]));
  const files = pictures.flatMap((name) => beside.get(withoutEnding(name)) ?? []);
  if (files.length * 2 > pictures.length) {
    const read = new Map<string, string>();
    for (const file of files) read.set(withoutEnding(file), await wholeText(join(directory, file)));
    // Text files may also hold positions of objects, which are numbers.
    if ([...read.values()].some((text) => /\p{L}{2}/u.test(text)))
      return { texts: captionsBy((name) => read.get(withoutEnding(name)) ?? ''), files, source: 'texts beside them' };
  }
  const named = captionsBy(describedBy);
  return classes === undefined && areCaptions([...named.values()]) ? { texts: named, files: [], source: 'their file names' } : undefined;
}

/** Ways to compare an image's path with that in a table, the strictest first: the images may have been moved, renamed or converted since. */
const spellings: readonly ((path: string) => string)[] = [
  (path) => path,
  plainPath,
  (path) => posix.basename(plainPath(path)),
  (path) => withoutEnding(posix.basename(plainPath(path))),
];

/** The path as Windows, macOS and Linux agree on it: with '/', and without a difference between upper and lower case. */
function plainPath(path: string): string {
  return posix.normalize(path.replaceAll('\\', '/')).normalize('NFC').toLowerCase();
}

/** Finds the caption of each image among the rows of tables. Images without a row are left out. */
function matchRows(rows: ReadonlyMap<string, string>, pictures: readonly string[]): Map<string, string> {
  const found = new Map<string, string>();
  let others = [...rows.keys()];
  for (const spelling of spellings) {
    const known = new Map<string, string | undefined>();
    // If several rows are spelled alike, none is taken.
    for (const row of others) known.set(spelling(row), known.has(spelling(row)) ? undefined : rows.get(row)!);
    for (const picture of pictures) {
      const caption = known.get(spelling(picture));
      if (caption !== undefined && !found.has(picture)) found.set(picture, caption);
    }
    const taken = new Set(pictures.map(spelling));
    others = others.filter((row) => !taken.has(spelling(row)));
  }
  return found;
}

async function wholeText(path: string): Promise<string> {
  let text = '';
  for await (const piece of readText(path)) text += piece;
  return text;
}

/** Names of the columns with captions, and with the names of images. Only letters are compared: `File name` is `filename`, too. */
const captionColumns = ['text', 'caption', 'prompt', 'description'];
const nameColumns = ['filename', 'file', 'image'];

/** Reads pairs of an image's path and its caption from a table. Empty if the table has no such columns. */
async function rowsOf(directory: string, table: string): Promise<[string, string][]> {
  const rows: [string, string][] = [];
  let [name, caption]: (string | undefined)[] = [];
  for await (const { value } of recordsOf(join(directory, table))) {
    // Anything but an object has no columns.
    const record = Object(value) as Readonly<Record<string, unknown>>;
    const columnAmong = (names: readonly string[]): string | undefined =>
      Object.keys(record).find((column) => names.includes(column.toLowerCase().replaceAll(/[^a-z]/g, '')));
    // The first record decides.
    if (rows.length === 0) [name, caption] = [columnAmong(nameColumns), columnAmong(captionColumns)];
    if (name === undefined || caption === undefined) return [];
    rows.push([placeBelow(directory, dirname(table), asText(record[name])), asText(record[caption])]);
  }
  return dirname(table) === '..' ? rows.filter(([path]) => !path.startsWith('../')) : rows;
}

/** The path of an image below `directory`, if a table in `folder` has it as `name`. */
function placeBelow(directory: string, folder: string, name: string): string {
  const path = posix.join(folder, folder === '..' ? name.replaceAll('\\', '/') : name);
  const own = `../${basename(directory)}/`;
  return path.startsWith(own) ? path.slice(own.length) : path;
}

const asText = (value: unknown): string => (typeof value === 'string' ? value : '');

/** Words that do not describe an image: cameras, phones and programs put them into the names of files. */
const noCaption = /^(img|image|dsc[nf]?|dscf|pxl|mvi?|photo|picture|pic|screen ?shot|scan|frame|untitled|copy|of|edited|final|thumb|file)$/;

/** The words of a file's name: 'red heart' for red-heart_2.png. */
function describedBy(name: string): string {
  const parts = withoutEnding(basename(name)).replaceAll(/(\p{Ll})(\p{Lu})/gu, '$1 $2').split(/[^\p{L}\p{M}\p{N}']+/u); // prettier-ignore
  return parts.filter((part) => /^[\p{L}\p{M}']+$/u.test(part) && !noCaption.test(part.toLowerCase())).join(' ');
}

/** Whether file names are captions: nearly all have words, and most have different ones. */
function areCaptions(texts: readonly string[]): boolean {
  const described = texts.filter((text) => /\p{L}{3}|[^\p{ASCII}]/u.test(text));
  return described.length >= 0.9 * texts.length && new Set(described).size * 2 > texts.length && described.length > 1;
}
