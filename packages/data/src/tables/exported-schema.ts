/** The schema of a run's table as its exports carry it, for programs that read new rows. */
import type { DataSpecs } from '@lockstep/shared';
import type { KnownTable } from '../specs/tables.ts';
import type { ColumnSchema } from '../specs/table-schema.ts';
import { fieldNames } from './table-schema.ts';

/** A column without the reason for its role, which may quote a cell. */
export type ExportedColumn = Omit<ColumnSchema, 'why' | 'reason'>;

export interface ExportedSchema {
  readonly columns: readonly (ExportedColumn | Pick<ColumnSchema, 'name' | 'role'>)[];
  /** Absent unless the table was a file of text. */
  readonly separator?: string | undefined;
  readonly sheet?: string | undefined;
  readonly hasNames: boolean;
}

export function exportedColumn(column: ColumnSchema): ExportedColumn {
  const { why: _, reason: __, ...exported } = column;
  return exported;
}

/**
 * Undefined for a run that has stored no columns. Those that are not among the recipe's `data` keep
 * only their name and role: in a private run, a single cell may have decided their type and unit.
 */
export function exportedSchemaOf(
  { schema, layout }: KnownTable,
  { data = {} }: DataSpecs,
): ExportedSchema | undefined {
  if (schema === undefined) return undefined;
  const { separator, hasNames = true } = layout ?? {};
  const fields = fieldNames(schema.columns);
  const columns = schema.columns.map((column, index) =>
    Object.hasOwn(data, fields[index]!)
      ? exportedColumn(column)
      : { name: column.name, role: column.role },
  );
  return { columns, separator, sheet: schema.sheet, hasNames };
}
