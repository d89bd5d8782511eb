/**
 * Reads a table as an earlier run read its own: other rows may suggest other types, and another
 * target.
 */
import type { DataSpec } from '@lockstep/shared';
import type { TableChoices } from '../common/data-request.ts';
import type { KnownTable } from '../specs/tables.ts';
import type { ColumnSchema, TableSchema } from '../specs/table-schema.ts';
import { findColumns, findSourceColumn, namesOf, targetOf } from './table-schema.ts';

const typeOf = ({ role, type }: ColumnSchema): string => (role === 'ignored' ? 'ignore' : type);

type Fields = Readonly<Record<string, DataSpec>>;

/** The field of a model that each column gives. `renames`: the run's `--fields`. */
function fieldsByColumn({ columns }: TableSchema, fields: Fields, renames: string | undefined) {
  return new Map(
    Object.entries(fields).flatMap(([name, spec]) =>
      'range' in spec ? [] : [[findSourceColumn(name, columns, renames).column, spec] as const],
    ),
  );
}

/** Gives columns the types of a model's `fields`, for a run that has not stored its schema. */
export function withTypesOf(schema: TableSchema, fields: Fields, renames?: string): TableSchema {
  const specs = fieldsByColumn(schema, fields, renames);
  const columns = schema.columns.map((column): ColumnSchema => {
    const spec = specs.get(column);
    if (spec === undefined || spec.shape.length > 0) return column;
    const role = column.role === 'ignored' ? 'input' : column.role;
    if (spec.dtype === 'float32') return { ...column, role, type: 'number' };
    // Whole numbers may be read as classes by their values, to which the recipe gives names.
    const areCells = (names: readonly string[]): boolean =>
      column.type !== 'number' || names.some((name) => /^-?\d/.test(name));
    return column.unit !== undefined || (spec.names !== undefined && areCells(spec.names))
      ? { ...column, role, type: 'category', unit: undefined }
      : column;
  });
  return { ...schema, columns };
}

/** The schema of a run that has stored none: the `fields` that it was given, and no other column. */
export function schemaOfFields(schema: TableSchema, fields: Fields, renames?: string): TableSchema {
  const specs = fieldsByColumn(schema, fields, renames);
  const columns = withTypesOf(schema, fields, renames).columns.map((column, index): ColumnSchema =>
    specs.has(schema.columns[index]) ? column : { ...column, role: 'ignored' },
  );
  return { ...schema, columns };
}

/**
 * The options with which the columns of `table` get the roles and types that they had in `earlier`.
 * Empty if they have them.
 */
export function choicesAsIn(
  earlier: KnownTable,
  table: KnownTable,
): Pick<TableChoices, 'target' | 'columns'> {
  const before = earlier.schema;
  const now = table.schema;
  // Without a target, nothing is left out, and whole numbers are no classes.
  if (
    before === undefined ||
    now === undefined ||
    (targetOf(before) === undefined) !== (targetOf(now) === undefined)
  )
    return {};
  const positions = findColumns(namesOf(before.columns), namesOf(now.columns));
  const pairs = before.columns.flatMap((was, index) =>
    positions[index]! < 0 ? [] : [{ was, is: now.columns[positions[index]!]! }],
  );
  const target = pairs.find(({ was, is }) => was.role === 'target' && is.role !== 'target')?.is
    .name;
  const changed = pairs.filter(({ was, is }) => typeOf(was) !== typeOf(is) || was.role !== is.role);
  const columns = changed.map(({ was, is }) => `${is.name}=${typeOf(was)}`).join(',');
  return { ...(target !== undefined && { target }), ...(columns !== '' && { columns }) };
}
