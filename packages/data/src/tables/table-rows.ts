/**
 * Reads tables as spreadsheets and programs save them (RFC 4180, with any separator): their layout,
 * and their rows as cells.
 */
import { z } from 'zod';
import { refuseData } from '../common/refuse-data.ts';
import type { DataDecisions } from '../common/understanding.ts';
import { formerMistakes } from '../former/tables.ts';
import { missingNumber } from './table-numbers.ts';

export interface Row {
  /** The line of the file where the row begins, from 1 on. */
  readonly line: number;
  readonly cells: readonly string[];
}

export interface Header {
  /** Names of the columns. Those without a name are called `column1` and so on. */
  readonly names: readonly string[];
  /** Whether the table has a row with the names of its columns. */
  readonly hasNames: boolean;
  /** Whether most of these names are numbers: years, or counted from 0 or 1 on. */
  readonly areNumbered: boolean;
  /** Whether units stand below the names: `cm`, `kg`. */
  readonly hasUnits: boolean;
  /**
   * Whether the first row is data although it has different words, as names do: the rows below
   * repeat them.
   */
  readonly beginsLikeNames: boolean;
}

export interface TableLayout extends Header {
  readonly separator: string;
  /** The line of the table's first row of data, below titles and names. */
  readonly firstLine: number;
  /** The line of the first row that has all columns: the names, if the table has them. */
  readonly topLine: number;
}

/**
 * A layout as a run stores it, so that a resume guesses nothing. The names are read from the file.
 * A sheet has no separator.
 */
export const storedLayout = z.object({
  separator: z.string().optional(),
  width: z.int().min(1),
  topLine: z.int().min(1),
  firstLine: z.int().min(1),
  hasNames: z.boolean(),
  areNumbered: z.boolean(),
  hasUnits: z.boolean(),
  beginsLikeNames: z.boolean(),
});
export type StoredLayout = z.infer<typeof storedLayout>;

/** Undefined for a table without rows of data. */
export const layoutToStore = (layout: Omit<TableLayout, 'separator'>): StoredLayout | undefined =>
  storedLayout.safeParse({ ...layout, width: layout.names.length }).data;

/**
 * The header of a table by a stored layout. Undefined if it does not fit: the file is then another,
 * as its SHA-256 will show.
 */
export function headerBy(
  { width, ...stored }: StoredLayout,
  rows: Iterable<Row>,
): Omit<TableLayout, 'separator'> | undefined {
  for (const { line, cells } of rows) {
    if (line < stored.topLine) continue;
    const fits = line === stored.topLine && filled(cells.slice(0, width)) === width;
    return fits ? { ...stored, names: namesIn(cells.slice(0, width), stored.hasNames) } : undefined;
  }
  return undefined;
}

/** The layout of a file of text, as `headerBy`. */
export function layoutBy(
  stored: StoredLayout,
  path: string,
  start: string,
): TableLayout | undefined {
  const { separator } = stored;
  const header =
    separator === undefined
      ? undefined
      : headerBy(stored, createRowReader(path, { separator, firstLine: 1 }).read(start));
  return header && { ...header, separator: separator! };
}

const namesIn = (cells: readonly string[], hasNames: boolean): string[] =>
  cells.map((name, column) => (hasNames && name) || `column${column + 1}`);

interface RowReader {
  /**
   * Returns the rows of data that are complete with this piece of the table's text, except empty
   * ones. Lines end with \n.
   */
  read(piece: string): Generator<Row>;
  /** Throws `data-invalid` if the text ends within a cell. */
  end(): void;
}

/** The most characters of a row. A longer one is a mistake: a quotation mark that is not closed. */
const maximumRow = 2 ** 27;

/**
 * Splits the text of a table into rows and cells. `path` is for messages. `cutsRows`: see
 * `formerMistakes`.
 */
export function createRowReader(
  path: string,
  { separator, firstLine }: Pick<TableLayout, 'separator' | 'firstLine'>,
  cutsRows = false,
): RowReader {
  let waiting = '';
  let line = 1;
  const refuse = (): never =>
    refuseData(
      `${path}: a quotation mark opens a cell in line ${line}, and none closes it. Remove it, or add the other.`,
    );
  return {
    *read(piece) {
      waiting += separator === ' ' ? piece.replaceAll('\t', ' ') : piece;
      let start = 0;
      for (let row; (row = rowAt(waiting, start, separator, cutsRows)) !== undefined;) {
        if (line >= firstLine && row.cells.some((cell) => cell !== '' && cell !== endOfFile))
          yield { line, cells: row.cells };
        line += row.lines;
        start = row.end;
      }
      waiting = waiting.slice(start);
      if (waiting.length > maximumRow) refuse();
    },
    end() {
      if (waiting !== '') refuse();
    },
  };
}

/** The character with which DOS ended files. */
const endOfFile = '\x1a';

interface FoundRow {
  readonly cells: readonly string[];
  /** Position in the text where the next row begins. */
  readonly end: number;
  readonly lines: number;
}

/** Reads the row that begins at `start`. Undefined if the text ends before the row does. */
function rowAt(
  text: string,
  start: number,
  separator: string,
  cutsRows: boolean,
): FoundRow | undefined {
  const newline = text.indexOf('\n', start);
  if (newline < 0) return undefined;
  const line = text.slice(start, newline);
  if (!line.includes('"'))
    return {
      cells: separator === ' ' ? line.trim().split(/\s+/) : cellsOf(line, separator),
      end: newline + 1,
      lines: 1,
    };
  const cells: string[] = [];
  let lines = 1;
  for (let at = start; ; at += 1) {
    while (text[at] === ' ') at += 1;
    let cell = '';
    if (text[at] === '"') {
      let close = text.indexOf('"', at + 1);
      // Two quotation marks stand for one within the cell.
      while (close >= 0 && text[close + 1] === '"') close = text.indexOf('"', close + 2);
      if (close < 0) return undefined;
      cell = text.slice(at + 1, close).replaceAll('""', '"');
      lines += cell.split('\n').length - 1;
      at = close + 1;
    }
    const rest = at;
    while (at < text.length && text[at] !== separator && text[at] !== '\n') at += 1;
    if (at === text.length && !cutsRows) return undefined;
    cells.push(cell + text.slice(rest, at).trim());
    if (text[at] !== separator) return { cells, end: at + 1, lines };
  }
}

/** Splits a line without quotation marks. `split` and `map` are slower. */
function cellsOf(line: string, separator: string): string[] {
  const cells: string[] = [];
  let start = 0;
  for (let end; (end = line.indexOf(separator, start)) >= 0; start = end + 1)
    cells.push(line.slice(start, end).trim());
  cells.push(line.slice(start).trim());
  return cells;
}

/**
 * Characters that can separate cells. The first that fits is chosen. Commas are last, since cells
 * contain them most often.
 */
const separators = ['\t', ';', '|', ','];
/** The number of rows from which the layout of a table is guessed. */
export const sampledRows = 100;
/** Matches a first line such as 'sep=;', by which Excel names the separator. */
const saysSeparator = /^sep=(.)\n/i;

/**
 * Guesses the separator and the columns from the first rows. Rows with fewer cells above the names
 * are titles. Undefined without rows.
 */
export function layoutOf(
  path: string,
  start: string,
  understood?: DataDecisions,
): TableLayout | undefined {
  const said = saysSeparator.exec(start)?.[1];
  const candidates = (said === undefined ? separators : [said]).map((separator) =>
    candidateFor(path, start, separator),
  );
  const bySpaces = candidateFor(path, start, ' ');
  // Rows of text have spaces too, but not the same number in each. A last column of names may
  // follow a tab.
  const { missesSpaces } = formerMistakes(understood);
  const isWorse = ({ width, rows }: Candidate): boolean =>
    width === 1 || (!missesSpaces && rows.every(hasListOfNumbers));
  // Tables that were aligned by hand have two tabs here and there.
  const isAligned =
    start.includes('\t\t') &&
    candidates.every(({ others }) => others > 0) &&
    bySpaces.rows.every(({ cells }) => cells.every(isNumeric));
  if (said === undefined && bySpaces.others === 0 && (candidates.every(isWorse) || isAligned))
    candidates.unshift(bySpaces);
  const fewest = Math.min(...candidates.map(({ others }) => others));
  const { separator, width, rows } = candidates.find(({ others }) => others === fewest)!;
  const own = rows.filter(({ line }) => said === undefined || line > 1);
  const header = headerOf(own, width, understood);
  return header && { separator, ...header };
}

/**
 * Finds the names of `width` columns in the first rows of a table. Undefined if no row has that
 * many cells.
 */
export function headerOf(
  rows: readonly Row[],
  width: number,
  understood?: DataDecisions,
): Omit<TableLayout, 'separator'> | undefined {
  const at = rows.findIndex(({ cells }) => filled(cells) === width);
  const first = rows[at];
  if (first === undefined) return undefined;
  const cells = first.cells.slice(0, width);
  const below = rows.slice(at + 1);
  const { takesWordsForNames, takesNamesForData, missesSparseUnits } = formerMistakes(understood);
  const areNumbered =
    !takesNamesForData && isMostlyNumeric(cells) && areNumberedNames(cells, below);
  const beginsLikeNames =
    !takesWordsForNames && areNames(cells, below) && areWordsRepeated(cells, below);
  const hasNames = areNumbered || (areNames(cells, below) && !beginsLikeNames);
  const hasUnits =
    !takesNamesForData &&
    hasNames &&
    below.length > 1 &&
    areUnits(below[0]!, below.slice(1), missesSparseUnits);
  return {
    names: namesIn(cells, hasNames),
    topLine: first.line,
    hasNames,
    areNumbered,
    hasUnits,
    beginsLikeNames,
    firstLine: hasNames ? (below[hasUnits ? 1 : 0]?.line ?? Infinity) : first.line,
  };
}

interface Candidate {
  readonly separator: string;
  readonly rows: readonly Row[];
  /** Number of columns that most rows of the table have, with this separator. */
  readonly width: number;
  /**
   * Number of rows that have more or fewer columns than most. Infinity if most rows have a single
   * cell.
   */
  readonly others: number;
}

function candidateFor(path: string, start: string, separator: string): Candidate {
  const rows: Row[] = [];
  for (const row of createRowReader(path, { separator, firstLine: 1 }).read(start))
    if (rows.push(row) === sampledRows) break;
  const counts = new Map<number, number>();
  for (const { cells } of rows) counts.set(cells.length, (counts.get(cells.length) ?? 0) + 1);
  const [cells = 1, most = 0] =
    [...counts].toSorted((left, right) => right[1] - left[1] || right[0] - left[0])[0] ?? [];
  const width = Math.max(
    1,
    ...rows.filter((row) => row.cells.length === cells).map((row) => filled(row.cells)),
  );
  return { separator, rows, width, others: cells === 1 ? Infinity : rows.length - most };
}

/** The number of cells in a row, without empty ones at the end. */
export const filled = (cells: readonly string[]): number =>
  cells.findLastIndex((cell) => cell !== '') + 1;

export const isNumeric = (cell: string): boolean =>
  /^[+-]?[\d.,]*\d[\d.,]*(e[+-]?\d+)?$/i.test(cell);

/** Whether a cell of the row holds three numbers or more, with spaces between them. */
function hasListOfNumbers({ cells }: Row): boolean {
  const isList = (parts: readonly string[]): boolean =>
    parts.length > 2 && parts.every((part) => part === '?' || isNumeric(part));
  return cells.some((cell) => isList(cell.split(/\s+/)));
}

const isMostlyNumeric = (cells: readonly string[]): boolean =>
  cells.filter(isNumeric).length * 2 >= cells.length;

/**
 * Whether the numbers of a row name columns: different years, or counted from 0 or 1 on, and nearly
 * no row below is like that.
 */
function areNumberedNames(cells: readonly string[], below: readonly Row[]): boolean {
  const couldBeNames = (row: readonly string[]): boolean => {
    const numbers = row.filter(isNumeric);
    if (numbers.length < 2 || new Set(numbers).size < numbers.length) return false;
    const [first] = numbers;
    const areCounted = numbers.length > 2 && (first === '0' || first === '1');
    return numbers.every(
      (number, index) =>
        /^(19|20)\d\d$/.test(number) || (areCounted && number === String(Number(first) + index)),
    );
  };
  return (
    couldBeNames(cells) && below.filter((row) => couldBeNames(row.cells)).length * 10 < below.length
  );
}

/** Whether a row has words only where all others have numbers. */
function areUnits({ cells }: Row, below: readonly Row[], needsEmptyCells: boolean): boolean {
  const noUnit = needsEmptyCells ? /^$/ : missingNumber;
  const columns = cells.flatMap((cell, column) => (noUnit.test(cell) ? [] : [column]));
  const isNumber = (cell = ''): boolean => isNumeric(cell) || missingNumber.test(cell);
  const areNumbers = (column: number): boolean =>
    below.every((row) => isNumber(row.cells[column])) && isNumeric(below[0]!.cells[column]!);
  return (
    columns.length > 0 && columns.every((column) => !isNumber(cells[column]) && areNumbers(column))
  );
}

/**
 * Whether a row holds names of columns: mostly words, which are different, or not repeated in the
 * same column below.
 */
function areNames(cells: readonly string[], below: readonly Row[]): boolean {
  if (isMostlyNumeric(cells)) return false;
  if (new Set(cells).size === cells.length) return true;
  const repeated = cells.filter((cell, column) => below.some((row) => row.cells[column] === cell));
  return repeated.length * 2 < cells.length;
}

/**
 * Whether most words of a row come again in their columns, as categories do. Tables that were
 * joined repeat the whole row of names.
 */
function areWordsRepeated(cells: readonly string[], below: readonly Row[]): boolean {
  const others = below.filter((row) => cells.some((cell, column) => row.cells[column] !== cell));
  const words = cells.flatMap((cell, column) => (cell === '' || isNumeric(cell) ? [] : [column]));
  const repeated = words.filter((column) =>
    others.some((row) => row.cells[column] === cells[column]),
  );
  return repeated.length > 1 && repeated.length * 2 > words.length;
}
