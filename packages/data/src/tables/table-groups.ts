/** Finds the groups among the rows of a table: those of one person, or with one identifier. */
import type { Dataset } from '../common/dataset.ts';
import { decisionOnGroups, fewestGuessedGroups, noGroups } from '../common/groups.ts';
import { refuseData } from '../common/refuse-data.ts';
import { columnCalled, type Evidence, isIdentifierName, wordsOf } from './infer-schema.ts';
import { quoted } from './table.ts';
import { categoryIn, type TableColumns } from './table-columns.ts';
import type { ColumnSchema, TableSchema } from './table-schema.ts';

/** Matches the words of names for whom or what several rows are about. Captures `id` and its like. */
const person =
  /^(?:patient|subject|participant|person|individual|user|customer|client|member|student|employee|speaker|player|household|family|animal|session) ?(id|no|nr|num|number|code|name|#)?$/;

/** `groupBy`: as `groupByOf` gives it. */
interface Grouping {
  readonly groupBy: string | undefined;
  readonly isIndependent: boolean;
}

/**
 * The positions of the columns that could name the groups, the likeliest first. Throws
 * `data-invalid` if `--group-by` names no column.
 */
export function groupColumnsOf(
  evidence: Evidence,
  { columns }: TableSchema,
  { groupBy, isIndependent }: Grouping,
): number[] {
  if (groupBy !== undefined)
    return groupBy === noGroups ? [] : [columnCalled(evidence, groupBy, 'for --group-by')];
  const where = (holds: (column: ColumnSchema) => boolean): number[] =>
    columns.flatMap((column, index) => (holds(column) ? [index] : []));
  // A private run may not ask whether values repeat, so the name must leave no doubt.
  if (isIndependent) return where(({ name }) => person.exec(wordsOf(name))?.[1] !== undefined);
  const isPerson = ({ name, role }: ColumnSchema): boolean =>
    role !== 'target' && (person.test(wordsOf(name)) || wordsOf(name) === 'id');
  // An identifier that is an input, such as that of a shop, is a category that new rows have too.
  const isOther = (column: ColumnSchema): boolean =>
    column.role === 'ignored' && isIdentifierName(column.name) && !isPerson(column);
  return [...where(isPerson), ...where(isOther)];
}

/**
 * The groups of the rows, by the first of the columns at `positions` whose values repeat. `read`
 * has their cells. Throws `data-invalid` if `--group-by` finds a single group.
 */
export function groupsOf(
  { columns }: TableSchema,
  positions: readonly number[],
  read: TableColumns,
  { groupBy, isIndependent }: Grouping,
): Required<Pick<Dataset, 'decisions'>> & Pick<Dataset, 'groups'> {
  for (const [at, position] of positions.entries()) {
    const column = columns[position]!;
    // A row without a value is a group of its own.
    const keys = read.keys[at]!.map(
      (cell, row) =>
        categoryIn({ ...column, isNumeric: true }, cell, false) ??
        `alone ${isIndependent ? read.hashes[row] : row}`,
    );
    const { size } = new Set(keys);
    if (groupBy === undefined && !isIndependent)
      if (size === keys.length || size < fewestGuessedGroups) continue;
    if (size === 1 && !isIndependent)
      refuseData(
        `--group-by ${groupBy}: all rows are one group, so none can be held out. Give another column, or none.`,
      );
    const more = isIndependent
      ? 'Epsilon protects a row, and not a whole group.'
      : `There are ${size} groups.`;
    const summary = `The rows with the same ${quoted(column.name)} are a group, which is held out whole. ${more}`;
    const name = groupBy ?? column.name;
    return { groups: { keys }, decisions: [decisionOnGroups(name, summary)] };
  }
  return { decisions: [decisionOnGroups(noGroups, 'Each row is held out by itself.')] };
}
