/** The interface of a table, whatever its format: named columns, and rows of cells as text. */
import type { Dataset } from '../common/dataset.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { TableFormat } from '../specs/rows.ts';
import type { ColumnSchema, TimeUnit } from '../specs/table-schema.ts';
import { blockCells, filled, type Row, type RowBlock, someRowsOf } from './table-rows.ts';

export interface Table extends Pick<Dataset, 'computeSha256'> {
  readonly format: TableFormat;
  /** Names of the columns. Those without a name are called `column1` and so on. */
  readonly names: readonly string[];
  /** Whether the table has a row with the names of its columns. */
  readonly hasNames: boolean;
  /** The table's file, or the first of its shards. */
  readonly path: string;
  /** Paths, sizes and times of the table's files, to notice changes. */
  readonly stamp: string;
  /**
   * The character between cells. Undefined in formats that store numbers as numbers: their cells
   * have a decimal point.
   */
  readonly separator?: string;
  /** Whether the file comes from a spreadsheet, by its format or its encoding. */
  readonly isFromSpreadsheet: boolean;
  /** The number of rows, or in a file of text the number of lines, which may be more. */
  readonly maximumRows: number;
  /** The other sheets of a workbook, unless they are empty. */
  readonly otherSheets?: readonly string[];
  /** Names of the columns that the file itself declares as labels. */
  readonly labels?: readonly string[];
  /** The unit of each column that the file stores as a count of time. */
  readonly timeUnits?: readonly (TimeUnit | undefined)[];
  /** For `readAs`, in a format whose values have types. It gets what is known of each column. */
  readonly withLearned?: (columns: readonly (LearnedColumn | undefined)[]) => Table;
  readonly notes: readonly string[];
  /** Reads the rows of data, below titles and names, in portions: only one of them is in memory. */
  portions(): AsyncIterable<Iterable<Row>> | Iterable<Iterable<Row>>;
  /** The rows for `blocksOf`, if the format can give columns without making each row. */
  readonly blocks?: (() => Iterable<RowBlock>) | undefined;
  /**
   * The words that join the SHA-256 of the files, since their values are not read as they once were.
   * Some are known only after the rows have been read.
   */
  readonly variants?: readonly string[];
  /** Says where the row with this `line` is, for messages: 'line 3'. */
  locationOf(line: number): string;
}

export type LearnedColumn = Partial<Pick<ColumnSchema, 'type' | 'timeUnit' | 'isUtc'>>;

/** The table with its times written as a model has learned them. `indexes`: where it has each column. */
export const readAs = (
  table: Table,
  columns: readonly LearnedColumn[],
  indexes: readonly number[] = [...columns.keys()],
): Table =>
  table.withLearned?.(table.names.map((_, index) => columns[indexes.indexOf(index)])) ?? table;

export interface Example {
  readonly line: number;
  /** The cell as it is written in the table. */
  readonly cell: string;
}

export async function forEachRow(
  table: Pick<Table, 'portions'>,
  visit: (row: Row) => void,
): Promise<void> {
  for await (const rows of table.portions()) for (const row of rows) visit(row);
}

export type BlockSource =
  | Pick<Table, 'portions' | 'blocks'>
  | { readonly blocks: () => Iterable<RowBlock>; readonly portions?: undefined };

/** Reads the rows of data in blocks, for those who go through them column by column. */
export async function* blocksOf(table: BlockSource): AsyncGenerator<RowBlock> {
  if (table.portions === undefined || table.blocks !== undefined) return yield* table.blocks!();
  for await (const portion of table.portions()) {
    let rows: Row[] = [];
    for (const row of portion) {
      if (rows.push(row) * row.cells.length < blockCells) continue;
      yield blockOf(rows);
      rows = [];
    }
    if (rows.length > 0) yield blockOf(rows);
  }
}

const blockOf = (rows: readonly Row[]): RowBlock => ({
  lines: new Uint32Array(rows.map(({ line }) => line)),
  cellsOf: (column) => rows.map(({ cells }) => cells[column]!),
});

/** Throws `data-invalid` if the table has no row of data. */
export async function firstRowOf(table: Table): Promise<Row> {
  for await (const rows of table.portions()) for (const row of rows) return row;
  return refuseTable(table.path, 'it has no rows below its header');
}

/** Returns the table with its rows changed by `change`, which leaves a row out by undefined. */
export function mapRows(table: Table, change: (row: Row) => Row | undefined): Table {
  function* changed(rows: Iterable<Row>): Generator<Row> {
    for (const row of rows) {
      const result = change(row);
      if (result !== undefined) yield result;
    }
  }
  return {
    ...table,
    blocks: undefined,
    async *portions() {
      for await (const rows of table.portions()) yield changed(rows);
    },
  };
}

export function withoutLine(table: Table, line: number | undefined): Table {
  if (line === undefined) return table;
  const { blocks } = table;
  const without = (block: RowBlock): RowBlock =>
    someRowsOf(block, (row) => block.lines[row] !== line);
  return {
    ...mapRows(table, (row) => (row.line === line ? undefined : row)),
    blocks: blocks && (() => Array.from(blocks(), without)),
  };
}

/** The note on the first cell beside a table of `width` columns, if these rows have one. */
export function notesOnRemarks(
  rows: readonly Row[],
  width: number,
  locationOf: (line: number) => string,
): string[] {
  const row = rows.find(({ cells }) => filled(cells) > width);
  if (row === undefined) return [];
  const remark = quoted(row.cells[filled(row.cells) - 1]!);
  return [`Cells beside the table are left out, such as ${remark} in ${locationOf(row.line)}.`];
}

/** The most cells of a table. Each takes 4 bytes of memory. */
export const maximumCells = 2 ** 28;

export function refuseLargeTable(path: string): never {
  refuseTable(
    path,
    `it has more than ${maximumCells} cells, which would take 1 GiB of memory. Save fewer rows, or its arrays with numpy.save`,
  );
}

/** Writes a value of a typed format, or of a program, as a cell. Numbers keep all their digits. */
export function cellOf(value: unknown): string {
  if (typeof value === 'string') return value;
  if (typeof value === 'number') return Number.isNaN(value) ? '' : String(value);
  if (typeof value === 'boolean' || typeof value === 'bigint') return String(value);
  if (value === null || value === undefined) return '';
  if (value instanceof Date)
    return Number.isNaN(value.getTime())
      ? ''
      : value.toISOString().replace(/(T00:00:00)?\.000Z$/, '');
  // JSON has no functions or symbols.
  return JSON.stringify(value) ?? typeof value;
}

/** Quotes a cell or a name in a message: on one line, and cut if it is long. */
export function quoted(text: string): string {
  return `'${(text.length > 60 ? `${text.slice(0, 57)}...` : text).replaceAll(/\p{Cc}/gu, ' ')}'`;
}

export function refuseTable(path: string, problem: string): never {
  refuseData(`${path}: this file cannot be read as a data set: ${problem}.`);
}

export function refuseChangedTable(path: string): never {
  refuseData(
    `${path} is not the table that the run began with: its header or columns differ. Restore the file, or start a new run.`,
  );
}
