/**
 * Reads a table as an earlier run read its own: other rows may suggest other types, and another
 * target.
 */
import type { TableChoices } from '../common/data-request.ts';
import type { KnownTable } from '../specs/tables.ts';
import type { ColumnSchema } from '../specs/table-schema.ts';
import { findColumns, namesOf, targetOf } from './table-schema.ts';

const typeOf = ({ role, type }: ColumnSchema): string => (role === 'ignored' ? 'ignore' : type);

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
