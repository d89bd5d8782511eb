/**
 * Which curves share an axis: beside a curve of many times its size, a curve is a flat line at
 * zero. Pure.
 */

/**
 * A curve gets another axis if one on the same axis would be more than this many times as large.
 */
const largestRatio = 5;
const maximumAxes = 4;

/**
 * The size of a curve: the median of its magnitudes, which the first steps and single spikes do not
 * change.
 */
export function typicalSize(values: readonly (number | null)[]): number {
  const sizes = values
    .flatMap((value) => (value === null ? [] : [Math.abs(value)]))
    .toSorted((one, other) => one - other);
  return sizes[sizes.length >> 1] ?? 0;
}

/**
 * Groups the names of curves by their sizes. Groups, and the names within them, keep the order of
 * `sizes`.
 */
export function groupBySize(sizes: ReadonlyMap<string, number>): string[][] {
  const largestOfAxis: number[] = [];
  for (const size of [...sizes.values()].toSorted((one, other) => other - one)) {
    const isApart = size > 0 && size * largestRatio < (largestOfAxis.at(-1) ?? Infinity);
    if (isApart && largestOfAxis.length < maximumAxes) largestOfAxis.push(size);
  }
  const groups = new Map<number, string[]>();
  for (const [name, size] of sizes) {
    const axis = largestOfAxis.findLastIndex((largest) => largest >= size);
    groups.set(axis, [...(groups.get(axis) ?? []), name]);
  }
  return [...groups.values()];
}

const mostTicks = 6;

/** The ticks of a logarithmic axis. uPlot's own never end below 1e-32, as after a collapse. */
export function powersOfTen(lowest: number, highest: number): number[] {
  const first = Math.ceil(Math.log10(lowest) - 1e-9);
  const count = Math.floor(Math.log10(highest) + 1e-9) - first + 1;
  const stride = Math.ceil(count / mostTicks);
  return Array.from({ length: Math.ceil(count / stride) }, (_, index) =>
    Number(`1e${first + index * stride}`),
  );
}
