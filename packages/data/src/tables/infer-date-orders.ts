/**
 * Finds whether the dates of new rows have their day or their month first: they may have been saved
 * in another country than the training rows.
 */
import { refuseData } from '../common/refuse-data.ts';
import { blocksOf, quoted } from '../rows/table.ts';
import {
  type DateEvidence,
  dateOf,
  isOrderInDoubt,
  noteDate,
  orderByMark,
} from '../rows/table-dates.ts';
import { normalized } from '../rows/table-numbers.ts';
import type { ColumnSchema } from '../specs/table-schema.ts';
import type { ColumnSource } from './table-columns.ts';

/**
 * Adapts the columns of a schema to another table. `indexes`: where it has each, or -1. Throws
 * `data-invalid` for dates whose order would be a guess.
 */
export async function withDateOrdersOf(
  table: ColumnSource,
  columns: readonly ColumnSchema[],
  indexes: readonly number[],
): Promise<ColumnSchema[]> {
  const all = columns.map(({ type }, at): (DateEvidence & { readonly index: number }) | undefined =>
    type === 'date' && indexes[at] !== -1
      ? { index: indexes[at]!, only: { dmy: 0, mdy: 0 } }
      : undefined,
  );
  const dates = all.filter((each) => each !== undefined);
  if (dates.length > 0)
    for await (const block of blocksOf(table))
      for (const each of dates)
        for (const cell of block.cellsOf(each.index)) {
          // Dates that begin with their year tell nothing.
          if (/^\d{4}/.test(cell)) continue;
          const text = normalized(cell);
          noteDate(each, text, dateOf(text, 'dmy'), dateOf(text, 'mdy'));
        }
  return columns.map((column, at): ColumnSchema => {
    const { only, either } = all[at] ?? {};
    if (only === undefined || (either === undefined && only.dmy === only.mdy)) return column;
    const byMark = orderByMark(either ?? '');
    const trained = column.isOrderByMark ? byMark : column.dateOrder;
    if (isOrderInDoubt(all[at]!, trained, column.isMonthFirstWithPoints))
      refuseData(
        `${table.path}: the column ${quoted(column.name)} holds dates such as ${quoted(either!)}, which could have the day or the month first. Write them as 2021-11-30.`,
      );
    const dateOrder =
      only.dmy === only.mdy ? (trained ?? byMark) : only.dmy > only.mdy ? 'dmy' : 'mdy';
    return { ...column, dateOrder, isOrderByMark: undefined };
  });
}
