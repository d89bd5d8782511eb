/**
 * Finds whether the dates of new rows have their day or their month first: they may have been saved
 * in another country than the training rows.
 */
import { blocksOf, quoted } from '../rows/table.ts';
import { dateOf, type DateOrder, orderByMark } from '../rows/table-dates.ts';
import { normalized } from '../rows/table-numbers.ts';
import type { ColumnSchema } from '../specs/table-schema.ts';
import type { ColumnSource } from './table-columns.ts';

interface Evidence {
  readonly index: number;
  /** The number of dates that can only be read in each order. */
  readonly only: Record<DateOrder, number>;
  /** The first date that can be read in both, as two different days. */
  either?: string;
}

/**
 * Adapts the columns of a schema to another table. `indexes`: where it has each, or -1. Warns of dates
 * whose order had to be guessed.
 */
export async function withDateOrdersOf(
  table: ColumnSource,
  columns: readonly ColumnSchema[],
  indexes: readonly number[],
): Promise<{ readonly columns: ColumnSchema[]; readonly warnings: string[] }> {
  const all = columns.map(({ type }, at): Evidence | undefined =>
    type === 'date' && indexes[at] !== -1
      ? { index: indexes[at]!, only: { dmy: 0, mdy: 0 } }
      : undefined,
  );
  const dates = all.filter((each) => each !== undefined);
  if (dates.length > 0)
    for await (const block of blocksOf(table))
      for (const each of dates)
        for (const cell of block.cellsOf(each.index)) note(each, normalized(cell));
  const warnings: string[] = [];
  const adapted = columns.map((column, at): ColumnSchema => {
    const { only, either } = all[at] ?? {};
    if (only === undefined || (either === undefined && only.dmy === only.mdy)) return column;
    const byMark = orderByMark(either ?? '');
    const trained = column.isOrderByMark ? byMark : column.dateOrder;
    // Hardly anybody writes the month first with points.
    const assumed = byMark === 'dmy' ? byMark : (trained ?? byMark);
    const dateOrder = only.dmy === only.mdy ? assumed : only.dmy > only.mdy ? 'dmy' : 'mdy';
    const isCertain =
      only.dmy + only.mdy === 0 ? assumed === trained : Math.min(only.dmy, only.mdy) === 0;
    if (either !== undefined && !isCertain)
      warnings.push(
        `${table.path}: the column ${quoted(column.name)} holds dates such as ${quoted(either)}, which could have the day or the month first. They are read with the ${dateOrder === 'dmy' ? 'day' : 'month'} first. If that is wrong, write them as 2021-11-30.`,
      );
    return { ...column, dateOrder, isOrderByMark: undefined };
  });
  return { columns: adapted, warnings };
}

function note(evidence: Evidence, cell: string): void {
  const dayFirst = dateOf(cell, 'dmy');
  const monthFirst = dateOf(cell, 'mdy');
  if (dayFirst === monthFirst) return;
  if (dayFirst === undefined) evidence.only.mdy += 1;
  else if (monthFirst === undefined) evidence.only.dmy += 1;
  else evidence.either ??= cell;
}
