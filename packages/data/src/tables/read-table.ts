/** Chooses the reader of a table by the name of its file. */
import { isParquet, isWorkbook } from '../common/file-kinds.ts';
import type { DataDecisions } from '../common/understanding.ts';
import { readCsvTable } from './csv-table.ts';
import { readParquetTable } from './parquet-table.ts';
import type { Table } from './table.ts';
import type { StoredLayout } from './table-rows.ts';
import { readXlsxTable } from './xlsx-table.ts';

/**
 * Finds the columns of a table. `paths`: its file, or its shards of Parquet. `sheet` is for
 * workbooks. Without a stored `layout`, one is guessed. Throws `data-invalid`.
 */
export function readTable(
  paths: readonly string[],
  sheet?: string,
  understood?: DataDecisions,
  layout?: StoredLayout,
): Promise<Table> {
  const path = paths[0]!;
  if (isParquet(path)) return readParquetTable(paths);
  return isWorkbook(path)
    ? readXlsxTable(path, sheet, layout)
    : readCsvTable(path, understood, layout);
}
