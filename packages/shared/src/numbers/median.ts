/** The middle one of the sorted values; with an even count, the lower of the two. */
export function median(values: readonly number[]): number {
  return quantile(values, 0.5);
}

export function quantile(values: readonly number[], share: number): number {
  // Typed arrays sort by number, three times faster than arrays with a function that compares.
  return new Float64Array(values).sort()[Math.floor((values.length - 1) * share)]!;
}
