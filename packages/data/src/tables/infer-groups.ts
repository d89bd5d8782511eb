/** Finds the groups among the rows of a table: those of one person, or with one identifier. */
import { fewestGuessedGroups, noGroups } from '../common/groups.ts';
import type { ColumnSchema, TableSchema } from '../specs/table-schema.ts';
import { isIdentifierName } from './infer-column-types.ts';
import { columnCalled, type Evidence, readCells, wordsOf } from './infer-evidence.ts';
import { groupKeysOf } from './table-columns.ts';

/** Matches the words of names for whom or what several rows are about. Captures `id` and its like. */
const person =
  /^(?:patient|subject|participant|person|individual|user|customer|client|member|student|employee|speaker|player|household|family|animal|session) ?(id|no|nr|num|number|code|name|#)?$/;

/**
 * The position of the column that names the groups: that of `--group-by`, or else the likeliest
 * whose values repeat. Throws `data-invalid` if `--group-by` names no column.
 */
export async function inferGroupColumn(
  evidence: Evidence,
  { columns }: TableSchema,
  groupBy: string | undefined,
  isIndependent: boolean,
): Promise<number | undefined> {
  if (groupBy !== undefined)
    return groupBy === noGroups ? undefined : columnCalled(evidence, groupBy, 'for --group-by');
  const where = (holds: (column: ColumnSchema) => boolean): number[] =>
    columns.flatMap((column, index) => (holds(column) ? [index] : []));
  // A private run may not ask whether values repeat, so the name must leave no doubt.
  if (isIndependent) return where(({ name }) => person.exec(wordsOf(name))?.[1] !== undefined)[0];
  const isPerson = ({ name, role }: ColumnSchema): boolean =>
    role !== 'target' && (person.test(wordsOf(name)) || wordsOf(name) === 'id');
  // An identifier that is an input, such as that of a shop, is a category that new rows have too.
  const isOther = (column: ColumnSchema): boolean =>
    column.role === 'ignored' && isIdentifierName(column.name) && !isPerson(column);
  const keyed = [...where(isPerson), ...where(isOther)];
  if (keyed.length === 0) return undefined;
  const keys = await readCells(evidence, columns, keyed);
  return keyed.find((position, at) => {
    const { size } = new Set(groupKeysOf(columns[position]!, keys[at]!));
    return size < keys[at]!.length && size >= fewestGuessedGroups;
  });
}
