/** Reads a table whose format is known. */
import { isParquet } from '../common/file-kinds.ts';
import type { TableFormat } from '../specs/rows.ts';
import { csvTable, loadCsv } from './csv-table.ts';
import { readParquetTable } from './parquet-table.ts';
import { refuseChangedTable, type Table } from './table.ts';
import { loadWorkbook, sheetTable } from './xlsx-table.ts';

/** `paths`: the table's file, or its shards of Parquet. Throws `data-invalid`. */
export async function readTable(
  paths: readonly string[],
  { encoding, sheet, layout }: TableFormat,
): Promise<Table> {
  const path = paths[0]!;
  if (isParquet(path)) return readParquetTable(paths);
  if (layout === undefined) return refuseChangedTable(path);
  if (sheet !== undefined) return sheetTable(path, await loadWorkbook(path), sheet, layout);
  return csvTable((await loadCsv(path, encoding)) ?? refuseChangedTable(path), layout);
}
