/**
 * Finds the decimal mark of each column. Numbers such as 1.234 do not tell it, so the rest of their
 * table decides.
 */
import { refuseData } from '../common/refuse-data.ts';
import { blocksOf, type Example, quoted } from '../rows/table.ts';
import { type DecimalMark, markIn, shortNumberOf, splitUnit } from '../rows/table-numbers.ts';
import type { ColumnSchema } from '../specs/table-schema.ts';
import type { Marks } from './column-profile.ts';
import type { ColumnSource } from './table-columns.ts';

type Examples = Map<DecimalMark | 'both', Example>;

interface FallbackMark {
  readonly mark: DecimalMark;
  /**
   * Whether the mark holds whatever the cells say (`--decimal`). Otherwise it holds where they do
   * not tell.
   */
  readonly isForced: boolean;
  /** The separator of the table that had the mark. */
  readonly separator?: string | undefined;
  /** Whether `conflict` may be left out, which spares reading most cells. */
  readonly ignoresConflicts?: boolean;
}

interface FoundMarks {
  /** For each column: the first cell with each mark. */
  readonly columns: readonly Examples[];
  /** Marks in numbers with units. They decide only where there are no others. */
  readonly withUnits: ReadonlySet<DecimalMark | 'both' | undefined>;
}

/** `stopsAtPoint`: a column is read no further than the block with its first decimal point. */
async function findMarks(table: ColumnSource, stopsAtPoint: boolean): Promise<FoundMarks> {
  const columns = table.names.map((): Examples => new Map());
  const withUnits = new Set<DecimalMark | 'both' | undefined>();
  for await (const block of blocksOf(table))
    columns.forEach((first, index) => {
      if (stopsAtPoint && first.has('.')) return;
      const cells = block.cellsOf(index);
      let known = (['.', ','] as const).find((mark) => first.has(mark));
      for (let row = 0; row < cells.length; row += 1) {
        const cell = cells[row]!;
        // Most numbers tell nothing new.
        if (known !== undefined && shortNumberOf(cell, known) !== undefined) continue;
        if (!/[.,]/.test(cell)) continue;
        const mark = markIn(cell);
        if (mark === undefined) withUnits.add(markIn(splitUnit(cell)?.number ?? ''));
        else if (!first.has(mark)) first.set(mark, { line: block.lines[row]!, cell });
        if (mark === '.' || mark === ',') known = mark;
      }
    });
  return { columns, withUnits };
}

/** Throws `data-invalid` if neither the table nor `fallback` tells the mark. */
export async function decimalMarksOf(
  table: ColumnSource,
  fallback?: FallbackMark,
): Promise<Marks[]> {
  const { names, separator } = table;
  if (separator === undefined || fallback?.isForced)
    return names.map(() => ({ decimal: (separator && fallback?.mark) || '.', isCertain: true }));
  // A column with a point keeps it. A later comma there could only leave the others to `fallback`.
  const stopsAtPoint = fallback?.ignoresConflicts === true && fallback.mark === '.';
  const { columns, withUnits } = await findMarks(table, stopsAtPoint);
  const shown = ({ line, cell }: Example): string => `${table.locationOf(line)} (${quoted(cell)})`;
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
    if (fallback !== undefined && (separator !== ',' || fallback.separator === ','))
      return { decimal: fallback.mark, isCertain: true };
    // If commas separate columns, numbers have decimal points.
    if (hasPoint && separator === ',') return { decimal: '.', isCertain: true };
    if (both !== undefined && separator !== ',')
      refuseData(
        `${table.path}: ${table.locationOf(both.line)} holds ${quoted(both.cell)}, in which the mark could be a thousands separator or a decimal mark. Name the decimal mark: --decimal point, or --decimal comma.`,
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
  table: ColumnSource,
  columns: readonly ColumnSchema[],
  indexes: readonly number[],
  separator?: string,
): Promise<ColumnSchema[]> {
  const marks = await decimalMarksOf(table, {
    mark: columns.some(({ decimal }) => decimal === ',') ? ',' : '.',
    isForced: false,
    separator,
    ignoresConflicts: true,
  });
  return columns.map((column, at) => ({
    ...column,
    decimal: marks[indexes[at]!]?.decimal === ',' ? ',' : undefined,
  }));
}
