/** The interface of a table, whatever its format: named columns, and rows of cells as text. */
import { openByPosition, sha256Of } from '../common/data-file.ts';
import type { Dataset } from '../common/dataset.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { Header, Row, StoredLayout } from './table-rows.ts';

export interface Table extends Header, Pick<Dataset, 'computeSha256'> {
  /** The table's file, or the first of its shards. */
  readonly path: string;
  /** Paths, sizes and times of the table's files, to notice changes. */
  readonly stamp: string;
  /**
   * The character between cells. Undefined in formats that store numbers as numbers: their cells
   * have a decimal point.
   */
  readonly separator?: string;
  /** Where the names and the rows are. Undefined in Parquet, which says so itself. */
  readonly layout?: StoredLayout | undefined;
  /** Whether the file comes from a spreadsheet, by its format or its encoding. */
  readonly isFromSpreadsheet: boolean;
  /** The number of rows, if the format tells it before they are read. */
  readonly rowCount?: number;
  /** The sheet that is read, and the workbook's others. */
  readonly sheets?: { readonly read: string; readonly others: readonly string[] };
  /** Names of the columns that the file itself declares as labels. */
  readonly labels?: readonly string[];
  readonly notes: readonly string[];
  /** Reads the rows of data, below titles and names, in portions: only one of them is in memory. */
  portions(): AsyncIterable<Iterable<Row>> | Iterable<Iterable<Row>>;
  /** Says where the row with this `line` is, for messages: 'line 3'. */
  placeOf(line: number): string;
}

export async function forEachRow(
  table: Pick<Table, 'portions'>,
  visit: (row: Row) => void,
): Promise<void> {
  for await (const rows of table.portions()) for (const row of rows) visit(row);
}

export async function firstRows(table: Pick<Table, 'portions'>, count: number): Promise<Row[]> {
  const first: Row[] = [];
  for await (const rows of table.portions())
    for (const row of rows) if (first.push(row) === count) return first;
  return first;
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
  return JSON.stringify(value);
}

/**
 * The stamp and the SHA-256 of files that are not kept in memory. `facts`: what `stat` says of
 * each.
 */
export function identityOf(
  paths: readonly string[],
  facts: readonly { readonly size: number; readonly mtimeMs: number }[],
): Pick<Table, 'stamp' | 'computeSha256'> {
  const stamp = paths
    .map((path, index) => `${path} ${facts[index]!.size} ${facts[index]!.mtimeMs}`)
    .join('\n');
  /**
   * Each file is open only while it is hashed: a table may have more shards than a process may have
   * open files.
   */
  function* files(): Generator<ReturnType<typeof openByPosition>> {
    for (const [index, path] of paths.entries()) {
      const file = openByPosition(path, facts[index]!.size, stamp);
      try {
        yield file;
      } finally {
        file.close();
      }
    }
  }
  return { stamp, computeSha256: () => sha256Of(files()) };
}

/** Quotes a cell or a name in a message: on one line, and cut if it is long. */
export function quoted(text: string): string {
  return `'${(text.length > 60 ? `${text.slice(0, 57)}...` : text).replaceAll(/\p{Cc}/gu, ' ')}'`;
}

export function refuseTable(path: string, problem: string): never {
  refuseData(`${path}: this file cannot be read as a data set: ${problem}.`);
}
