/** Guesses the separator of a table, and where its names and its rows are, from its first rows. */
import type { TableLayout } from '../specs/rows.ts';
import { headerKeyOf } from './repeated-header.ts';
import { missingNumber } from './table-numbers.ts';
import { filled, narrowed, type Row, rowsInStart } from './table-rows.ts';

/**
 * Characters that can separate cells. The first that fits is chosen. Commas are last, since cells
 * contain them most often.
 */
const separators = ['\t', ';', '|', ','];

/** The number of rows from which the layout of a table is guessed. */
export const sampledRows = 100;

/** Matches a first line such as 'sep=;', by which Excel names the separator. */
const saysSeparator = /^sep=(.)\n/i;

/** The `firstLine` of a table in which no row of data was found. */
export const beyondAllLines = Number.MAX_SAFE_INTEGER;

/** Guesses the layout of a file of text from its `start`. Undefined without rows. */
export function inferTextLayout(path: string, start: string): TableLayout | undefined {
  const said = saysSeparator.exec(start)?.[1];
  const candidates = (said === undefined ? separators : [said]).map((separator) =>
    candidateFor(path, start, separator),
  );
  const bySpaces = candidateFor(path, start, ' ');
  // Rows of text have spaces too, but not the same number in each. A last column of names may
  // follow a tab.
  const isWorse = ({ width, rows }: Candidate): boolean =>
    width === 1 || rows.every(hasListOfNumbers);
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
  const isRectangle = own.every(({ cells }) => cells.length === own[0]!.cells.length);
  const narrow = isRectangle ? widthWithoutRemarks(own, width) : width;
  const layout = inferHeader(narrow < width ? narrowed(own, narrow) : own, narrow);
  return layout && { separator, ...layout };
}

/** Guesses the layout of a sheet that is not empty. */
export function inferSheetLayout(rows: readonly Row[]): TableLayout {
  const start = rows.slice(0, sampledRows);
  // Titles above the names, and remarks beside the table, fill fewer rows than the table does.
  const width = Math.max(
    ...start.map(({ cells }) => filled(cells)).filter((count, _, all) => isCommon(count, all)),
  );
  const narrow = widthWithoutRemarks(start, width);
  return inferHeader(narrowed(start, narrow), narrow)!;
}

/**
 * The number of a table's columns, if remarks beside it make a few rows up to `width` cells wide.
 * Otherwise `width`: the first such row has the names, and those above it are titles.
 */
function widthWithoutRemarks(rows: readonly Row[], width: number): number {
  const counts = rows.map(({ cells }) => filled(cells));
  const usual = counts.toSorted((left, right) => left - right)[counts.length >> 1] ?? 0;
  const top = rows.findIndex(({ cells }) => Boolean(cells[usual - 1]));
  const own = counts[top] ?? width;
  if (own >= width) return width;
  const below = rows.slice(top + 1);
  const first = below.find(({ cells }) => filled(cells) > own);
  if (first === undefined) return width;
  // A remark stands behind an empty column, or else beside values.
  if (below.every(({ cells }) => !cells[own])) return own;
  const isValue = (cell: string, column: number): boolean =>
    isNumeric(cell) ||
    (cell !== '' && below.some((row) => row !== first && row.cells[column] === cell));
  const hasRemark = first.cells.slice(0, own).some(isValue);
  return hasRemark && areNames(rows[top]!.cells.slice(0, own), below) ? own : width;
}

/**
 * Whether rows that are `count` cells wide belong to the table: one of the first three rows is as
 * wide, or a tenth of all.
 */
function isCommon(count: number, counts: readonly number[]): boolean {
  return (
    counts.slice(0, 3).includes(count) ||
    counts.filter((each) => each >= count).length * 10 >= counts.length
  );
}

/**
 * Finds the names of `width` columns in the first rows of a table. Rows with fewer cells above the
 * names are titles. Undefined if no row has that many cells.
 */
function inferHeader(rows: readonly Row[], width: number): TableLayout | undefined {
  const at = rows.findIndex(({ cells }) => filled(cells) === width);
  const first = rows[at];
  if (first === undefined) return undefined;
  const cells = first.cells.slice(0, width);
  // Tables that were joined repeat their titles, names and units, perhaps in another order.
  const keyOf = (row: Row): string =>
    row.cells.slice(0, width).map(headerKeyOf).toSorted().join('\n');
  const below = rows.slice(at + 1);
  const above = new Set(rows.slice(0, at + 1).map(keyOf));
  const data = below.filter((row) => !above.has(keyOf(row)));
  const [second, ...others] = data;
  const areNumbered = isMostlyNumeric(cells) && areNumberedNames(cells, below);
  const beginsLikeNames = areNames(cells, below) && areWordsRepeated(cells, data);
  const hasNames = areNumbered || (areNames(cells, below) && !beginsLikeNames);
  const belowUnits = others.filter((row) => keyOf(row) !== keyOf(second!));
  const repeatsUnits = others.length - belowUnits.length <= below.length - data.length;
  const hasUnits =
    hasNames &&
    second === below[0] &&
    repeatsUnits &&
    belowUnits.length > 0 &&
    areUnits(second!, belowUnits);
  const firstLine = hasNames ? (below[hasUnits ? 1 : 0]?.line ?? beyondAllLines) : first.line;
  return {
    width,
    topLine: first.line,
    firstLine,
    hasNames,
    areNumbered,
    hasUnits,
    beginsLikeNames,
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
  for (const row of rowsInStart(path, start, { separator, firstLine: 1 }))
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

export const isNumeric = (cell: string): boolean => /^[+-]?[.,]*\d[\d.,]*(e[+-]?\d+)?$/i.test(cell);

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
function areUnits({ cells }: Row, below: readonly Row[]): boolean {
  const columns = cells.flatMap((cell, column) => (missingNumber.test(cell) ? [] : [column]));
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

/** Whether most words of a row come again in their columns, as categories do. */
function areWordsRepeated(cells: readonly string[], below: readonly Row[]): boolean {
  const words = cells.flatMap((cell, column) => (cell === '' || isNumeric(cell) ? [] : [column]));
  const repeated = words.filter((column) =>
    below.some((row) => row.cells[column] === cells[column]),
  );
  // A second header with a few other names repeats most of them at once, and no other row has any.
  const shared = below.map(
    (row) => words.filter((column) => row.cells[column] === cells[column]).length,
  );
  const isSecondHeader = (count: number): boolean => count * 2 > cells.length;
  const isJoined =
    shared.filter(Boolean).every(isSecondHeader) &&
    shared.filter(Boolean).length * 4 < below.length;
  return repeated.length > 1 && repeated.length * 2 > words.length && !isJoined;
}
