/**
 * The few numbers by which the network sees a column's value, and changes its probabilities. They
 * have a mean of 0 and a variance of about 1, and the most telling come first: a run with little
 * data and much noise takes only these, and has few weights to learn.
 */
import type { GivenColumn } from '@lockstep/shared';

/** The highest degree of the polynomials that describe an ordered column. */
const highestDegree = 8;

export interface Feature {
  /** The suffix of the column's name: `=east` for a cell, `^2` for a polynomial. */
  readonly name: string;
  /** A number for every cell: the column's bins or categories, and then the missing value. */
  readonly values: readonly number[];
}

/**
 * Returns the features by which the model describes a column. `names`: those of the column's
 * categories.
 */
export function featuresOf(
  { counts = [], ranges, hasMissing }: GivenColumn,
  most: number,
  names: readonly string[] = [],
): Feature[] {
  const total = counts.reduce((sum, count) => sum + count, 0);
  const shares = counts.map((count) => count / total);
  const indicator = (cell: number): Feature => {
    const share = shares[cell]!;
    // A rare cell gets less than a variance of 1, or its gradients would all be clipped.
    const scale = 1 / Math.sqrt(share * (1 - share) + 0.25 / shares.length);
    const values = shares.map((_, other) => (Number(other === cell) - share) * scale);
    return { name: `=${(ranges?.lows ?? names)[cell] ?? ''}`, values };
  };
  const commonestFirst = [...shares.keys()].toSorted(
    (left, right) => shares[right]! - shares[left]!,
  );
  if (ranges === undefined)
    return commonestFirst
      .slice(0, Math.min(most, shares.length > 2 ? Infinity : shares.length - 1))
      .map(indicator);
  const [first, ...higher] = polynomialsOf(shares, ranges.lows.length).map((values, index) => ({
    name: `^${index + 1}`,
    values,
  }));
  const isSingle = (cell: number): boolean =>
    cell < ranges.lows.length && ranges.lows[cell] === ranges.highs[cell];
  return [
    ...(first === undefined ? [] : [first]),
    ...(hasMissing ? [indicator(shares.length - 1)] : []),
    ...higher,
    ...(ranges.lows.length > highestDegree + 1
      ? commonestFirst.filter(isSingle).map(indicator)
      : []),
  ].slice(0, most);
}

/**
 * Orthonormal polynomials of the rank of the first `length` cells, from degree 1 on. They are 0 for
 * the others.
 */
function polynomialsOf(shares: readonly number[], length: number): number[][] {
  let below = 0;
  const ranks = shares.map((share) => (below += share) - share / 2);
  // Rare bins weigh more than their share, so that no polynomial is huge there.
  const weights = shares.map((share, cell) => (cell < length ? 0.8 * share + 0.2 / length : 0));
  const dot = (left: readonly number[], right: readonly number[], by = weights): number =>
    by.reduce((sum, weight, cell) => sum + weight * left[cell]! * right[cell]!, 0);
  const normalized = (values: readonly number[]): number[] => {
    const norm = Math.sqrt(dot(values, values));
    return values.map((value) => value / norm);
  };
  const ones = shares.map((_, cell) => Number(cell < length));
  const found = [normalized(ones)];
  while (found.length < Math.min(length, highestDegree + 1)) {
    let next = found.at(-1)!.map((value, cell) => value * ranks[cell]!);
    for (const earlier of found) {
      const overlap = dot(next, earlier);
      next = next.map((value, cell) => value - overlap * earlier[cell]!);
    }
    found.push(normalized(next));
  }
  return found.slice(1).map((values) => {
    const mean = dot(values, ones, [...shares]) / dot(ones, ones, [...shares]);
    return values.map((value, cell) => value - mean * ones[cell]!);
  });
}
