/**
 * The distribution of a column of numbers, as bins of any width. A value that stands out has a bin
 * to itself.
 */

/** The numbers from `low` to `high`, both included. */
export interface Bin {
  readonly low: number;
  readonly high: number;
  readonly count: number;
}

export interface Histogram {
  /** In ascending order. They do not overlap, and may have gaps between them. */
  readonly bins: readonly Bin[];
  /** The decimals of the numbers within a bin: -2 if they are whole hundreds. */
  readonly decimals: number;
  /** The number of rows without a value. */
  readonly missing: number;
}

export const totalOf = (bins: readonly { readonly count: number }[]): number =>
  bins.reduce((sum, { count }) => sum + count, 0);

export const areWholeIn = ({ bins, decimals }: Histogram): boolean =>
  decimals <= 0 && bins.every(({ low, high }) => Number.isInteger(low) && Number.isInteger(high));

/** `value` times 10 to the power of `exponent`, with the same bits on every system. */
export function shifted(value: number, exponent: number): number {
  const [digits, own] = value.toExponential().split('e');
  return Number(`${digits}e${Number(own) + exponent}`);
}

/** The number with the fewest digits that is read as this float32: 0.1, and not 0.10000000149. */
export function shortest(value: number): number {
  if (Number.isInteger(value) && Math.abs(value) <= 2 ** 24) return value + 0;
  for (let digits = 6; digits < 9; digits += 1) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return short;
  }
  return Number(value.toPrecision(9));
}

/** The decimals of a number as it is written: 2 for 1.25, and -2 for 300. */
export function decimalsOf(value: number): number {
  const [digits, exponent] = Math.abs(value).toExponential().split('e');
  return digits!.replace('.', '').length - 1 - Number(exponent);
}

/** Joins the neighbours with the fewest rows until `most` bins are left. */
export function joined(bins: readonly Bin[], most: number): Bin[] {
  const left = [...bins];
  while (left.length > most) {
    const sums = left.slice(1).map(({ count }, index) => count + left[index]!.count);
    const index = sums.indexOf(Math.min(...sums));
    left.splice(index, 2, {
      low: left[index]!.low,
      high: left[index + 1]!.high,
      count: sums[index]!,
    });
  }
  return left;
}

/** The mean and the standard deviation, if the rows of each bin are spread evenly over it. */
export function momentsOf({ bins }: Histogram): {
  readonly mean: number;
  readonly deviation: number;
} {
  const meanOf = (stat: (middle: number, width: number) => number): number =>
    bins.reduce(
      (sum, { low, high, count }) => sum + count * stat((low + high) / 2, high - low),
      0,
    ) / totalOf(bins);
  // Rounding would give equal numbers a deviation.
  if (bins[0]!.low === bins.at(-1)!.high) return { mean: bins[0]!.low, deviation: 0 };
  const mean = meanOf((middle) => middle);
  return {
    mean,
    deviation: Math.sqrt(
      meanOf((middle, width) => (middle - mean) * (middle - mean) + (width * width) / 12),
    ),
  };
}
