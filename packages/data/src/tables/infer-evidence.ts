/** What the guesses about a table's columns look at, and how options and people name columns. */
import { refuseData, shortList } from '../common/refuse-data.ts';
import { quoted, type Table } from '../rows/table.ts';
import type { ColumnSchema } from '../specs/table-schema.ts';
import type { ColumnProfile } from './column-profile.ts';
import { readColumns } from './table-columns.ts';
import { fieldNames, findColumns } from './table-schema.ts';

export interface Evidence {
  readonly table: Table;
  readonly profiles: readonly ColumnProfile[];
  /** The names of the columns in the test split's table, if there is one. */
  readonly testNames?: readonly string[] | undefined;
  /** The names of the columns in a contest's example of an answer: `sample_submission.csv`. */
  readonly answerNames?: readonly string[] | undefined;
  /** `--fields`: options may call columns by these new names. */
  readonly renames?: string | undefined;
}

export type ChosenType = 'number' | 'category' | 'date' | 'date-dmy' | 'date-mdy' | 'ignore';

/** Finds a column by its name in the table, as a field, or in `--fields`. */
export function columnCalled(
  { table, profiles, renames = '' }: Evidence,
  name: string,
  purpose: string,
): number {
  const own =
    renames
      .split(',')
      .find((pair) => pair.startsWith(`${name}=`))
      ?.slice(name.length + 1) ?? name;
  const index = [
    table.names.indexOf(own),
    fieldNames(profiles).indexOf(own),
    ...findColumns([own], table.names),
  ].find((each) => each >= 0);
  return (
    index ??
    refuseData(
      `${table.path} has no column ${quoted(name)} ${purpose}. Its columns are ${shortList(table.names)}.`,
    )
  );
}

/**
 * The words of a name, in lower case and with spaces between them: `PassengerId` is 'passenger id'.
 */
export const wordsOf = (name: string): string =>
  name
    .replaceAll(/([a-z])([A-Z])/g, '$1 $2')
    .toLowerCase()
    .replaceAll(/[^a-z\d#]+/g, ' ')
    .trim();

/** The cells of some columns, in the rows that have a target. */
export async function readCells(
  { table }: Evidence,
  columns: readonly ColumnSchema[],
  keyed: readonly number[],
): Promise<readonly (readonly string[])[]> {
  const target = columns.flatMap((schema, index) =>
    schema.role === 'target' ? [{ schema, index }] : [],
  );
  return (await readColumns(table, target, undefined, { keyed })).keys;
}
