/** Summaries of repeated measurements: the median and the range. */

export interface Spread {
  readonly median: number;
  readonly lowest: number;
  readonly highest: number;
  /** In the order they were measured. */
  readonly samples: readonly number[];
}

/** Median and range of the samples. Throws if there are none. */
export function spreadOf(samples: readonly number[]): Spread {
  const sorted = samples.toSorted((left, right) => left - right);
  const lowest = sorted[0];
  const highest = sorted.at(-1);
  if (lowest === undefined || highest === undefined) throw new Error('nothing was measured');
  return { median: medianOfSorted(sorted), lowest, highest, samples };
}

export function median(samples: readonly number[]): number {
  return spreadOf(samples).median;
}

function medianOfSorted(sorted: readonly number[]): number {
  const middle = sorted.length >> 1;
  return sorted.length % 2 === 1 ? sorted[middle]! : (sorted[middle - 1]! + sorted[middle]!) / 2;
}

/** Rounds a number and writes it with commas: `6,614` */
export function whole(value: number): string {
  return Math.round(value).toLocaleString('en-US');
}

/**
 * Writes a median with its range, as `6,614 (6,420-6,700)`, with `digits` after the point. A single
 * sample has no range.
 */
export function withRange(
  { median: middle, lowest, highest, samples }: Spread,
  digits = 0,
): string {
  const text = (value: number): string => (digits === 0 ? whole(value) : value.toFixed(digits));
  if (samples.length === 1) return text(middle);
  return `${text(middle)} (${text(lowest)}-${text(highest)})`;
}

/** Writes a fraction as a percentage: `87 %` */
export function percent(fraction: number): string {
  return `${(fraction * 100).toFixed(0)} %`;
}
