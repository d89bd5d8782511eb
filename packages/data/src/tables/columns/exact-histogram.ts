/** The histogram of a column of numbers in a run without privacy. */
import { type Bin, decimalsOf, type Histogram, joined, shortest, totalOf } from './histogram.ts';

/** How many times as many bins as were asked for a column may have, if each is one value. */
const mostForValues = 8;
/** How often the outermost bins are halved, so that they follow a long tail. */
const tailHalvings = 7;

/** Makes about `wanted` bins with equal numbers of rows. Undefined if the column has no numbers. */
export function exactHistogram(values: Float32Array, wanted: number): Histogram | undefined {
  const sorted = values.filter(Number.isFinite).sort();
  if (sorted.length === 0) return undefined;
  const distinct: Bin[] = [];
  for (let [start, end] = [0, 0]; start < sorted.length; start = end) {
    while (sorted[end] === sorted[start]) end += 1;
    const value = shortest(sorted[start]!);
    distinct.push({ low: value, high: value, count: end - start });
  }
  // One odd value in a hundred does not give all others its decimals.
  const allDecimals = Int32Array.from(
    distinct.filter(({ low }) => low !== 0),
    ({ low }) => decimalsOf(low),
  ).sort();
  const decimals = allDecimals[Math.ceil(0.99 * (allDecimals.length - 1))] ?? 0;
  const areRepeated =
    distinct.length <= mostForValues * wanted && 4 * distinct.length <= sorted.length;
  const areSparse =
    (distinct.at(-1)!.high - distinct[0]!.low) * Number(`1e${decimals}`) > 2 * distinct.length;
  const bins =
    distinct.length <= wanted || (areRepeated && areSparse)
      ? distinct
      : joined(grouped(distinct, wanted), 3 * wanted);
  return { bins, decimals, missing: values.length - sorted.length };
}

function grouped(distinct: readonly Bin[], wanted: number): Bin[] {
  const total = totalOf(distinct);
  const size = total / wanted;
  const tail = Array.from({ length: tailHalvings }, (_, index) => size / (2 << index)).filter(
    (rows) => rows >= 2,
  );
  const cuts = [
    ...Array.from({ length: wanted }, (_, index) => index * size),
    ...tail,
    ...tail.map((rows) => total - rows),
  ];
  const cutsUpTo = (rank: number): number =>
    cuts.reduce((sum, cut) => sum + Number(cut <= rank), 0);
  const standsOut = ({ count }: Bin): boolean => count >= Math.max(3, size / 2);
  const groups: Bin[][] = [];
  let rank = 0;
  let passed = 0;
  for (const [index, value] of distinct.entries()) {
    const now = cutsUpTo(rank);
    if (now > passed || standsOut(value) || standsOut(distinct[index - 1]!)) groups.push([]);
    groups.at(-1)!.push(value);
    [rank, passed] = [rank + value.count, now];
  }
  return groups
    .flatMap(cutAtGap)
    .map((group) => ({ low: group[0]!.low, high: group.at(-1)!.high, count: totalOf(group) }));
}

/** Cuts a group that is mostly one gap, as between -999 and the real values. */
function cutAtGap(group: readonly Bin[]): (readonly Bin[])[] {
  const width = group.at(-1)!.high - group[0]!.low;
  const index = group.findIndex(({ low }, at) => at > 0 && low - group[at - 1]!.high > 0.6 * width);
  return index < 0 ? [group] : [group.slice(0, index), group.slice(index)];
}
