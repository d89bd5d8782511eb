/**
 * Finds the decimal mark of each column. Numbers such as 1.234 do not tell it, so the rest of their
 * training table decides. In other rows, they are read as in training.
 */
import { refuseData } from '../common/refuse-data.ts';
import { blocksOf, type Example, quoted } from '../rows/table.ts';
import {
  type DecimalMark,
  markIn,
  markInAmount,
  shortNumberOf,
  splitUnit,
} from '../rows/table-numbers.ts';
import type { ColumnSchema } from '../specs/table-schema.ts';
import type { Marks } from './column-profile.ts';
import type { ColumnSource } from './table-columns.ts';

type Examples = Map<DecimalMark | 'both', Example>;

/**
 * For each column: the first cell with each mark. A column is read no further than the block in which
 * it shows the mark that `expected` has for it.
 */
async function findMarks(
  table: ColumnSource,
  markOf: (cell: string, index: number) => ReturnType<typeof markIn>,
  expected: readonly DecimalMark[] = [],
): Promise<Examples[]> {
  const columns = table.names.map((): Examples => new Map());
  for await (const block of blocksOf(table))
    columns.forEach((first, index) => {
      if (first.has(expected[index]!)) return;
      const cells = block.cellsOf(index);
      let known = (['.', ','] as const).find((mark) => first.has(mark));
      for (let row = 0; row < cells.length; row += 1) {
        const cell = cells[row]!;
        // Most numbers tell nothing new.
        if (known !== undefined && shortNumberOf(cell, known) !== undefined) continue;
        const mark = /[.,]/.test(cell) ? markOf(cell, index) : undefined;
        if (mark !== undefined && !first.has(mark))
          first.set(mark, { line: block.lines[row]!, cell });
        if (mark === '.' || mark === ',') known = mark;
      }
    });
  return columns;
}

/** `forced`: the mark of `--decimal`. Throws `data-invalid` if neither it nor the table tells the mark. */
export async function decimalMarksOf(table: ColumnSource, forced?: DecimalMark): Promise<Marks[]> {
  const { names, separator } = table;
  if (separator === undefined || forced !== undefined)
    return names.map(() => ({ decimal: (separator && forced) || '.', isCertain: true }));
  /** Marks in numbers with units. They decide only where there are no others. */
  const withUnits = new Set<ReturnType<typeof markIn>>();
  const columns = await findMarks(table, (cell) => {
    const mark = markIn(cell);
    if (mark === undefined) withUnits.add(markIn(splitUnit(cell)?.number ?? ''));
    return mark;
  });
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

const nameOf = (mark: DecimalMark): string => (mark === '.' ? 'point' : 'comma');

/**
 * Adapts the columns of a schema to another table, which may have been saved in another country. A
 * number that shows its mark is read by it, and one such as 4,500 as its column was in training.
 * `indexes`: where the table has each column. `separator`: that of the table that the schema is of.
 * Throws `data-invalid` if all that the table shows speaks against reading such a number so.
 */
export async function withMarksOf(
  table: ColumnSource,
  columns: readonly ColumnSchema[],
  indexes: readonly number[],
  separator = ',',
): Promise<ColumnSchema[]> {
  if (table.separator === undefined)
    return columns.map((column) => ({ ...column, decimal: undefined }));
  const isOtherDialect = table.separator !== separator;
  const learned = table.names.map((_, index) => columns[indexes.indexOf(index)]);
  const usual = columns.find(({ decimal }) => decimal !== undefined);
  const expected = learned.map((column) =>
    // If commas have come to separate the columns, numbers have decimal points.
    isOtherDialect && table.separator === ',' ? '.' : ((column ?? usual)?.decimal ?? '.'),
  );
  const found = await findMarks(
    table,
    (cell, at) => markInAmount(cell, learned[at]?.unit),
    expected,
  );
  const shown = found.map((first, index) =>
    ([expected[index]!, '.', ','] as const).find((mark) => first.has(mark)),
  );
  return columns.map((column, at) => {
    const index = indexes[at]!;
    if (index < 0) return column;
    const mark = expected[index]!;
    const isNumber = column.type === 'number';
    // The column that speaks against that mark: this one, or any if none speaks for it.
    const witness =
      shown[index] === undefined && !shown.includes(mark) ? shown.findIndex(Boolean) : index;
    const other = shown[witness] === mark ? undefined : shown[witness];
    const doubtful = found[index]!.get('both');
    // A table that was saved in another way may have another mark, if the column itself shows that.
    const isConverted = isOtherDialect && witness === index;
    if (other !== undefined && doubtful !== undefined && !isConverted) {
      // A private run has read each number by itself, whatever the others show.
      if (column.hasBothMarks || column.role === 'ignored' || !isNumber)
        return { ...column, decimal: mark === ',' ? mark : undefined };
      const { line, cell } = found[witness]!.get(other)!;
      refuseData(
        `${table.path}: the column ${quoted(column.name)} holds ${quoted(doubtful.cell)} in ${table.locationOf(doubtful.line)}, whose mark could separate thousands or decimals. Its numbers are expected with a decimal ${nameOf(mark)}, but ${quoted(table.names[witness]!)} has a decimal ${nameOf(other)} in ${table.locationOf(line)} (${quoted(cell)}). Write all numbers with a decimal ${nameOf(mark)}.`,
      );
    }
    const decimal = (other ?? mark) === ',' ? ',' : undefined;
    return { ...column, decimal, ...(isNumber && { hasBothMarks: true }) };
  });
}
