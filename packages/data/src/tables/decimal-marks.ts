/**
 * Finds the decimal mark of each column. Numbers such as 1.234 do not tell it, so the rest of their
 * table decides.
 */
import { refuseData } from '../common/refuse-data.ts';
import { forEachRow, quoted, type Table } from './table.ts';
import { type DecimalMark, markIn, shortNumberOf, splitUnit } from './table-numbers.ts';
import type { ColumnSchema } from './table-schema.ts';

export interface Marks {
  readonly decimal: DecimalMark;
  /**
   * Whether 1.234 with a unit can be read: other numbers, or commas between the columns, tell what
   * its mark means.
   */
  readonly isCertain: boolean;
  /** Why the column's numbers cannot be read, if it has both marks. */
  readonly conflict?: string;
}

type Examples = Map<DecimalMark | 'both', { readonly cell: string; readonly line: number }>;

interface UsualMark {
  readonly mark: DecimalMark;
  /**
   * Whether the mark holds whatever the cells say (`--decimal`). Otherwise it holds where they do
   * not tell.
   */
  readonly isForced: boolean;
  /** The separator of the table that had the mark. */
  readonly separator?: string | undefined;
}

/** Throws `data-invalid` if neither the table nor `usual` tells the mark. */
export async function decimalMarksOf(table: Table, usual?: UsualMark): Promise<Marks[]> {
  const { names, separator } = table;
  if (separator === undefined || usual?.isForced)
    return names.map(() => ({ decimal: (separator && usual?.mark) || '.', isCertain: true }));
  const columns = names.map((): Examples => new Map());
  /** A mark that each column is known to have. */
  const known = names.map((): DecimalMark | undefined => undefined);
  /** Marks in numbers with units. They decide only where there are no others. */
  const withUnits = new Set<DecimalMark | 'both' | undefined>();
  await forEachRow(table, ({ line, cells }) =>
    columns.forEach((first, index) => {
      const cell = cells[index]!;
      // Most numbers tell nothing new.
      if (
        (known[index] !== undefined && shortNumberOf(cell, known[index]) !== undefined) ||
        !/[.,]/.test(cell)
      )
        return;
      const mark = markIn(cell);
      if (mark === undefined) withUnits.add(markIn(splitUnit(cell)?.number ?? ''));
      else if (!first.has(mark)) first.set(mark, { line, cell });
      if (mark === '.' || mark === ',') known[index] = mark;
    }),
  );
  const shown = ({ line, cell }: { line: number; cell: string }): string =>
    `${table.placeOf(line)} (${quoted(cell)})`;
  const [hasPoint, hasComma] = (['.', ','] as const).map((mark) =>
    columns.some((first) => first.has(mark)),
  );
  return columns.map((first): Marks => {
    const [point, comma, both] = (['.', ',', 'both'] as const).map((mark) => first.get(mark));
    if (point !== undefined && comma !== undefined)
      return {
        decimal: '.',
        isCertain: true,
        conflict: `a decimal point in ${shown(point)} and a decimal comma in ${shown(comma)}`,
      };
    if (point !== undefined || comma !== undefined)
      return { decimal: comma === undefined ? '.' : ',', isCertain: true };
    if (hasPoint !== hasComma) return { decimal: hasComma ? ',' : '.', isCertain: true };
    if (usual !== undefined && (separator !== ',' || usual.separator === ','))
      return { decimal: usual.mark, isCertain: true };
    // If commas separate columns, numbers have decimal points.
    if (hasPoint && separator === ',') return { decimal: '.', isCertain: true };
    if (both !== undefined && separator !== ',')
      refuseData(
        `${table.path}: ${table.placeOf(both.line)} holds ${quoted(both.cell)}, which is a thousand and more in one country, and a small number in another. Say which mark stands before decimals: --decimal point, or --decimal comma.`,
      );
    const isCertain = withUnits.has('.') !== withUnits.has(',');
    return {
      decimal: isCertain && withUnits.has(',') ? ',' : '.',
      isCertain: isCertain || separator === ',',
    };
  });
}

/**
 * Adapts the columns of a schema to another table, which may have been saved in another country.
 * `indexes`: where it has each. `separator`: that of the table that the schema is of.
 */
export async function withMarksOf(
  table: Table,
  columns: readonly ColumnSchema[],
  indexes: readonly number[],
  separator?: string,
): Promise<ColumnSchema[]> {
  const marks = await decimalMarksOf(table, {
    mark: columns.some(({ decimal }) => decimal === ',') ? ',' : '.',
    isForced: false,
    separator,
  });
  return columns.map((column, at) => ({
    ...column,
    decimal: marks[indexes[at]!]?.decimal === ',' ? ',' : undefined,
  }));
}
