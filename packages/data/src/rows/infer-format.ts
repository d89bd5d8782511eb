/** Guesses how a file becomes rows or records: its sheet, its separator, and its names. */
import { statFile } from '../common/data-file.ts';
import { isJson, isJsonLines, isParquet, isTextTable, isWorkbook } from '../common/file-kinds.ts';
import { checkText, defaultStartBytes, startOfText } from '../common/text-reader.ts';
import { encodedAs, type TableFormat, type TableLayout } from '../specs/rows.ts';
import { csvTable, loadCsv } from './csv-table.ts';
import { beyondAllLines, inferSheetLayout, inferTextLayout, sampledRows } from './infer-layout.ts';
import { readParquetTable } from './parquet-table.ts';
import { recordOf, recordsOf } from './records.ts';
import { refuseTable, type Table } from './table.ts';
import { markIn } from './table-numbers.ts';
import { maximumRow, namesIn, type Row, rowsInStart } from './table-rows.ts';
import { loadWorkbook, sheetCalled, sheetTable } from './xlsx-table.ts';

/** The characters from which the layout of a table is guessed, unless its first rows are longer. */
const layoutCharacters = 2 ** 24;

/**
 * Opens a table by a guessed format. `paths`: its file, or its shards of Parquet. Without `sheet`,
 * a workbook's largest is read. Throws `data-invalid`.
 */
export async function sniffTable(
  paths: readonly string[],
  encoding: string | undefined,
  sheet?: string,
): Promise<Table> {
  const path = paths[0]!;
  if (isParquet(path)) return readParquetTable(paths);
  if (isWorkbook(path)) return sniffWorkbook(path, sheet);
  const text =
    (await loadCsv(path, encoding)) ??
    refuseTable(
      path,
      `it is larger than 256 MiB. Save it as Parquet, in Python: ${await readingInPandas(path, encoding)}.to_parquet("table.parquet")`,
    );
  const layoutIn = (characters: number): TableLayout | undefined => {
    let start = '';
    for (const piece of text.pieces()) {
      start += piece;
      if (start.length > characters) break;
    }
    return inferTextLayout(path, start);
  };
  const usual = layoutIn(layoutCharacters);
  const hasRows = usual !== undefined && usual.firstLine !== beyondAllLines;
  const layout = hasRows ? usual : layoutIn(maximumRow);
  return csvTable(text, layout ?? refuseTable(path, 'it has no rows'));
}

/** Opens the sheet that is `asked` for, or else the one of the training table, or the largest. */
export async function sniffOtherTable(
  paths: readonly string[],
  encoding: string | undefined,
  asked: string | undefined,
  trained: string | undefined,
): Promise<Table> {
  const table = await sniffTable(paths, encoding, asked);
  const hasTrained = asked === undefined && table.otherSheets?.some((name) => name === trained);
  return hasTrained ? sniffTable(paths, encoding, trained) : table;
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
async function readingInPandas(path: string, encoding: string | undefined): Promise<string> {
  const { layout, rows = [] } = (await startOfTable(path, encoding)) ?? {};
  const { separator = ',', hasNames = true } = layout ?? {};
  const hasCommas =
    separator !== ',' && rows.some(({ cells }) => cells.some((cell) => markIn(cell) === ','));
  const options = [
    separator === ','
      ? ''
      : `, sep=${JSON.stringify(separator === ' ' ? String.raw`\s+` : separator)}`,
    hasCommas ? ', decimal=","' : '',
    hasNames ? '' : ', header=None',
    encoding === undefined ? '' : `, encoding=${JSON.stringify(encoding)}`,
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
export async function startOfTable(
  path: string,
  encoding: string | undefined,
): Promise<TableStart | undefined> {
  const mostBytes = isTextTable(path) ? maximumRow : defaultStartBytes;
  for (let bytes = defaultStartBytes; ; bytes *= 8) {
    const start = await startOfText(path, encoding, bytes);
    // A file with another name may yet prove to be no data.
    if (start.includes('\0') || (isTextTable(path) && start.slice(0, -1).includes('\ufffd')))
      await checkText(path, encoding);
    const table = tableInStart(path, start);
    if (table?.rows[0] || bytes >= mostBytes || bytes >= (await statFile(path)).size) return table;
  }
}

function tableInStart(path: string, start: string): TableStart | undefined {
  const layout = inferTextLayout(path, start);
  if (layout === undefined) return undefined;
  const all = [...rowsInStart(path, start, { ...layout, firstLine: 1 })];
  const rows = all.filter(({ line }) => line >= layout.firstLine);
  return { layout, names: namesIn(all, layout)!, rows };
}

/** Guesses the format by which `recordsOf` reads a file. Throws `data-invalid`. */
export async function inferRecordFormat(
  path: string,
  encoding: string | undefined,
): Promise<TableFormat> {
  if (isJsonLines(path) || isJson(path) || isParquet(path)) return encodedAs(encoding);
  if (isWorkbook(path)) return (await sniffTable([path], encoding)).format;
  const { layout } = (await startOfTable(path, encoding)) ?? {};
  return { ...encodedAs(encoding), layout };
}

/** The first rows of a table in any format, by the names of their columns. */
export async function firstRecords(
  path: string,
  encoding: string | undefined,
): Promise<Readonly<Record<string, unknown>>[]> {
  if (!isParquet(path) && !isWorkbook(path)) {
    const start = await startOfTable(path, encoding);
    if (start === undefined) return [];
    // Without a whole row, the names are known all the same.
    return (start.rows.length === 0 ? [{ cells: [] }] : start.rows).map(({ cells }) =>
      recordOf(start.names, cells),
    );
  }
  const records: Record<string, unknown>[] = [];
  for await (const { value } of recordsOf(path, await inferRecordFormat(path, encoding)))
    if (records.push(value as Record<string, unknown>) === sampledRows) break;
  return records;
}
