/**
 * The histogram of a column of numbers in a private run, where not even its bounds are known.
 * Counts with noise find its common values, then the powers of two between which the others lie,
 * then their decimals, and then narrow the bins in a few rounds. If there are no such powers, the
 * rest of the budget goes into a search for rare values.
 */
import {
  type Bin,
  decimalsOf,
  type Histogram,
  joined,
  shifted,
  shortest,
  totalOf,
} from './histogram.ts';
import { type Budget, commonValues, type Noise } from './noisy-counts.ts';

/** A bin whose count is an estimate. */
interface Estimate extends Bin {
  readonly variance: number;
}

/**
 * The shares of the remaining budget that the search for common values, that for powers of two, its
 * check, and each round take.
 */
const shares = { values: 0.25, powers: 0.25, check: 0.2, rounds: [0.25, 0.35, 1] } as const;
/**
 * The fewest bins of a round, by which it narrows a range. Up to twice as many values are each
 * counted alone.
 */
const fewestBins = 6;

/**
 * Estimates the histogram of a column with differential privacy. `rows`: the public number of rows.
 * `wanted`: about the most bins. Undefined if noise hides all numbers.
 */
export function noisyHistogram(
  column: Float32Array,
  rows: number,
  wanted: number,
  budget: Budget,
): Histogram | undefined {
  const numbers = column.filter(Number.isFinite);
  const common = commonNumbers(numbers, rows, wanted, budget);
  const isCommon = new Set(common.map(({ low }) => Math.fround(low)));
  const others = numbers.filter((value) => value !== 0 && !isCommon.has(value));
  const countOf = ({ low }: Bin): number => exactCounts.get(Math.fround(low))!;
  const exactCounts = new Map([0, ...isCommon].map((value) => [value, 0])).set(
    NaN,
    column.length - numbers.length,
  );
  for (const value of numbers)
    if (exactCounts.has(value)) exactCounts.set(value, exactCounts.get(value)! + 1);

  // 0 and the missing value are known beforehand, so they need no threshold. No row is in two
  // cells, so each histogram counts them again.
  const noise = budget.spend(shares.powers);
  let single = [
    ...[NaN, 0].map((value) => ({ low: value, high: value, count: 0, variance: 1e30 })),
    ...common,
  ];
  const recount = (by: Noise): void =>
    void (single = single.flatMap((bin) => updated([bin], by.add(countOf(bin)), by)));
  recount(noise);
  const powers = confirmed(powersOfTwo(others, noise), others, noise, budget);
  if (powers.length === 0) {
    const last = budget.spend(1);
    recount(last);
    return histogramOf([...single, ...rareNumbers(others, single, last)], [], 0, wanted);
  }
  const decimals = noisyDecimals(others, powers, budget);
  const scale = Number(`1e${decimals}`);
  const steps = Float64Array.from(others, (value) => Math.round(value * scale));
  let bins = inSteps(powers, scale);
  for (const share of shares.rounds) {
    const width = bins.reduce((sum, { low, high }) => sum + high - low + 1, 0);
    const isLast = share === 1 || width <= 2 * fewestBins;
    const round = budget.spend(isLast ? 1 : share);
    recount(round);
    const size =
      totalOf(bins) / Math.max(fewestBins, Math.min(wanted, totalOf(bins) / (3 * round.deviation)));
    bins = measured(bins, steps, width <= 2 * fewestBins ? 0 : size, round);
    if (isLast) break;
  }
  return histogramOf(single, bins, decimals, wanted);
}

const standsOut = ({ count, variance }: Estimate): boolean => count > 3 * Math.sqrt(variance);

/**
 * Builds a histogram from noisy counts. `single`: the missing value, and then single values.
 * `bins`: the other numbers, in whole steps of their last decimal.
 */
function histogramOf(
  single: readonly Estimate[],
  bins: Bin[],
  decimals: number,
  wanted: number,
): Histogram | undefined {
  const [missing, ...values] = single.map((bin) => (standsOut(bin) ? bin : { ...bin, count: 0 }));
  const kept = values.filter(({ count }) => count > 0);
  const between = kept.reduce<Bin[]>(
    (all, { low }) => all.flatMap((bin) => without(bin, shifted(low, decimals))),
    bins,
  );
  const all = [
    ...kept,
    ...between.map(({ low, high, count }) => ({
      low: shifted(low, -decimals),
      high: shifted(high, -decimals),
      count,
    })),
  ];
  const sorted = all
    .map(({ low, high, count }) => ({ low, high, count }))
    .toSorted((left, right) => left.low - right.low);
  return all.length === 0
    ? undefined
    : { bins: joined(sorted, 3 * wanted), decimals, missing: missing!.count };
}

/**
 * The values beside 0 that many rows have. They are not looked for if only a value of more than a
 * fifth of the rows could be named.
 */
function commonNumbers(
  numbers: Float32Array,
  rows: number,
  wanted: number,
  budget: Budget,
): Estimate[] {
  if (budget.peek(shares.values).threshold > rows / 5) return [];
  const noise = budget.spend(shares.values);
  const found = commonValues(
    numbers.filter((value) => value !== 0),
    noise,
  );
  const commonest = [...found].toSorted((left, right) => right[1] - left[1]).slice(0, 2 * wanted);
  return commonest.map(([value, count]) => singleValue(value, count, noise));
}

function singleValue(value: number, count: number, { deviation }: Noise): Estimate {
  return { low: shortest(value), high: shortest(value), count, variance: deviation * deviation };
}

/**
 * The longest scale of whole numbers, such as grades or counts, whose other steps are looked for.
 */
const longestScale = 24;

/**
 * The values among `others` that were too rare to be found so far. On a scale of whole numbers, the
 * steps between and beside the `known` ones follow from these, as 1 does from 0. So they need no
 * threshold, and a rare event is found with half the rows.
 */
function rareNumbers(others: Float32Array, known: readonly Estimate[], noise: Noise): Estimate[] {
  const found = known
    .filter((bin) => !Number.isNaN(bin.low) && standsOut(bin))
    .map(({ low }) => low);
  const least = Math.min(...found);
  const greatest = Math.max(...found);
  const isScale =
    found.length > 0 && found.every(Number.isInteger) && greatest - least < longestScale;
  const first = least === 0 ? 0 : least - 1;
  const scale = isScale
    ? Array.from({ length: greatest + 2 - first }, (_, index) => Math.fround(first + index))
    : [];
  const steps = new Map(
    scale
      .filter((step) => known.every(({ low }) => Math.fround(low) !== step))
      .map((step) => [step, 0]),
  );
  for (const value of others) if (steps.has(value)) steps.set(value, steps.get(value)! + 1);
  const ofScale = [...steps].map(([step, count]) => [step, noise.add(count)] as const);
  const named = commonValues(
    others.filter((value) => !steps.has(value)),
    noise,
  );
  return [...ofScale, ...named].map(([value, count]) => singleValue(value, count, noise));
}

/** The number of exponents that a float32 can have. */
const exponents = 256;

/**
 * For each sign, the run of powers of two that stands out most from the noise; empty if none does.
 * Each bin ends where the next begins.
 */
function powersOfTwo(numbers: Float32Array, noise: Noise): Estimate[][] {
  const { deviation } = noise;
  const counts = new Float64Array(2 * exponents);
  for (const bits of new Uint32Array(numbers.buffer, numbers.byteOffset, numbers.length))
    counts[bits >>> 23]! += 1;
  const powerAt = (exponent: number): number =>
    new Float32Array(Uint32Array.of(exponent << 23).buffer)[0]!;
  const [positive, negative] = [0, exponents].map((offset) => {
    const noisy = Array.from(counts.subarray(offset, offset + exponents - 2), noise.add);
    // Kadane's search for the run with the greatest sum. Noise alone reaches 5 deviations in about
    // one column of 30.
    let best = { sum: 5 * deviation, start: 0, end: 0 };
    let sum = 0;
    let start = 0;
    for (const [exponent, count] of noisy.entries()) {
      if (sum <= 0) [sum, start] = [0, exponent];
      sum += count - 0.8 * deviation;
      if (sum > best.sum) best = { sum, start, end: exponent + 1 };
    }
    return noisy.slice(best.start, best.end).map((count, index) => ({
      low: powerAt(best.start + index),
      high: powerAt(best.start + index + 1),
      count: Math.max(count, 0.1 * deviation),
      variance: deviation * deviation,
    }));
  }) as [Estimate[], Estimate[]];
  return [
    negative.map((bin) => ({ ...bin, low: -bin.high, high: -bin.low })).toReversed(),
    positive,
  ];
}

/**
 * Counts the runs again that noise alone may have made, and drops those that turn out empty. Among
 * 500 powers, such a run lies anywhere: a column of ages would get a few of 1e30.
 */
function confirmed(
  runs: readonly Estimate[][],
  numbers: Float32Array,
  { deviation }: Noise,
  budget: Budget,
): Estimate[] {
  const isDoubtful = (run: readonly Bin[]): boolean =>
    run.length > 0 && totalOf(run) < (9 + 0.8 * run.length) * deviation;
  if (!runs.some(isDoubtful)) return runs.flat();
  const noise = budget.spend(shares.check);
  const countIn = (run: readonly Bin[]): number => {
    const [near, far] =
      run[0]!.low < 0 ? [run.at(-1)!.high, run[0]!.low] : [run[0]!.low, run.at(-1)!.high];
    return numbers.filter((value) =>
      far < 0 ? value <= near && value > far : value >= near && value < far,
    ).length;
  };
  return runs
    .filter((run) => !isDoubtful(run) || noise.add(countIn(run)) > 2.5 * noise.deviation)
    .flat();
}

/** The most digits that are told apart, from the first of the largest number on. */
const mostDigits = 10;

/** The most decimals that a good part of the numbers have. */
function noisyDecimals(numbers: Float32Array, powers: readonly Bin[], budget: Budget): number {
  const total = totalOf(powers);
  const noise = budget.spend(budget.shareFor(total / 12, 0.005, 0.2));
  const largest = powers.reduce((most, bin) => (bin.count > most.count ? bin : most));
  const fewest =
    -Number(Math.min(Math.abs(largest.low), Math.abs(largest.high)).toExponential().split('e')[1]) -
    1;
  const counts = new Float64Array(mostDigits);
  for (const value of numbers)
    counts[Math.max(0, Math.min(mostDigits - 1, decimalsOf(shortest(value)) - fewest))]! += 1;
  const noisy = Array.from(counts, noise.add);
  const last = noisy.findLastIndex((count) => count > Math.max(3 * noise.deviation, total / 10));
  return fewest + (last < 0 ? noisy.indexOf(Math.max(...noisy)) : last);
}

/**
 * Counts bins in whole steps of 1 / `scale`. Each keeps the end that is nearer to 0, as powers of
 * two do.
 */
function inSteps(powers: readonly Estimate[], scale: number): Estimate[] {
  return powers
    .map((bin) => {
      const low = bin.low * scale;
      const high = bin.high * scale;
      return low < 0
        ? { ...bin, low: Math.floor(low) + 1, high: Math.floor(high) }
        : { ...bin, low: Math.ceil(low), high: Math.ceil(high) - 1 };
    })
    .filter(({ low, high }) => low <= high);
}

/**
 * One round: cuts bins into parts of about `size` rows, counts again in groups of at least half as
 * many, and drops outer groups that turn out empty. With a size of 0, each value is counted alone.
 */
function measured(
  bins: readonly Estimate[],
  steps: Float64Array,
  size: number,
  noise: Noise,
): Estimate[] {
  if (bins.length === 0) return [];
  const groups: Estimate[][] = [];
  for (const part of bins.flatMap((bin) => partsOf(bin, size))) {
    if (groups.length === 0 || totalOf(groups.at(-1)!) >= size / 2) groups.push([]);
    groups.at(-1)!.push(part);
  }
  const ends = groups
    .slice(1)
    .map((group, index) => (groups[index]!.at(-1)!.high + group[0]!.low) / 2);
  const counts = new Float64Array(groups.length);
  for (const step of steps) counts[ends.findLastIndex((end) => end < step) + 1]! += 1;
  const all = groups.map((group, index) => updated(group, noise.add(counts[index]!), noise));
  const isFilled = all.map((group) => totalOf(group) > 1.5 * Math.sqrt(varianceOf(group)));
  return all.slice(Math.max(0, isFilled.indexOf(true)), isFilled.lastIndexOf(true) + 1).flat();
}

/** Nothing is known of where in a bin its rows lie, so its parts are very uncertain. */
function partsOf(bin: Estimate, size: number): Estimate[] {
  const width = bin.high - bin.low + 1;
  const wanted = Math.round(bin.count / size);
  const length = wanted > 1 && width <= 2 * wanted ? width : Math.min(width, wanted);
  if (length <= 1) return [bin];
  const startOf = (part: number): number => bin.low + Math.round((part * width) / length);
  return Array.from({ length }, (_, part) => {
    const count = (bin.count * (startOf(part + 1) - startOf(part))) / width;
    return {
      low: startOf(part),
      high: startOf(part + 1) - 1,
      count,
      variance: bin.variance + 4 * count * count,
    };
  });
}

const varianceOf = (group: readonly Estimate[]): number =>
  group.reduce((sum, { variance }) => sum + variance, 0);

/**
 * Weighs a new count of some bins against their estimate, by the variances of both. Their
 * proportions stay.
 */
function updated(group: readonly Estimate[], count: number, { deviation }: Noise): Estimate[] {
  const before = totalOf(group);
  const variance = varianceOf(group);
  const noise = deviation * deviation;
  const after = Math.max(
    0.05 * deviation,
    (before * noise + count * variance) / (variance + noise),
  );
  return group.map((bin) => ({
    ...bin,
    count: group.length === 1 ? after : (after * bin.count) / before,
    variance: (bin.variance * noise) / (variance + noise),
  }));
}

/** Removes a value from a bin of whole steps, and returns the parts on both sides of it. */
function without(bin: Bin, step: number): Bin[] {
  if (step < bin.low || step > bin.high) return [bin];
  const sides = [
    { low: bin.low, high: Math.ceil(step) - 1 },
    { low: Math.floor(step) + 1, high: bin.high },
  ].filter(({ low, high }) => low <= high);
  const width = sides.reduce((sum, { low, high }) => sum + high - low + 1, 0);
  return sides.map((side) => ({
    ...side,
    count: (bin.count * (side.high - side.low + 1)) / width,
  }));
}
