/**
 * Reads the rows of a file that may describe samples, in the shapes that published data sets and
 * other trainers give such files.
 */
import { extname } from 'node:path';
import { parseJson } from '@lockstep/shared';
import { readWhole } from '../common/data-file.ts';
import { isImage, isJson, isJsonLines, isParquet } from '../common/file-kinds.ts';
import type { ListedFile } from '../common/file-list.ts';
import { refuseData } from '../common/refuse-data.ts';
import { refuseText } from '../common/refuse-text.ts';
import { areLinesOfJson, decodeWhole, readText } from '../common/text-reader.ts';
import { sized } from '../common/wording.ts';
import { recordsOf } from '../rows/records.ts';
import type { Dialect } from '../specs/layouts.ts';

export type Row = Readonly<Record<string, unknown>>;

/**
 * JSON is parsed whole, which takes several times its size in memory. COCO's captions have 92 MB.
 */
const maximumJsonBytes = 2 ** 28;

const isRow = (value: unknown): value is Row =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Throws `data-invalid`. `endings`: those of the samples. */
export async function* rowsOf(
  file: ListedFile,
  dialect: Dialect,
  endings?: ReadonlySet<string>,
): AsyncGenerator<Row> {
  if (isJson(file.name)) return yield* rowsOfJson(await jsonOf(file, dialect.encoding));
  if (dialect.list !== undefined)
    return yield* rowsOfLines(file.path, dialect.encoding, dialect.list.names, endings);
  for await (const { value } of recordsOf(file.path, dialect)) if (isRow(value)) yield value;
}

/** Gets the dialect of a table, or undefined to pass it over. `isSample`: whether a cell names one. */
export type DialectOf = (
  file: ListedFile,
  isSample: (cell: string) => boolean,
  endings: ReadonlySet<string>,
) => Promise<Dialect | undefined>;

/** JSON and Parquet say themselves how they become rows. */
export const hasDialect = (name: string): boolean =>
  !isJson(name) && !isJsonLines(name) && !isParquet(name);

/** Reads a list. `names`: those of its last columns, if it begins with two lines about itself. */
export async function* rowsOfLines(
  path: string,
  encoding: string | undefined,
  names?: readonly string[],
  endings?: ReadonlySet<string>,
): AsyncGenerator<Row> {
  let open = '';
  let count = 0;
  for await (const piece of readText(path, encoding)) {
    const lines = (open + piece).split('\n');
    open = lines.pop()!;
    for (const line of lines)
      if (line.trim() !== '' && (count += 1) > (names ? 2 : 0))
        yield rowOfLine(line.trim(), names, endings);
  }
}

/**
 * Splits a line that begins with the name of a file: `1.jpg,a red disc`, `1.jpg 7`, `cats/1`. A
 * caption may contain the separator.
 */
export function rowOfLine(
  line: string,
  names: readonly string[] = [],
  endings?: ReadonlySet<string>,
): Row & { readonly file_name: string } {
  // An ending with a digit, such as .mp4, counts only if samples have it.
  const withDigit = /^"?([^\t,;|"]*?\.m[a-z]?\d[a-z]?)"?(?:([\t,;| ])\s*(.*))?$/i.exec(line);
  const [, name = '', separator = '', rest = ''] =
    (endings?.has(extname(withDigit?.[1] ?? '').toLowerCase()) === true ? withDigit : null) ??
    /^"?([^\t,;|"]*?\.[a-z]{3,4}(?:#\d+)?)"?(?:([\t,;| ])\s*(.*))?$/i.exec(line) ??
    /^"?([^\t,;|" ]*)"?(?:([\t,;| ])\s*(.*))?$/.exec(line) ??
    [];
  // `Boeing 717` is one name, and `cat 3 4 50 60` a class and a box.
  const isCells =
    separator === '\t' ||
    (/^[^\s,;|]*([\s,;|]+-?[\d.]+)*$/.test(rest) && !/^\p{L}\S* \S+$/u.test(rest));
  const cells =
    rest === '' ? [] : isCells ? rest.split(separator === ' ' ? /\s+/ : separator) : [rest];
  const nameOf = (index: number): string =>
    names[index + names.length - cells.length] ?? `column${index + 2}`;
  return {
    file_name: name,
    ...Object.fromEntries(
      cells.map((cell, index) => [nameOf(index), cell.replace(/^"(.*)"$/, '$1')]),
    ),
  };
}

/** Reads a small file of text at once: there may be one for each of a million samples. */
export async function wholeText(path: string, encoding: string | undefined): Promise<string> {
  const bytes = readWhole(path);
  return decodeWhole(bytes, encoding) ?? refuseText(path, encoding, () => [bytes]);
}

/**
 * Parses a file of JSON. Lines of JSON become a list, since some are called .json. Throws
 * `data-invalid`.
 */
export async function jsonOf(
  { path, size }: ListedFile,
  encoding: string | undefined,
): Promise<unknown> {
  if (size > maximumJsonBytes)
    refuseData(
      `${path} is too large: the limit for a JSON file is ${sized(maximumJsonBytes)}. Save its rows as JSON Lines, in a .jsonl file.`,
    );
  const text = await wholeText(path, encoding);
  try {
    return parseJson(
      areLinesOfJson(text.slice(0, 65_536))
        ? `[${text.trim().replaceAll(/\s*\n\s*/g, ',')}]`
        : text,
    );
  } catch (cause) {
    return refuseData(`${path}: this is not JSON: ${(cause as Error).message}.`, cause);
  }
}

function rowsOfJson(json: unknown): Row[] {
  if (Array.isArray(json)) return rowsOfList(json, 'text');
  if (!isRow(json)) return [];
  const { images, annotations, categories } = json;
  if (Array.isArray(images) && Array.isArray(annotations))
    return rowsOfCoco(images, annotations, Array.isArray(categories) ? categories : []);
  const entries = Object.entries(json);
  // One list among a few other entries: StyleGAN's `labels`, Karpathy's `images`.
  const [key, list] =
    entries.find(
      ([name, value]) => Array.isArray(value) && typeof value[0] === 'object' && !isImage(name),
    ) ?? [];
  if (key !== undefined && entries.length < 8) return rowsOfList(list as unknown[], key);
  // An entry for each file, as kohya's scripts write them.
  return entries.map(([name, value]) => ({
    ...(isRow(value) ? value : { value }),
    file_name: name,
  }));
}

/** `column`: what the second of a pair `[file, value]` is called. */
const rowsOfList = (list: readonly unknown[], column: string): Row[] =>
  list.flatMap((each): Row[] =>
    isRow(each) ? [each] : Array.isArray(each) ? [{ file_name: each[0], [column]: each[1] }] : [],
  );

/** COCO's annotations name their images and categories by ids. */
function rowsOfCoco(
  images: readonly unknown[],
  annotations: readonly unknown[],
  categories: readonly unknown[],
): Row[] {
  const byId = (rows: readonly unknown[], column: string): Map<unknown, unknown> =>
    new Map(rows.filter(isRow).map((row) => [row['id'], row[column]]));
  const files = byId(images, 'file_name');
  const names = byId(categories, 'name');
  return annotations.filter(isRow).map(({ image_id: image, category_id: id, caption }) => ({
    file_name: files.get(image),
    caption,
    category: names.get(id) ?? id,
  }));
}

/** The texts of a cell: one, those of a list, or none. */
export function textsOf(cell: unknown): string[] {
  if (Array.isArray(cell)) return cell.flatMap(textsOf);
  // LLaVA has captions as the answers in conversations.
  if (isRow(cell))
    return textsOf(
      cell['from'] === 'gpt' ? cell['value'] : (cell['raw'] ?? cell['caption'] ?? cell['text']),
    );
  if (typeof cell === 'number' || typeof cell === 'boolean') return [String(cell)];
  if (typeof cell !== 'string' || cell.trim() === '') return [];
  // A list that JSON or Python has written into a table.
  if (/^\[["'].*["']\]$/s.test(cell)) return cell.slice(2, -2).split(/["'],\s*["']/);
  return [cell.trim()];
}
