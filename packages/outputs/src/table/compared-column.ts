/**
 * A column of the real and the synthetic table, in cells that both share: categories, single
 * values, or tenths of the real numbers.
 */
import type { GeneratedColumn } from '@lockstep/shared';
import { formatNumber } from './csv.ts';

/** The values of a column: numbers, or the indices of its categories. NaN is a missing one. */
export type Values = Float32Array;

export interface ComparedColumn {
  readonly name: string;
  /** The label of each cell. The last cell is for missing values. */
  readonly labels: readonly string[];
  cellsOf(values: Values): Int32Array;
  /** Places values on a scale on which a difference of 1 or more means as different as can be. */
  placesOf(values: Values): Float64Array;
}

/** The most categories or values that get a cell each, and the number of cells for more numbers. */
const mostValues = 20;
const quantiles = 10;
const missingPlace = -2;

/** Counts the `sorted` values that are below `value`. */
function rankIn(sorted: ArrayLike<number>, value: number): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (sorted[middle]! < value) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function comparedColumn(column: GeneratedColumn, real: Values): ComparedColumn {
  const { labels, cellOf, placeOf } =
    column.names === undefined ? ofNumbers(column, real) : ofCategories(column.names, real);
  return {
    name: column.name,
    labels: [...labels, column.names === undefined ? '(empty)' : '(empty, or not learned)'],
    cellsOf: (values) =>
      Int32Array.from(values, (value) => (Number.isNaN(value) ? labels.length : cellOf(value))),
    placesOf: (values) =>
      Float64Array.from(values, (value) => (Number.isNaN(value) ? missingPlace : placeOf(value))),
  };
}

interface Cells {
  readonly labels: readonly string[];
  readonly cellOf: (value: number) => number;
  readonly placeOf: (value: number) => number;
}

function ofCategories(names: readonly string[], real: Values): Cells {
  const counts = names.map(() => 0);
  for (const value of real) if (!Number.isNaN(value)) counts[value]! += 1;
  const shown = [...names.keys()]
    .toSorted((left, right) => counts[right]! - counts[left]!)
    .slice(0, mostValues);
  return {
    labels: [
      ...shown.map((index) => names[index]!),
      ...(names.length > shown.length ? ['(others)'] : []),
    ],
    cellOf: (value) => (shown.includes(value) ? shown.indexOf(value) : shown.length),
    placeOf: (value) => value,
  };
}

function ofNumbers({ format }: GeneratedColumn, real: Values): Cells {
  const sorted = real.filter((value) => !Number.isNaN(value)).sort();
  const distinct = [...new Set(sorted)];
  const placeOf = (value: number): number => rankIn(sorted, value) / Math.max(1, sorted.length);
  const text = (value: number): string => formatNumber(value, format);
  if (distinct.length <= mostValues) {
    const cellOf = (value: number): number =>
      distinct.includes(value) ? distinct.indexOf(value) : distinct.length;
    return { labels: [...distinct.map(text), '(others)'], cellOf, placeOf };
  }
  const ends = [
    ...new Set(
      Array.from(
        { length: quantiles - 1 },
        (_, index) => sorted[Math.floor(((index + 1) * sorted.length) / quantiles)]!,
      ),
    ),
  ];
  return {
    labels: [...ends.map((end) => `up to ${text(end)}`), `above ${text(ends.at(-1)!)}`],
    cellOf: (value) => rankIn(ends, value),
    placeOf,
  };
}
