/**
 * Finds the files that describe samples: tables whose rows name them, and sidecars, of which each
 * sample has its own (`cat.txt`).
 */
import { extname } from 'node:path';
import type { LockstepError } from '@lockstep/shared';
import { isAbout, isImage } from '../common/file-kinds.ts';
import { baseOf, folderOf, grouped, type ListedFile, withoutEnding } from '../common/file-list.ts';
import { asRefusal } from '../common/refuse-data.ts';
import { partIn } from '../common/split-names.ts';
import type { Columns } from '../specs/layouts.ts';
import {
  type DialectOf,
  hasDialect,
  jsonOf,
  type Row,
  rowsOf,
  rowsOfLines,
  textsOf,
  wholeText,
} from './annotation-rows.ts';
import { createMatcher, type MatchFile } from './file-matcher.ts';

export interface Annotation {
  /** The name of the table, or a pattern for sidecars: `*.txt`. */
  readonly name: string;
  readonly files: readonly ListedFile[];
  readonly isSidecars: boolean;
  /** The columns, without the one that names the samples. */
  readonly columns: readonly string[];
  readonly rows: readonly (readonly [ListedFile, Row])[];
  /** The first file that the table names, whether it is there or not. */
  readonly firstName?: string | undefined;
}

export interface Annotations {
  readonly found: readonly Annotation[];
  /** Why files that may describe samples cannot be read, by their names. */
  readonly damaged: ReadonlyMap<string, LockstepError>;
}

/** A column's name as it is compared: `File name` is `filename`, and `caption_0` is `caption`. */
export const lettersOf = (column: string): string => column.toLowerCase().replaceAll(/[^a-z]/g, '');

const namingColumn = /^(image|img|file|photo|picture)?(file)?(name|path|id|idcode)?$/;
const namingMediaColumn = /^(fname|(audio|sound|wav|track|midi|video|clip)(file)?(name|path|id)?)$/;
/** The rows from which the columns of a table are found. */
const sampledRows = 1000;

const isSidecar = (name: string): boolean => /\.(txt|caption|tags|cls|json)$/i.test(name);
/** A contest's example of an answer names the images of its test split, with made-up labels. */
const mayBeTable = (name: string): boolean =>
  /\.(csv|tsv|txt|token|lst|list|json|jsonl|ndjson|parquet|xlsx)$/i.test(name) &&
  !isAbout(baseOf(name)) &&
  !/submission/i.test(baseOf(name));

/** Reads the files among `others` that describe some of the `samples`. */
export async function findAnnotations(
  samples: readonly ListedFile[],
  others: readonly ListedFile[],
  dialectOf: DialectOf,
  encoding?: string,
): Promise<Annotations> {
  const found: Annotation[] = [];
  const damaged = new Map<string, LockstepError>();
  const candidates = others.filter(({ name }) => isSidecar(name) || mayBeTable(name));
  if (candidates.length === 0) return { found, damaged };
  const add: AddAnnotation = async (name, reading) => {
    try {
      const annotation = await reading;
      if (annotation === undefined) return;
      found.push(annotation);
      damaged.delete(name);
    } catch (error) {
      damaged.set(name, asRefusal(error));
    }
  };
  const match = createMatcher(samples);
  const endings = new Set(samples.map(({ name }) => extname(name).toLowerCase()).filter(Boolean));
  const sampleOf = new Map(
    candidates.map((file) => [
      file,
      isSidecar(file.name) ? match(withoutEnding(file.name), '') : undefined,
    ]),
  );
  const bySidecars = grouped(candidates, (file) => sidecarPattern(file, sampleOf.get(file)));
  for (const [pattern, files] of bySidecars) {
    if (pattern !== undefined) await add(pattern, readSidecars(pattern, files, sampleOf, encoding));
    else
      for (const file of files.filter(({ name }) => mayBeTable(name)))
        await add(file.name, readTable(file, match, endings, dialectOf, encoding));
  }
  await addNumberedLists(candidates, found, add, encoding);
  await addParallelLists(candidates, found, match, add, encoding);
  return { found, damaged };
}

/** Adds an annotation to those found, or notes why it cannot be read. */
type AddAnnotation = (name: string, reading: Promise<Annotation | undefined>) => Promise<void>;

/** Names the sidecars like this one: `*.txt`, or `labels/*.txt` if they lie apart. */
function sidecarPattern({ name }: ListedFile, sample: ListedFile | undefined): string | undefined {
  if (sample === undefined) return undefined;
  const apart = folderOf(name)
    .split('/')
    .find((folder) => !sample.name.split('/').includes(folder));
  return `${apart ? `${apart}/` : ''}*${name.slice(name.lastIndexOf('.')).toLowerCase()}`;
}

/** Adds the lists that name samples by their numbers in an index beside them. */
async function addNumberedLists(
  candidates: readonly ListedFile[],
  found: readonly Annotation[],
  add: AddAnnotation,
  encoding: string | undefined,
): Promise<void> {
  const index = found.find(isIndex);
  if (index === undefined) return;
  for (const file of candidates) {
    const isBeside = file.name.endsWith('.txt') && folderOf(file.name) === folderOf(index.name);
    if (isBeside && !found.some(({ name }) => name === file.name))
      await add(file.name, readByNumbers(file, index, encoding));
  }
}

/** Adds the lists of captions or labels that have a line for each name of a list beside them. */
async function addParallelLists(
  candidates: readonly ListedFile[],
  found: readonly Annotation[],
  match: MatchFile,
  add: AddAnnotation,
  encoding: string | undefined,
): Promise<void> {
  const lists = found.filter(
    ({ name, columns, rows }) => name.endsWith('.txt') && columns.length === 0 && rows.length > 0,
  );
  for (const file of candidates.filter(({ name }) => /(caption|label)[^/]*\.txt$/i.test(name))) {
    const list = lists.find(
      ({ name }) => folderOf(name) === folderOf(file.name) && partIn(name) === partIn(file.name),
    );
    if (list !== undefined && !found.some(({ files }) => files[0] === file))
      await add(file.name, readByLines(file, list.files[0]!, match, encoding));
  }
}

/**
 * Reads captions or labels that are in the order of a list of names, a line for each, as in SBU.
 * Undefined if their numbers differ.
 */
async function readByLines(
  file: ListedFile,
  list: ListedFile,
  match: MatchFile,
  encoding: string | undefined,
): Promise<Annotation | undefined> {
  const linesOf = async ({ path }: ListedFile): Promise<string[]> =>
    (await wholeText(path, encoding)).trimEnd().split(/\r?\n/);
  const names = await linesOf(list);
  const cells = await linesOf(file);
  if (names.length !== cells.length) return undefined;
  const column = /caption/i.test(baseOf(file.name)) ? 'caption' : 'label';
  const rows = names.flatMap((name, line) => {
    const sample = match(name.trim(), list.name);
    return sample === undefined ? [] : [[sample, { [column]: cells[line] }] as const];
  });
  return { name: file.name, files: [file, list], isSidecars: false, columns: [column], rows };
}

/**
 * Whether a text holds boxes or outlines of objects, as those of YOLO, KITTI and DOTA do: mostly
 * numbers, beside a class.
 */
export function areBoxes(text: string): boolean {
  const words = text.trim().split(/[\s,]+/);
  const numbers = words.filter((word) => /^-?[\d.]+(e-?\d+)?$/.test(word)).length;
  return numbers >= 4 && 2 * numbers > words.length;
}

/**
 * Whether a list numbers the samples, as CUB's does: `1 cats/a.jpg`. The lists beside it have these
 * numbers in place of names.
 */
const isIndex = ({ rows }: Annotation): boolean =>
  rows.length > 1 &&
  rows.every(([, row], index) => textsOf(row['file_name'])[0]?.startsWith(`${index + 1} `));

/** Undefined unless the list has a line for each number of `index`. */
async function readByNumbers(
  file: ListedFile,
  index: Annotation,
  encoding: string | undefined,
): Promise<Annotation | undefined> {
  const rows: [ListedFile, Row][] = [];
  for await (const { file_name: number, ...row } of rowsOfLines(file.path, encoding)) {
    const [sample] = index.rows[rows.length] ?? [];
    if (sample === undefined || number !== String(rows.push([sample, row]))) return undefined;
  }
  if (rows.length < index.rows.length) return undefined;
  return {
    name: file.name,
    files: [file],
    isSidecars: false,
    columns: Object.keys(rows[0]![1]),
    rows,
  };
}

async function readSidecars(
  name: string,
  files: readonly ListedFile[],
  sampleOf: ReadonlyMap<ListedFile, ListedFile | undefined>,
  encoding: string | undefined,
): Promise<Annotation> {
  const rows: [ListedFile, Row][] = [];
  const column = name.endsWith('.cls') ? 'label' : 'text';
  for (const file of files) {
    const row = name.endsWith('.json')
      ? await jsonOf(file, encoding)
      : { [column]: captionsIn(await wholeText(file.path, encoding)) };
    rows.push([sampleOf.get(file)!, Object(row) as Row]);
  }
  return {
    name,
    files,
    isSidecars: true,
    rows,
    columns: columnsOf(rows.slice(0, sampledRows).map(([, row]) => row)),
  };
}

/**
 * A text of three lines or more has a caption on each, as in CUB. Two lines are rather one caption.
 */
function captionsIn(text: string): string | string[] {
  const lines = text.split('\n').filter((line) => line.trim() !== '');
  return lines.length > 2 ? lines : text;
}

const columnsOf = (rows: readonly Row[]): string[] => [
  ...new Set(rows.flatMap((row) => Object.keys(row).filter((column) => row[column] !== undefined))),
];

/**
 * Undefined if no column names files. Of other tables, only the first rows are read. `endings`:
 * those of the samples.
 */
async function readTable(
  file: ListedFile,
  match: MatchFile,
  endings: ReadonlySet<string>,
  dialectOf: DialectOf,
  encoding?: string,
): Promise<Annotation | undefined> {
  const sampleIn = (cell: unknown): ListedFile | undefined =>
    match(textsOf(cell)[0] ?? '', file.name);
  const isSample = (cell: string): boolean => sampleIn(cell) !== undefined;
  const dialect = hasDialect(file.name) ? await dialectOf(file, isSample, endings) : { encoding };
  if (dialect === undefined) return undefined;
  const reading = rowsOf(file, dialect, endings);
  const first: Row[] = [];
  for (let next = await reading.next(); next.done !== true; next = await reading.next())
    if (first.push(next.value) === sampledRows) break;
  const key = keyColumn(first, sampleIn, [namingColumn, namingMediaColumn]);
  if (key === undefined) return void (await reading.return(undefined));
  const rows: [ListedFile, Row][] = [];
  const add = (row: Row): void => {
    const sample = sampleIn(row[key]);
    if (sample !== undefined) rows.push([sample, row]);
  };
  first.forEach(add);
  for await (const row of reading) add(row);
  // Further columns may name images that belong to the sample.
  const columns = columnsOf(first).filter(
    (column) => column !== key && !isImage(textsOf(first[0]![column])[0] ?? ''),
  );
  return withOneHot({
    name: file.name,
    files: [file],
    isSidecars: false,
    columns,
    rows,
    firstName: textsOf(first[0]![key])[0],
  });
}

/** The column that a table of one-hot labels gets: it names the column that is 1. */
export const oneHotColumn = 'one-hot';

/** Adds `oneHotColumn` if, of the columns with 0 and 1, exactly one is 1 in each row. */
function withOneHot(table: Annotation): Annotation {
  const flags = table.columns.filter((column) =>
    table.rows.every(([, row]) => /^[01](\.0*)?$/.test(textsOf(row[column]).join())),
  );
  const setIn = (row: Row): string[] => flags.filter((column) => Number(row[column]) === 1);
  if (
    flags.length < 2 ||
    table.rows.length === 0 ||
    table.rows.some(([, row]) => setIn(row).length !== 1)
  )
    return table;
  const rows = table.rows.map(
    ([sample, row]) => [sample, { ...row, [oneHotColumn]: setIn(row)[0] }] as const,
  );
  return { ...table, columns: [...table.columns, oneHotColumn], rows };
}

/**
 * The column that names the most samples; or else one with a usual name, since the first rows may
 * be about files that are not there.
 */
function keyColumn(
  rows: readonly Row[],
  sampleIn: (cell: unknown) => ListedFile | undefined,
  keyNames: readonly RegExp[],
): string | undefined {
  const columns = columnsOf(rows).slice(0, 256);
  const isNaming = (column: string): boolean =>
    lettersOf(column) !== '' && keyNames.some((name) => name.test(lettersOf(column)));
  const counts = columns.map((column) => {
    // Any column of small numbers would name 1.png and 2.png.
    const hasKeyName = isNaming(column);
    const cells = rows
      .map((row) => row[column])
      .filter((cell) => hasKeyName || /[^\d.]/.test(textsOf(cell)[0] ?? ''));
    const named = new Set(cells.map(sampleIn).filter((each) => each !== undefined)).size;
    // `file_name` is surer than `id`, which may merely count the rows.
    return named === 0
      ? 0
      : named + (cells.some((cell) => /\.\w{3,4}$/.test(textsOf(cell)[0] ?? '')) ? rows.length : 0);
  });
  const most = Math.max(0, ...counts);
  return most > 0
    ? columns[counts.indexOf(most)]
    : columns.find((column) => isNaming(column) && !/^(id|name)$/.test(lettersOf(column)));
}

/** The different texts that these columns have for each sample. */
export function valuesIn(
  annotations: readonly Annotation[],
  { tables, columns }: Columns,
): Map<ListedFile, string[]> {
  const values = new Map<ListedFile, string[]>();
  // Each folder may have a table of its own.
  const names = new Set(tables);
  for (const { rows } of annotations.filter(({ name }) => names.has(name)))
    for (const [sample, row] of rows)
      for (const text of columns.flatMap((column) => textsOf(row[column]))) {
        const known = values.get(sample);
        if (known === undefined) values.set(sample, [text]);
        else if (!known.includes(text)) known.push(text);
      }
  return values;
}
