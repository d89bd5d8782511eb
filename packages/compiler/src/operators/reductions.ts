/** Sums and maxima along axes. The order of their additions depends on shapes alone. */
import { defineFormula, type Scalar, scalar } from '../graph/formula.ts';
import {
  concat,
  constant,
  filled,
  fold,
  map,
  type Node,
  type Reducer,
  reshape,
} from '../graph/node.ts';
import { range, sizeOf } from '../graph/shape.ts';
import { apply, formulas } from './elementwise.ts';
import { narrow, transpose } from './movement.ts';

const addProduct = (total: Scalar, a: Scalar, b: Scalar): Scalar => scalar.fma(a, b, total);

export const reducers = {
  sum: { formula: formulas.add, initial: 0 },
  sumInts: { formula: formulas.addInts, initial: 0 },
  product: { formula: formulas.multiply, initial: 1 },
  max: { formula: formulas.maximum, initial: -Infinity },
  min: { formula: formulas.minimum, initial: Infinity },
  /** A sum of products, each of which is added without being rounded. */
  dot: { formula: defineFormula('dot', addProduct), initial: 0 },
  /** The same, but a GPU computes it on tensor cores, whose bits are not defined here. */
  tf32Dot: { formula: defineFormula('tf32Dot', addProduct), initial: 0 },
} as const satisfies Record<string, Reducer>;

/** Reduces along some axes, which keep a size of 1. Runs of neighbouring axes go from the first. */
export function reduce(reducer: Reducer, x: Node, axes: readonly number[]): Node {
  const first = x.shape.findIndex((size, axis) => size > 1 && axes.includes(axis));
  if (first === -1) return x;
  let end = first + 1;
  while (end < x.shape.length && (axes.includes(end) || x.shape[end] === 1)) end += 1;
  const sizes = [x.shape.slice(0, first), x.shape.slice(first, end), x.shape.slice(end)];
  const reduced = reduceRows(reducer, reshape(x, sizes.map(sizeOf)));
  const shape = x.shape.map((size, axis) => (axis >= first && axis < end ? 1 : size));
  return reduce(reducer, reshape(reduced, shape), axes);
}

/**
 * Reduces [outer, rows, width] to [outer, width]. One chain along narrow rows would leave the lanes
 * of a vector idle, and would round more. So row i goes to chain i mod `chains`. The totals of the
 * chains, followed by the rows that were left over, are then reduced in the same way. Long chains
 * would leave a GPU idle, so many rows are first cut into blocks, each with its own chains. The order
 * does not depend on `outer`, so a sample gets the same result in any batch.
 */
function reduceRows(reducer: Reducer, x: Node): Node {
  const [outer, rows, width] = x.shape as [number, number, number];
  const chains = countChains(rows, width);
  const steps = Math.floor(rows / chains);
  const length = steps > longestChain ? pieceLength(steps, longestChain / 4) : steps;
  if (length === rows) return fold(reducer, [transpose(x, [0, 2, 1])], 1);
  const blocks = Math.floor(steps / length);
  const whole = blocks * length * chains;
  const dealt = reshape(narrow(x, 1, 0, whole), [outer, blocks, length, chains, width]);
  const totals = fold(reducer, [transpose(dealt, [0, 1, 3, 4, 2])], 1);
  const rest = whole < rows ? [narrow(x, 1, whole, rows - whole)] : [];
  const all = [reshape(totals, [outer, blocks * chains, width]), ...rest];
  return reduceRows(reducer, concat(all, 1));
}

export const longestChain = 256;

/** The first length from `least` to twice that which divides `size`, or else `least`. */
export const pieceLength = (size: number, least: number): number =>
  least +
  Math.max(
    0,
    range(least + 1).findIndex((more) => size % (least + more) === 0),
  );

/** The least power of two that gives enough elements side by side. A chain has two rows or more. */
function countChains(rows: number, width: number): number {
  const wanted = rows * width >= 4096 ? 256 : 16;
  let chains = 1;
  while (chains * width < wanted && 4 * chains <= rows) chains *= 2;
  return rows < 32 ? 1 : chains;
}

export function mean(x: Node, axes: readonly number[]): Node {
  return apply('divide', reduce(reducers.sum, x, axes), sizeOf(axes.map((axis) => x.shape[axis]!)));
}

/** As float32, the first index along an axis at which a maximum or a minimum lies, or else a NaN. */
export function findExtreme(reducer: Reducer, x: Node, axis: number): Node {
  const shape = x.shape.map((size, each) => (each === axis ? size : 1));
  const indices = constant(Float32Array.from(range(x.shape[axis]!)), shape);
  const candidates = apply('indexIfMaximum', x, reduce(reducer, x, [axis]), indices);
  return reduce(reducers.min, candidates, [axis]);
}

/**
 * Cumulative sums or products along an axis. Each element is combined with the one that is 1, 2, 4
 * and so on before it (Hillis and Steele), so no element waits for another.
 */
export function scan(
  { formula, initial }: Reducer,
  x: Node,
  axis: number,
  isExclusive: boolean,
): Node {
  const size = x.shape[axis]!;
  const first = filled(initial, x.shape.with(axis, 1));
  if (isExclusive && size === 1) return first;
  let totals = isExclusive ? concat([first, narrow(x, axis, 0, size - 1)], axis) : x;
  for (let distance = 1; distance < size; distance *= 2) {
    const pairs = [0, distance].map((start) => narrow(totals, axis, start, size - distance));
    totals = concat([narrow(totals, axis, 0, distance), map(formula, pairs)], axis);
  }
  return totals;
}

/** Along the last axis. */
export function softmax(x: Node): Node {
  const last = range(x.shape.length).slice(-1);
  const powers = apply('exp', apply('subtract', x, reduce(reducers.max, x, last)));
  return apply('multiply', powers, apply('divide', 1, reduce(reducers.sum, powers, last)));
}
