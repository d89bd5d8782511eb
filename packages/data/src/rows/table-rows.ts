/** Splits tables as spreadsheets and programs save them (RFC 4180, with any separator). */
import { refuseData } from '../common/refuse-data.ts';
import type { TableLayout } from '../specs/rows.ts';

export interface Row {
  /** The line of the file where the row begins, from 1 on. */
  readonly line: number;
  readonly cells: readonly string[];
}

/** The names of a table's columns. Undefined if the layout does not fit its rows. */
export function namesIn(
  rows: Iterable<Row>,
  { topLine, width, hasNames }: TableLayout,
): string[] | undefined {
  for (const { line, cells } of rows) {
    if (line < topLine) continue;
    const own = cells.slice(0, width);
    if (line > topLine || filled(own) < width) break;
    return own.map((name, column) => (hasNames && name) || `column${column + 1}`);
  }
  return undefined;
}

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
export const maximumRow = 2 ** 27;

/** Splits a table's text into rows. `path` is for messages. */
export function createRowReader(
  path: string,
  { separator = ',', firstLine }: Pick<TableLayout, 'separator' | 'firstLine'>,
): RowReader {
  let waiting = '';
  let line = 1;
  const refuse = (): never =>
    refuseData(
      `${path}: a quotation mark opens a cell in line ${line}, and is never closed. Remove the mark, or add the closing one.`,
    );
  return {
    *read(piece) {
      waiting += separator === ' ' ? piece.replaceAll('\t', ' ') : piece;
      let start = 0;
      for (let row; (row = rowAt(waiting, start, separator)) !== undefined;) {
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
function rowAt(text: string, start: number, separator: string): FoundRow | undefined {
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
    if (at === text.length) return undefined;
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

/** The number of cells in a row, without empty ones at the end. */
export const filled = (cells: readonly string[]): number =>
  cells.findLastIndex((cell) => cell !== '') + 1;
