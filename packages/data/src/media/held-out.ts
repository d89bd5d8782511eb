/**
 * Holds out whole files, since the pieces of one are alike: a model that has learned half of a tune
 * knows much of the rest.
 */

/** The share that is held out of media without a test split. */
export const usualHoldOut = 0.1;

export interface HeldOut {
  /** For each source, how many of its last records are held out. */
  readonly counts: readonly number[];
  readonly areWhole: boolean;
}

/**
 * Takes sources at equal distances within each class. If no class has enough of them, the end of
 * each source is taken instead. `counts`: the records of each source; `classes`: its class.
 */
export function holdOut(
  counts: readonly number[],
  classes: readonly number[] | undefined,
  share: number,
): HeldOut {
  // In floating point, 0.29 * 100 is below 29.
  const shareOf = (count: number): number => Math.floor(count * share + 1e-9);
  const seen = new Map<number, number>();
  const whole = counts.map((count, source) => {
    if (count === 0) return 0;
    const before = seen.get(classes?.[source] ?? 0) ?? 0;
    seen.set(classes?.[source] ?? 0, before + 1);
    return shareOf(before + 1) > shareOf(before) ? count : 0;
  });
  return whole.some((count) => count > 0)
    ? { counts: whole, areWhole: true }
    : { counts: counts.map(shareOf), areWhole: false };
}
