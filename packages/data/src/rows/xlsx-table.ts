/**
 * Tables in workbooks of Excel. Formulas are read as their stored results, and errors such as
 * #DIV/0! as empty cells.
 */
import { text } from 'node:stream/consumers';
import { LockstepError } from '@lockstep/shared';
import { statFile } from '../common/data-file.ts';
import { identityOf } from '../common/file-identity.ts';
import { cacheLatest } from '../common/latest.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import type { TableLayout } from '../specs/rows.ts';
import { cellOf, quoted, refuseChangedTable, refuseTable, type Table } from './table.ts';
import { filled, namesIn, type Row } from './table-rows.ts';

/**
 * The most bytes that a workbook may unpack to: about three million cells. It is read whole, into
 * several times as much memory.
 */
const maximumBytes = 128 * 2 ** 20;

/** The most cells between A1 and the last values of a sheet. Empty ones take memory too. */
const maximumCells = 2 ** 25;

const latestSheets = cacheLatest<Sheet[]>();

/** Loads the sheets of a workbook into memory. Throws `data-invalid`. */
export async function loadWorkbook(path: string): Promise<Sheet[]> {
  const { size, mtimeMs } = await statFile(path);
  return latestSheets([path, size, mtimeMs], () => sheetsOf(path)).catch((cause: unknown) => {
    if (cause instanceof LockstepError) throw cause;
    const advice = 'If it has a password or an older format, save it again as .xlsx or CSV';
    refuseData(
      `${path}: this file cannot be read as an Excel workbook (${(cause as Error).message}). ${advice}.`,
      cause,
    );
  });
}

/** Throws `data-invalid` if the workbook at `path` has no sheet of this name. */
export function sheetCalled(path: string, sheets: readonly Sheet[], wanted: string): Sheet {
  return (
    sheets.find(({ name }) => name.toLowerCase() === wanted.toLowerCase()) ??
    refuseData(
      `${path} has no sheet ${quoted(wanted)}. Its sheets are ${shortList(sheets.map(({ name }) => name))}. Choose one with --sheet.`,
    )
  );
}

export async function sheetTable(
  path: string,
  sheets: readonly Sheet[],
  sheet: string,
  layout: TableLayout,
): Promise<Table> {
  const chosen = sheetCalled(path, sheets, sheet);
  const { firstLine, width, hasNames } = layout;
  const rows = chosen.rows.filter(
    ({ line, cells }) => line >= firstLine && cells.slice(0, width).some((cell) => cell !== ''),
  );
  const beside = chosen.rows.find(({ cells }) => filled(cells) > width);
  return {
    ...(await identityOf([path])),
    format: { sheet: chosen.name, layout },
    names: namesIn(chosen.rows, layout) ?? refuseChangedTable(path),
    hasNames,
    path,
    isFromSpreadsheet: true,
    maximumRows: rows.length,
    otherSheets: sheets
      .filter((each) => each !== chosen && each.cellCount > 0)
      .map(({ name }) => name),
    notes: beside
      ? [
          `Cells beside the table are left out, such as ${quoted(beside.cells[filled(beside.cells) - 1]!)} in row ${beside.line}.`,
        ]
      : [],
    portions: () => [rows],
    locationOf: (line) => `row ${line}`,
  };
}

interface Sheet {
  readonly name: string;
  /** The rows that are not empty, without the empty columns on the left. */
  readonly rows: readonly Row[];
  readonly cellCount: number;
}

async function sheetsOf(path: string): Promise<Sheet[]> {
  // Imported here, since few data sets need it.
  const { default: readWorkbook } = await import('read-excel-file/node');
  await checkSize(path);
  // A sheet that is a chart has no data.
  const sheets = (await readWorkbook(path)).filter(({ data }) => Array.isArray(data));
  return sheets.map(({ sheet: name, data }) => {
    const margin = (data[0] ?? []).findIndex((_, column) =>
      data.some((row) => row[column] !== null),
    );
    const rows = data
      .map((row, index) => ({ line: index + 1, cells: row.slice(margin).map(cellOf) }))
      .filter(({ cells }) => filled(cells) > 0);
    return { name, rows, cellCount: rows.reduce((sum, { cells }) => sum + filled(cells), 0) };
  });
}

/** Refuses a workbook that would fill the memory, before it is parsed. */
async function checkSize(path: string): Promise<void> {
  const zip = await (await import('yauzl')).openPromise(path, { lazyEntries: true });
  let bytes = 0;
  for await (const entry of zip.eachEntry()) {
    bytes += entry.uncompressedSize;
    if (bytes > maximumBytes)
      refuseTable(
        path,
        'it unpacks to more than 128 MiB. Save the sheet as CSV, and give --data that file',
      );
    if (!entry.fileName.endsWith('.xml')) continue;
    let rows = 0;
    let columns = 0;
    // Matches the cells that hold something.
    for (const [, letters, row] of (await text(await zip.openReadStreamPromise(entry))).matchAll(
      /<(?:\w+:)?c r="([A-Z]+)(\d+)"[^>/]*>/g,
    )) {
      rows = Math.max(rows, Number(row));
      columns = Math.max(
        columns,
        letters!.split('').reduce((column, letter) => column * 26 + letter.charCodeAt(0) - 64, 0),
      );
      if (rows * columns > maximumCells)
        refuseTable(
          path,
          `with the value in ${letters}${row}, a sheet spans ${rows} rows of ${columns} columns, which is too large. Delete values that lie far from the table`,
        );
    }
  }
}
