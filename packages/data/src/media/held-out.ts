/**
 * Holds out whole files, since the pieces of one are alike: a model that has learned half of a tune
 * knows much of the rest.
 */

import { heldOutGroups } from '../common/groups.ts';
import type { SampleSet } from '../layouts/sample-set.ts';

/** The share that is held out of media without a test split. */
export const defaultHoldOut = 0.1;

export interface HeldOut {
  /** For each source, how many of its last records are held out. */
  readonly counts: readonly number[];
  readonly areWhole: boolean;
}

/** Of fewer sources, a whole one is more than the training can spare. */
const fewestWhole = 5;

/**
 * Takes whole groups if the sources have any, and otherwise sources at equal distances within each
 * class. Of very few sources, the end of each is taken. `counts`: the records of each source.
 */
export function holdOut(
  counts: readonly number[],
  { files, labels, groups }: Pick<SampleSet, 'files' | 'labels' | 'groups'>,
  share: number,
): HeldOut {
  // Sources without records have no say, so that deleting a damaged file changes nothing.
  const sources = [...counts.keys()].filter((source) => counts[source]! > 0);
  const classes = sources.map((source) => labels?.numbers[source] ?? 0);
  const byKeys = (keyOf: (source: number) => string): boolean[] =>
    heldOutGroups(sources.map(keyOf), share, {
      classes,
      sizes: sources.map((source) => counts[source]!),
    });
  let isHeldOut = groups ? byKeys((source) => groups[source]!) : atEqualDistances(classes, share);
  const canSpare = sources.length >= fewestWhole;
  if (groups === undefined && canSpare && !isHeldOut.includes(true))
    isHeldOut = byKeys((source) => files[source]!.name);
  const whole = new Set(sources.filter((_, index) => isHeldOut[index]));
  return whole.size > 0 || groups !== undefined
    ? { counts: counts.map((count, source) => (whole.has(source) ? count : 0)), areWhole: true }
    : { counts: counts.map((count) => shareOf(count, share)), areWhole: false };
}

// In floating point, 0.29 * 100 is below 29.
const shareOf = (count: number, share: number): number => Math.floor(count * share + 1e-9);

function atEqualDistances(classes: readonly number[], share: number): boolean[] {
  const seen = new Map<number, number>();
  return classes.map((label) => {
    const before = seen.get(label) ?? 0;
    seen.set(label, before + 1);
    return shareOf(before + 1, share) > shareOf(before, share);
  });
}
