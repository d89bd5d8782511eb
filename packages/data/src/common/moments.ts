/** The moments by which a field's numbers are standardized, and what never varied among them. */
import type { NumberSpec } from '@lockstep/shared';
import type { Field } from './dataset.ts';

export type Moments = Pick<NumberSpec, 'mean' | 'deviation' | 'unvaried'>;

/** `deviations`: that of each element of a sample, which is 0 for equal numbers. */
export function describeMoments(
  { shape, isDate, isTarget }: Pick<Field, 'shape' | 'isDate' | 'isTarget'>,
  means: readonly number[],
  deviations: readonly number[],
): Moments {
  // Equal numbers get 1, since they are divided by the deviation.
  const divisors = deviations.map((deviation) => deviation || 1);
  const elements = [...deviations.keys()].filter((element) => deviations[element] === 0);
  return {
    ...(shape.length === 0
      ? { mean: means[0]!, deviation: divisors[0]! }
      : { mean: means, deviation: divisors }),
    // A target is compared with the answers as it is.
    ...(elements.length > 0 &&
      !isTarget && { unvaried: { elements, ...(isDate && findOnlyTime(means, deviations)) } }),
  };
}

/** The only day or the only hour of dates, by the moments of their `dateFeatures`. */
function findOnlyTime(
  [days = 0, , , , hour = 0]: readonly number[],
  [ofDays = 0, ofMonth, ofDay, , ofHour]: readonly number[],
): { readonly day?: number; readonly hour?: number } {
  // Adding 0 turns -0, which JSON lacks, into 0.
  if (ofMonth === 0 && ofDay === 0 && ofDays < 1) return { day: Math.round(days - hour / 24) + 0 };
  return ofHour === 0 ? { hour } : {};
}
