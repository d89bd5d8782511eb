/**
 * Says which columns noise has ruined, and what would help. It compares with the real rows, so its
 * sentences are for the log alone.
 */
import { shellWord } from '@lockstep/shared';
import type { Field } from '../../common/dataset.ts';
import { readColumns } from '../../common/reading.ts';
import type { Categories, NoisyDistributions, Table } from './distributions.ts';
import { type Histogram, totalOf } from './histogram.ts';

export interface Damage {
  readonly field: Field;
  /** The end of a sentence that begins with the column's name. */
  readonly what: string;
  /**
   * About how many times as many rows, or as high an epsilon, would mend it. Undefined if neither
   * would.
   */
  readonly factor?: number;
}

/**
 * The share of a column's rows that may be wrong without a warning, and that which advice aims at.
 */
const tolerated = 0.15;
const aimedAt = 0.05;
/** A column with one value left is ruined if more than this share of its rows has another. */
const toleratedOthers = 0.005;
/** Advice aims at counts this much above a threshold, since they have noise too. */
const reserve = 1.5;

const percent = (share: number): string => `${Number((100 * share).toPrecision(2))} %`;

export function findNoiseDamage(
  table: Table,
  field: Field,
  { distributions, thresholds, undecided }: NoisyDistributions,
): Damage | undefined {
  const values = readColumns(table, field)[0]!;
  const threshold = thresholds.get(field)!;
  const found = distributions.get(field);
  const filled = values
    .filter((value) => (field.names === undefined ? Number.isFinite(value) : value >= 0))
    .sort();
  if (filled.length === 0) return { field, what: 'is left out, since it is empty' };
  if (undecided.includes(field)) {
    const option = `--columns ${shellWord(`${field.storedName ?? field.name}=number`)} or =category`;
    return field.margin! < filled.length / 2
      ? {
          field,
          what: `is left out, since its cells are of several kinds (write them alike, or give ${option})`,
        }
      : {
          field,
          what: 'is left out, since it has too few values',
          factor: (2 * reserve * threshold) / field.margin!,
        };
  }
  if (field.names !== undefined)
    return findNoiseDamageCategories(field, filled, found as Categories | undefined, threshold);
  const histogram = found !== undefined && 'elements' in found ? found.elements[0] : undefined;
  if (histogram === undefined)
    return {
      field,
      what: 'is left out, since noise hides its numbers',
      factor: Math.max(2, (4 * threshold) / filled.length),
    };
  const { low } = histogram.bins[0]!;
  const { high } = histogram.bins.at(-1)!;
  const others = low === high ? filled.filter((value) => value !== Math.fround(low)).length : 0;
  if (others > toleratedOthers * filled.length)
    return {
      field,
      what: `has lost all values but ${low}`,
      factor: Math.max(2, (reserve * threshold) / others),
    };
  const error = largestGap(filled, histogram);
  return error > tolerated
    ? { field, what: `is distorted, by ${percent(error)} of its rows`, factor: error / aimedAt }
    : undefined;
}

function findNoiseDamageCategories(
  field: Field,
  filled: Iterable<number>,
  found: Categories | undefined,
  threshold: number,
): Damage | undefined {
  const all = field.names!.map((name) => ({ name, count: 0 }));
  for (const index of filled) all[index]!.count += 1;
  const named = new Set(found?.categories.map(({ name }) => name));
  const lost = all
    .filter(({ name, count }) => count > 0 && !named.has(name))
    .toSorted((left, right) => right.count - left.count);
  const share = totalOf(lost) / totalOf(all);
  if (share <= (named.size > 1 ? tolerated : toleratedOthers)) return undefined;
  // The rarest category that would have to be named.
  let left = totalOf(lost);
  const { count } = lost.find((each) => (left -= each.count) <= aimedAt * totalOf(all))!;
  if (named.size === 0 && lost[0]!.count <= 2)
    return { field, what: 'is left out, since nearly all its values are different' };
  const what =
    named.size === 0
      ? 'is left out, since no category is common enough'
      : `has lost the categories of ${percent(share)} of its rows`;
  return { field, what, factor: Math.max(2, (reserve * threshold) / count) };
}

/**
 * The largest difference between the real share of rows below a number and the histogram's
 * (Kolmogorov-Smirnov), at the ends of its bins.
 */
function largestGap(sorted: ArrayLike<number>, { bins }: Histogram): number {
  const total = totalOf(bins);
  let rank = 0;
  let below = 0;
  let gap = 0;
  const compare = (isBelow: (value: number) => boolean, count: number): void => {
    while (rank < sorted.length && isBelow(sorted[rank]!)) rank += 1;
    gap = Math.max(gap, Math.abs(rank / sorted.length - count / total));
  };
  for (const { low, high, count } of bins) {
    compare((value) => value < Math.fround(low), below);
    if (low < high) compare((value) => value <= (low + high) / 2, below + count / 2);
    compare((value) => value <= Math.fround(high), (below += count));
  }
  return gap;
}

/** The warning for a damaged column. */
export function describeNoiseDamage(
  { field, what, factor }: Damage,
  rows: number,
  epsilon: number,
): string {
  const sentence = `With --epsilon ${epsilon}, the column '${field.storedName ?? field.name}' ${what}.`;
  if (factor === undefined) return sentence;
  const about = (number: number): number => Number(number.toPrecision(2));
  // Noise falls more slowly than epsilon rises, and above 10 that protects little.
  const higher = about(epsilon * factor * Math.sqrt(factor));
  return `${sentence} About ${about(rows * factor)} rows would do${higher <= 10 ? `, or --epsilon ${higher}` : ''}.`;
}
