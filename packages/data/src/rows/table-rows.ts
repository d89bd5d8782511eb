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

/** Some rows of a table, to be read column by column. */
export interface RowBlock {
  /** The `line` of each row. */
  readonly lines: Uint32Array;
  cellsOf(column: number): readonly string[];
  /** A column whose cells were given as numbers that float32 can hold, with NaN for the empty ones. */
  numbersOf?(column: number): Float64Array | undefined;
  /** A row as its file has it, with separators and quotation marks. */
  textAt?(row: number): string;
}

/** Rows of a table's text, of which only the bounds of the cells are known until they are read. */
export class TextBlock implements RowBlock {
  readonly lines: Uint32Array;
  readonly #text: string;
  /** Row by row: where each cell begins in the text, and where one more would. */
  readonly #bounds: Uint32Array;
  /** Where each row begins in `#bounds`, and where one more would. */
  readonly #firsts: Uint32Array;

  constructor(text: string, lines: Uint32Array, bounds: Uint32Array, firsts: Uint32Array) {
    this.lines = lines;
    this.#text = text;
    this.#bounds = bounds;
    this.#firsts = firsts;
  }

  widthOf(row: number): number {
    return this.#firsts[row + 1]! - this.#firsts[row]! - 1;
  }

  rowAt(row: number): Row {
    const cells: string[] = [];
    for (let at = this.#firsts[row]!; at < this.#firsts[row + 1]! - 1; at += 1)
      cells.push(cellAt(this.#text, this.#bounds, at));
    return { line: this.lines[row]!, cells };
  }

  /** Undefined beyond the row's last cell. */
  cellAt(row: number, column: number): string | undefined {
    return column < this.widthOf(row)
      ? cellAt(this.#text, this.#bounds, this.#firsts[row]! + column)
      : undefined;
  }

  textAt(row: number): string {
    const end = this.#bounds[this.#firsts[row + 1]! - 1]!;
    return this.#text.slice(this.#bounds[this.#firsts[row]!], end - 1);
  }

  /** Every row must have this column. */
  cellsOf(column: number): string[] {
    // oxlint-disable-next-line unicorn/no-new-array -- Much faster than a growing one.
    const cells = new Array<string>(this.lines.length);
    for (let row = 0; row < cells.length; row += 1)
      cells[row] = cellAt(this.#text, this.#bounds, this.#firsts[row]! + column);
    return cells;
  }

  *[Symbol.iterator](): Generator<Row> {
    for (let row = 0; row < this.lines.length; row += 1) yield this.rowAt(row);
  }
}

interface RowReader {
  /**
   * Takes the next piece of the table's text, and returns the rows of data that are complete,
   * except empty ones. Lines end with \n. Rows after a very long one may come with a later piece.
   */
  read(piece: string): Generator<TextBlock>;
  /** Returns the remaining rows. Throws `data-invalid` if the text ends within a cell. */
  end(): TextBlock[];
}

/** The most characters of a row. A longer one is a mistake: a quotation mark that is not closed. */
export const maximumRow = 2 ** 27;

/** The number of cells from which a block is full. */
export const blockCells = 2 ** 14;

type Dialect = Pick<TableLayout, 'separator' | 'firstLine'>;

/** The whole rows in the start of a table's text. */
export function* rowsInStart(path: string, start: string, dialect: Dialect): Generator<Row> {
  const reader = createRowReader(path, dialect);
  // Most callers stop after a few rows. Each piece is as long as all before it, so no row waits.
  for (let shift = 12, from = 0; shift >= 0; shift -= 1) {
    const end = start.length >> shift;
    for (const block of reader.read(start.slice(from, end))) yield* block;
    from = end;
  }
}

/** Splits a table's text into rows. `path` is for messages. */
export function createRowReader(path: string, { separator = ',', firstLine }: Dialect): RowReader {
  let waiting = '';
  /** The length of the last row that was not whole. It is scanned again when that has doubled. */
  let scanned = 0;
  const cursor: Cursor = { at: 0, line: 1 };
  const refuse = (): never =>
    refuseData(
      `${path}: a quotation mark opens a cell in line ${cursor.line}, and is never closed. Remove the mark, or add the closing one.`,
    );
  function* scan(): Generator<TextBlock> {
    const code = separator.charCodeAt(0);
    for (let block; (block = nextBlock(waiting, cursor, code, firstLine)) !== undefined;)
      yield block;
    waiting = waiting.slice(cursor.at);
    scanned = waiting.length;
    cursor.at = 0;
    if (scanned > maximumRow) refuse();
  }
  return {
    *read(piece) {
      waiting += separator === ' ' ? piece.replaceAll(/[^\S\n ]/g, ' ') : piece;
      if (waiting.length >= 2 * scanned) yield* scan();
    },
    end() {
      const blocks = [...scan()];
      return waiting === '' ? blocks : refuse();
    },
  };
}

/** The position in a text at which the next row begins, and its line in the file. */
interface Cursor {
  at: number;
  line: number;
}

/** The character with which DOS ended files. */
const endOfFile = '\x1a';
const newline = '\n'.charCodeAt(0);
const space = ' '.charCodeAt(0);
const quote = '"'.charCodeAt(0);

/** Scans the rows from `cursor` on, and moves it behind them. Undefined if no more are whole. */
function nextBlock(
  text: string,
  cursor: Cursor,
  separator: number,
  firstLine: number,
): TextBlock | undefined {
  const bounds: number[] = [];
  const firsts = [0];
  const lines: number[] = [];
  while (bounds.length < blockCells) {
    const { line } = cursor;
    const first = bounds.length;
    const isWhole = scanRow(text, cursor, separator, bounds);
    if (isWhole && line >= firstLine && !isEmptyRow(text, bounds, first)) {
      lines.push(line);
      firsts.push(bounds.length);
    } else bounds.length = first;
    if (!isWhole) break;
  }
  return lines.length === 0
    ? undefined
    : new TextBlock(text, new Uint32Array(lines), new Uint32Array(bounds), new Uint32Array(firsts));
}

/** Adds the bounds of the row at `cursor`, and moves it. False if the text ends before the row does. */
function scanRow(text: string, cursor: Cursor, separator: number, bounds: number[]): boolean {
  const { length } = text;
  let lines = 1;
  let hasQuotes = false;
  // The native search is much faster than the loop below, if a long row is not whole.
  if (!text.includes('\n', cursor.at)) return false;
  for (let at = cursor.at; ; at += 1) {
    const start = at;
    while (at < length && text.charCodeAt(at) === space) at += 1;
    if (at === length) return false;
    if (text.charCodeAt(at) === quote) {
      const close = closingQuote(text, at);
      if (close < 0) return false;
      for (; at <= close; at += 1) if (text.charCodeAt(at) === newline) lines += 1;
      hasQuotes = true;
    }
    const rest = at;
    let code = 0;
    while (at < length && (code = text.charCodeAt(at)) !== separator && code !== newline) at += 1;
    if (at === length) return false;
    bounds.push(start);
    if (code === separator) continue;
    // Where spaces separate cells, those at the end of a line begin none.
    if (separator !== space || hasQuotes || at > rest || start === cursor.at) bounds.push(at + 1);
    cursor.at = at + 1;
    cursor.line += lines;
    return true;
  }
}

/** The position of the quotation mark that closes the one at `open`, or -1. */
function closingQuote(text: string, open: number): number {
  let close = text.indexOf('"', open + 1);
  // Two quotation marks stand for one within the cell.
  while (close >= 0 && text[close + 1] === '"') close = text.indexOf('"', close + 2);
  return close;
}

function isEmptyRow(text: string, bounds: readonly number[], first: number): boolean {
  for (let at = first; at < bounds.length - 1; at += 1) {
    const cell = unquoted(text, bounds[at]!, bounds[at + 1]! - 1);
    if (cell !== '' && cell !== endOfFile) return false;
  }
  return true;
}

const cellAt = (text: string, bounds: Uint32Array, at: number): string =>
  unquoted(text, bounds[at]!, bounds[at + 1]! - 1);

/** Whether a character is neither a space nor a quotation mark, in any script. */
const isPlain = (code: number): boolean => code > quote && code < 0x7f;

/** The cell between two positions, without its quotation marks and the spaces around it. */
function unquoted(text: string, start: number, end: number): string {
  if (start === end) return '';
  if (isPlain(text.charCodeAt(start)) && isPlain(text.charCodeAt(end - 1)))
    return text.slice(start, end);
  let open = start;
  while (open < end && text.charCodeAt(open) === space) open += 1;
  if (text.charCodeAt(open) !== quote) return text.slice(open, end).trim();
  const close = closingQuote(text, open);
  const inside = text.slice(open + 1, close);
  const cell = inside.includes('"') ? unescaped(inside) : inside;
  return cell + text.slice(close + 1, end).trim();
}

/** Makes one quotation mark of each two. The text has them only in pairs. */
function unescaped(text: string): string {
  // UTF-8 cannot hold half of a surrogate pair.
  if (text.length < 2 ** 12 || /\p{Surrogate}/u.test(text)) return text.split('""').join('"');
  // A string for each of a million parts, as also `replaceAll` makes, takes many times as long.
  const bytes = Buffer.from(text);
  let length = 0;
  for (let at = 0; at < bytes.length; at += bytes[at] === quote ? 2 : 1) {
    bytes[length] = bytes[at]!;
    length += 1;
  }
  return bytes.toString('utf8', 0, length);
}

/** The rows of a block for which `keeps` holds, by their positions in it. */
export function someRowsOf(block: RowBlock, keeps: (row: number) => boolean): RowBlock {
  const kept: number[] = [];
  for (let row = 0; row < block.lines.length; row += 1) if (keeps(row)) kept.push(row);
  if (kept.length === block.lines.length) return block;
  return {
    lines: Uint32Array.from(kept, (row) => block.lines[row]!),
    cellsOf(column) {
      const cells = block.cellsOf(column);
      return kept.map((row) => cells[row]!);
    },
  };
}

/**
 * Makes the function that tells whether a row with too many cells has remarks beside the table. A
 * spreadsheet then gives every line as many cells, while a stray separator lengthens only its own.
 * It must get the length of each row in turn, from the first on.
 */
export function createRemarkCheck(): (length: number) => boolean {
  let common: number | undefined;
  return (length) => {
    common = (common ?? length) === length ? length : NaN;
    return common === length;
  };
}

/** The number of cells in a row, without empty ones at the end. */
export const filled = (cells: readonly string[]): number =>
  cells.findLastIndex((cell) => cell !== '') + 1;

/** Cuts or pads rows to `width` cells, and leaves out those that are then empty. */
export const narrowed = (rows: readonly Row[], width: number): Row[] =>
  rows
    .map(({ line, cells }) => ({
      line,
      cells: Array.from({ length: width }, (_, column) => cells[column] ?? ''),
    }))
    .filter(({ cells }) => filled(cells) > 0);
