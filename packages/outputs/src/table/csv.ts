/** Writes samples of numbers as CSV. */
import { elementCount, type NumberFormat, type Recipe, sampleInput } from '@lockstep/shared';
import { csvLine } from './csv-lines.ts';

/** Encodes the samples of a recipe, with a line of column names. */
export function encodeRows(values: Float32Array, recipe: Recipe): Buffer {
  return encodeCsv(values, columnNames(recipe), recipe.columns);
}

/** Returns `size`, or `size_0`, `size_1` and so on for a field of several numbers. */
function columnNames(recipe: Recipe): string[] {
  if (recipe.columns !== undefined) return recipe.columns.map(({ name }) => name);
  const { name, spec } = sampleInput(recipe)!;
  const count = elementCount(spec.shape);
  return count === 1 ? [name] : Array.from({ length: count }, (_, index) => `${name}_${index}`);
}

/**
 * Encodes rows of values. With `generated`, the recipe's `columns`, categories are written as their
 * names, and NaN as an empty cell.
 */
export function encodeCsv(
  values: Float32Array,
  columns: readonly string[],
  generated?: Recipe['columns'],
): Buffer {
  const lines = [Buffer.from(csvLine(columns, ','))];
  const cellOf = (value: number, column: number): string => {
    if (generated === undefined) return formatFloat32(value);
    const { names, format } = generated[column]!;
    return Number.isNaN(value)
      ? ''
      : names === undefined
        ? formatNumber(value, format)
        : (names[value] ?? '');
  };
  for (let start = 0; start < values.length; start += columns.length)
    lines.push(
      Buffer.from(csvLine(Array.from(values.subarray(start, start + columns.length), cellOf), ',')),
    );
  return Buffer.concat(lines);
}

/**
 * For each format of dates, the seconds to which it rounds, and the part of 2021-04-13 15:30:59
 * that it writes.
 */
export const dateFormats = {
  day: [60, 0, 10],
  hour: [3600, 0, 16],
  minute: [60, 0, 16],
  time: [60, 11, 16],
  seconds: [1, 11, 19],
} as const;

export function formatNumber(
  value: number,
  { digits = 0, decimals, date }: NumberFormat = {},
): string {
  if (date !== undefined) {
    const [seconds, start, end] = dateFormats[date];
    const rounded = new Date(Math.round(value * (86_400 / seconds)) * seconds * 1000);
    return rounded.toISOString().slice(start, end).replace('T', ' ');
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
