/**
 * Distances between rows of numbers, in float64 and in a fixed order: a score has the same value on
 * every machine.
 */
import { setImmediate } from 'node:timers/promises';
import { createDistanceBlocks, joinRows } from '@lockstep/shared';

/** A table of `count` rows of `width` numbers, one row after the other. */
export interface Rows {
  readonly values: Float32Array;
  readonly count: number;
  readonly width: number;
}

export function asRows(values: Float32Array, width: number): Rows {
  return { values, count: values.length / width, width };
}

export function rowAt({ values, width }: Rows, index: number): Float32Array {
  return values.subarray(index * width, (index + 1) * width);
}

export function firstRows({ values, width }: Rows, most: number): Rows {
  return asRows(values.subarray(0, most * width), width);
}

export function rowsAt(rows: Rows, count: number, rowOf: (index: number) => number): Rows {
  const taken = Array.from({ length: count }, (_, index) => rowAt(rows, rowOf(index)));
  return asRows(joinRows(taken), rows.width);
}

/** Takes at most `most` rows at equal intervals, since the first of sorted data are of few classes. */
export function spreadRows(rows: Rows, most: number): Rows {
  return rows.count <= most
    ? rows
    : rowsAt(rows, most, (index) => Math.floor((index * rows.count) / most));
}

/** Number of rows to compare at a time: blocks of both tables fit into the processor's cache. */
const blockRows = 32;

/**
 * Calls `visit` for each row of `from`, in order, with its squared Euclidean distances to all rows
 * of `to`, in an array that is reused.
 */
export async function eachSquaredDistances(
  from: Rows,
  to: Rows,
  visit: (index: number, distances: Float64Array) => void,
): Promise<void> {
  for (const [row, distances] of squaredDistanceRows(from, to)) {
    // Lets the event loop handle signals and messages.
    if (row % blockRows === 0) await setImmediate();
    visit(row, distances);
  }
}

/** Yields the same without a pause, for small tables. */
export function* squaredDistanceRows(
  from: Rows,
  to: Rows,
): Generator<readonly [index: number, distances: Float64Array]> {
  const blocks = createDistanceBlocks(from.width, blockRows);
  const distances = Array.from(
    { length: Math.min(blockRows, from.count) },
    () => new Float64Array(to.count),
  );
  for (let first = 0; first < from.count; first += blockRows) {
    const rows = blockOf(from, first);
    for (let column = 0; column < to.count; column += blockRows) {
      const found = blocks.between(rows, blockOf(to, column));
      const columns = Math.min(blockRows, to.count - column);
      for (const [row, all] of distances.entries())
        all.set(found.subarray(row * blockRows, row * blockRows + columns), column);
    }
    for (let row = first; row < Math.min(first + blockRows, from.count); row += 1)
      yield [row, distances[row - first]!];
  }
}

/**
 * Returns the `wanted` smallest values in order, or all if there are fewer. This is much faster
 * than sorting all.
 */
export function smallest(values: Float64Array, wanted: number): Float64Array {
  const least = values.slice(0, wanted).sort();
  for (let index = wanted; index < values.length; index += 1) {
    if (values[index]! >= least[wanted - 1]!) continue;
    least[wanted - 1] = values[index]!;
    least.sort();
  }
  return least;
}

function blockOf({ values, width }: Rows, first: number): Float32Array {
  return values.subarray(first * width, (first + blockRows) * width);
}
