/** Writes samples of numbers as CSV, and synthetic rows as their table had its own. */
import type { ColumnSchema, TableSchema } from '@lockstep/data/core';
import { formatDay, serialOf1970 } from '@lockstep/data/inputs';
import { findColumns } from '@lockstep/data/tables';
import {
  elementCount,
  type GeneratedColumn,
  type NumberFormat,
  type Recipe,
  sampleInput,
} from '@lockstep/shared';
import { dateFormats } from '../common/date-formats.ts';
import { csvLine } from '../common/csv-lines.ts';

/** Encodes the samples of a recipe, with a line of column names. `schema`: that of its table. */
export function encodeRows(values: Float32Array, recipe: Recipe, schema?: TableSchema): Buffer {
  return encodeCsv(values, columnNames(recipe), recipe.columns, schema);
}

/** Returns `size`, or `size_0`, `size_1` and so on for a field of several numbers. */
function columnNames(recipe: Recipe): string[] {
  if (recipe.columns !== undefined) return recipe.columns.map(({ name }) => name);
  const { name, spec } = sampleInput(recipe)!;
  const count = elementCount(spec.shape);
  return count === 1 ? [name] : Array.from({ length: count }, (_, index) => `${name}_${index}`);
}

interface WrittenColumn {
  readonly name: string;
  cellAt(row: number): string;
}

/**
 * Encodes rows of values. With `generated`, the recipe's `columns`, categories are written as their
 * names, and NaN as an empty cell.
 */
export function encodeCsv(
  values: Float32Array,
  names: readonly string[],
  generated?: Recipe['columns'],
  schema?: TableSchema,
): Buffer {
  const { separator = ',', columns: real = [] } = schema?.separator === undefined ? {} : schema;
  const positions = findColumns(
    names,
    real.map(({ name }) => name),
  );
  const columns = names.map((name, index): WrittenColumn => {
    const write =
      generated === undefined
        ? formatFloat32
        : writerOf(generated[index]!, real[positions[index]!]);
    return { name, cellAt: (row) => write(values[row * names.length + index]!) };
  });
  for (const [position, { name, reason }] of [...real.entries()].toReversed()) {
    const before = positions.filter((each) => each < position).length;
    if (reason === 'key') columns.splice(before, 0, { name, cellAt: (row) => String(row + 1) });
  }
  const lineOf = (cell: (column: WrittenColumn) => string): Buffer =>
    Buffer.from(csvLine(columns.map(cell), separator));
  const rows = Array.from({ length: values.length / names.length }, (_, row) =>
    lineOf((column) => column.cellAt(row)),
  );
  return Buffer.concat([lineOf(({ name }) => name), ...rows]);
}

/** Returns the function that writes a value of a generated column, as the `real` one has them. */
function writerOf(
  { names, format }: GeneratedColumn,
  real: ColumnSchema | undefined,
): (value: number) => string {
  const { decimal = '.', isSerial = false, dayPattern } = real ?? {};
  return (value) => {
    if (Number.isNaN(value)) return '';
    if (names !== undefined) return names[value] ?? '';
    if (format?.date === undefined) return formatNumber(value, format).replace('.', decimal);
    const date = roundedDate(value, format.date);
    if (isSerial)
      return String(Number((date.getTime() / 86_400_000 + serialOf1970).toFixed(6))).replace(
        '.',
        decimal,
      );
    const text = formatNumber(value, format);
    return dayPattern === undefined
      ? text
      : text.replace(/^\d+-\d+-\d+/, formatDay(date, dayPattern));
  };
}

function roundedDate(days: number, format: keyof typeof dateFormats): Date {
  const [seconds] = dateFormats[format];
  return new Date(Math.round(days * (86_400 / seconds)) * seconds * 1000);
}

export function formatNumber(
  value: number,
  { digits = 0, decimals, date }: NumberFormat = {},
): string {
  if (date !== undefined) {
    const [, start, end] = dateFormats[date];
    return roundedDate(value, date).toISOString().slice(start, end).replace('T', ' ');
  }
  const text =
    decimals === undefined ? formatFloat32(value) : Number(formatFloat32(value)).toFixed(decimals);
  return text.replace(/^\d+(?=$|\.)/, (whole) => whole.padStart(digits, '0'));
}

/** Writes a number with the fewest digits that are read as the same float32. */
function formatFloat32(value: number): string {
  for (let digits = 6; digits < 9; digits += 1) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return String(short);
  }
  return String(Number(value.toPrecision(9)));
}
