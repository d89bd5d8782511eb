/** Finds the headers of further exports in a table that was joined from several, as by `cat`. */
import { refuseData } from '../common/refuse-data.ts';
import type { TableLayout } from '../specs/rows.ts';
import { quoted } from './table.ts';
import type { Row } from './table-rows.ts';

/** The word that joins the SHA-256 of a table that has such rows. */
export const repeatedHeaderVariant = 'without repeated headers';

/** A later file's byte-order mark stands before its first quotation mark, which then is not removed. */
export const headerKeyOf = (cell = ''): string =>
  (cell.startsWith('"') && cell.endsWith('"') ? cell.slice(1, -1) : cell).toLowerCase();

/** Tells whether a row repeats the header. It gets the row's `line`, and a function for its cells. */
type HeaderCheck = (line: number, cellAt: (column: number) => string | undefined) => boolean;

/**
 * Makes the check for a table. `start`: its rows from the first line to the first row of data, at
 * least. The check throws `data-invalid` for a header with other names, or another order of them.
 */
export function createHeaderCheck(
  path: string,
  start: readonly Row[],
  { width, topLine, firstLine, hasNames, areNumbered }: TableLayout,
  locationOf: (line: number) => string = (line) => `line ${line}`,
): HeaderCheck {
  const keysOf = (cellAt: (column: number) => string | undefined): string[] =>
    Array.from({ length: width }, (_, column) => headerKeyOf(cellAt(column)));
  const keysIn = (row: Row | undefined): string[] => keysOf((column) => row?.cells[column]);
  const top = start.find(({ line }) => line === topLine);
  const names = keysIn(top);
  const first = keysIn(
    start.find((row) => row.line >= firstLine && keysIn(row).join() !== names.join()),
  );
  // Among small whole numbers, 0, 1, 2 may be a row.
  if (!hasNames || [...names, ...first].every((key) => /^\d{0,2}$/.test(key))) return () => false;
  /** The titles, the names and the units. */
  const header = start.filter(({ line }) => line < firstLine).map(keysIn);
  const known = new Set(names.filter((name) => name !== ''));
  const beginnings = new Set([...known, ...header.map(([key]) => key!)]);
  const countNames = (keys: readonly string[]): number =>
    new Set(keys.filter((key) => known.has(key))).size;
  // Some tables have the names of their columns as values, such as the boxes that were ticked.
  const asValues = countNames(first);
  const fewest = areNumbered || asValues > 0 ? known.size : Math.floor(known.size / 2) + 1;
  return (line, cellAt) => {
    // Most rows show at once that they hold data.
    if (!beginnings.has(headerKeyOf(cellAt(0))) && !known.has(headerKeyOf(cellAt(1)))) return false;
    const keys = keysOf(cellAt);
    if (header.some((row) => row.every((key, column) => key === keys[column]))) return true;
    if (2 * asValues > known.size || countNames(keys) < Math.max(2, fewest)) return false;
    const column = keys.findIndex((key, at) => key !== names[at]);
    return refuseData(
      `${path}: ${locationOf(line)} is a second header, which has ${quoted(cellAt(column) ?? '')} where the first has ${quoted(top!.cells[column] ?? '')}. Give the joined tables the same columns in the same order.`,
    );
  };
}
