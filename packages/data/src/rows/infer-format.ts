/** Guesses how a file becomes rows or records: its sheet, its separator, and its names. */
import { shellWord, unixAdvice } from '@lockstep/shared';
import { statFile } from '../common/data-file.ts';
import { isJson, isJsonLines, isParquet, isTextTable, isWorkbook } from '../common/file-kinds.ts';
import { refuseData } from '../common/refuse-data.ts';
import { defaultStartBytes, startOfText } from '../common/text-reader.ts';
import type { TableFormat, TableLayout } from '../specs/rows.ts';
import { csvTable, loadCsv } from './csv-table.ts';
import { inferSheetLayout, inferTextLayout, sampledRows } from './infer-layout.ts';
import { readParquetTable } from './parquet-table.ts';
import { recordOf, recordsOf } from './records.ts';
import { refuseTable, type Table } from './table.ts';
import { markIn } from './table-numbers.ts';
import { createRowReader, maximumRow, namesIn, type Row } from './table-rows.ts';
import { loadWorkbook, sheetCalled, sheetTable } from './xlsx-table.ts';

/** The most characters from which the layout of a table is guessed. */
const layoutCharacters = 2 ** 24;

/**
 * Opens a table by a guessed format. `paths`: its file, or its shards of Parquet. Without `sheet`,
 * a workbook's largest is read. Throws `data-invalid`.
 */
export async function sniffTable(paths: readonly string[], sheet?: string): Promise<Table> {
  const path = paths[0]!;
  if (isParquet(path)) return readParquetTable(paths);
  if (isWorkbook(path)) return sniffWorkbook(path, sheet);
  const text =
    (await loadCsv(path)) ??
    refuseTable(
      path,
      `it is larger than 256 MiB. Save it as Parquet, in Python: ${await readingInPandas(path)}.to_parquet("table.parquet")`,
    );
  let start = '';
  for (const piece of text.pieces()) {
    start += piece;
    if (start.length > layoutCharacters) break;
  }
  return csvTable(text, inferTextLayout(path, start) ?? refuseTable(path, 'it has no rows'));
}

async function sniffWorkbook(path: string, sheet: string | undefined): Promise<Table> {
  const sheets = await loadWorkbook(path);
  const chosen =
    sheet === undefined
      ? sheets.toSorted((left, right) => right.cellCount - left.cellCount)[0]
      : sheetCalled(path, sheets, sheet);
  if (chosen === undefined || chosen.cellCount === 0) refuseTable(path, 'it has no rows');
  return sheetTable(path, sheets, chosen.name, inferSheetLayout(chosen.rows));
}

/** The call with which pandas reads a table as it is read here. */
async function readingInPandas(path: string): Promise<string> {
  const { layout, rows = [] } = (await startOfTable(path)) ?? {};
  const { separator = ',', hasNames = true } = layout ?? {};
  const hasCommas =
    separator !== ',' && rows.some(({ cells }) => cells.some((cell) => markIn(cell) === ','));
  const options = [
    separator === ','
      ? ''
      : `, sep=${JSON.stringify(separator === ' ' ? String.raw`\s+` : separator)}`,
    hasCommas ? ', decimal=","' : '',
    hasNames ? '' : ', header=None',
  ];
  // Read in pieces, a column of numbers with a few words would get two types, which Parquet
  // refuses.
  return `pandas.read_csv(${JSON.stringify(path)}${options.join('')}, low_memory=False)`;
}

interface TableStart {
  readonly layout: TableLayout;
  readonly names: readonly string[];
  readonly rows: readonly Row[];
}

/**
 * Finds the columns of a table in a file of text, and reads its first rows. Undefined without any.
 * Reads on until a row of data is whole, unless the file may be a text of one long line.
 */
export async function startOfTable(path: string): Promise<TableStart | undefined> {
  const mostBytes = isTextTable(path) ? maximumRow : defaultStartBytes;
  for (let bytes = defaultStartBytes; ; bytes *= 8) {
    const table = tableInStart(path, await startOfText(path, bytes));
    if (table?.rows[0] || bytes >= mostBytes || bytes >= (await statFile(path)).size) return table;
  }
}

function tableInStart(path: string, start: string): TableStart | undefined {
  const zero = start.indexOf('\0');
  if (zero >= 0)
    refuseData(
      `${path}: this is not a table, despite its name: line ${start.slice(0, zero).split('\n').length} has a NUL byte. Save it as CSV, or remove such bytes${unixAdvice(`: tr -d '\\000' < ${shellWord(path)} > table.csv`, '.')}`,
    );
  const layout = inferTextLayout(path, start);
  if (layout === undefined) return undefined;
  const all = [...createRowReader(path, { ...layout, firstLine: 1 }).read(start)];
  const rows = all.filter(({ line }) => line >= layout.firstLine);
  return { layout, names: namesIn(all, layout)!, rows };
}

/** Guesses the format by which `recordsOf` reads a file. Throws `data-invalid`. */
export async function inferRecordFormat(path: string): Promise<TableFormat> {
  if (isJsonLines(path) || isJson(path) || isParquet(path)) return {};
  if (isWorkbook(path)) return (await sniffTable([path])).format;
  const { layout } = (await startOfTable(path)) ?? {};
  return { layout };
}

/** The first rows of a table in any format, by the names of their columns. */
export async function firstRecords(path: string): Promise<Readonly<Record<string, unknown>>[]> {
  if (!isParquet(path) && !isWorkbook(path)) {
    const start = await startOfTable(path);
    if (start === undefined) return [];
    // Without a whole row, the names are known all the same.
    return (start.rows.length === 0 ? [{ cells: [] }] : start.rows).map(({ cells }) =>
      recordOf(start.names, cells),
    );
  }
  const records: Record<string, unknown>[] = [];
  for await (const { value } of recordsOf(path, await inferRecordFormat(path)))
    if (records.push(value as Record<string, unknown>) === sampledRows) break;
  return records;
}
