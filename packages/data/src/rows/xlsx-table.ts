/**
 * Tables in workbooks of Excel. Formulas are read as their stored results, and errors such as
 * #DIV/0! as empty cells.
 */
import { LockstepError, stampOf } from '@lockstep/shared';
import { statFile } from '../common/data-file.ts';
import { identityOf } from '../common/file-identity.ts';
import { cacheLatest } from '../common/latest.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import type { TableLayout } from '../specs/rows.ts';
import { createHeaderCheck, repeatedHeaderVariant } from './repeated-header.ts';
import { cellOf, notesOnRemarks, quoted, refuseChangedTable, type Table } from './table.ts';
import { filled, namesIn, narrowed, type Row } from './table-rows.ts';
import { prepareWorkbook } from './xlsx-parts.ts';

const latestSheets = cacheLatest<Sheet[]>();

/** Loads the sheets of a workbook into memory. Throws `data-invalid`. */
export async function loadWorkbook(path: string): Promise<Sheet[]> {
  const stamp = stampOf(await statFile(path));
  return latestSheets([path, stamp], () => sheetsOf(path)).catch((cause: unknown) => {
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
  const below = narrowed(chosen.rows, width).filter(({ line }) => line >= firstLine);
  const locationOf = (line: number): string => `row ${line}`;
  const isHeader = createHeaderCheck(path, chosen.rows, layout, locationOf);
  const rows = below.filter(({ line, cells }) => !isHeader(line, (column) => cells[column]));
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
    notes: notesOnRemarks(chosen.rows, width, locationOf),
    variants: [
      ...(chosen.hasOtherDates ? ['with the dates that the sheet shows'] : []),
      ...(rows.length < below.length ? [repeatedHeaderVariant] : []),
    ],
    portions: () => [rows],
    locationOf,
  };
}

interface Sheet {
  readonly name: string;
  /** The rows that are not empty, without the empty columns on the left and empty cells at their ends. */
  readonly rows: readonly Row[];
  readonly cellCount: number;
  /** Whether the library alone would give other dates. */
  readonly hasOtherDates: boolean;
}

async function sheetsOf(path: string): Promise<Sheet[]> {
  // Imported here, since few data sets need it.
  const { default: readWorkbook } = await import('read-excel-file/node');
  const { archive, hasOtherDates } = await prepareWorkbook(path);
  // A sheet that is a chart has no data.
  const sheets = (await readWorkbook(archive)).filter(({ data }) => Array.isArray(data));
  return sheets.map(({ sheet: name, data }) => {
    const margin = (data[0] ?? []).findIndex((_, column) =>
      data.some((row) => row[column] !== null),
    );
    const rows = data
      .map((row, index) => ({
        line: index + 1,
        cells: row.slice(margin, row.findLastIndex(hasValue) + 1).map(cellIn),
      }))
      .filter(({ cells }) => filled(cells) > 0);
    return {
      name,
      rows,
      cellCount: rows.reduce((sum, { cells }) => sum + filled(cells), 0),
      hasOtherDates: hasOtherDates || data.some((row) => row.some(isJustBeforeSecond)),
    };
  });
}

const hasValue = (value: unknown): boolean => value !== null;

/** Times are stored as parts of a day, which the library rounds down: 10:00 may be 09:59:59.999. */
const isJustBeforeSecond = (value: unknown): value is Date =>
  value instanceof Date && value.getUTCMilliseconds() === 999;

const cellIn = (value: unknown): string =>
  cellOf(isJustBeforeSecond(value) ? new Date(value.getTime() + 1) : value);
