/** Up to 0.19.0, a part of a date that never varied was only given a deviation of 1. */
import { describeMoments } from '@lockstep/data/core';
import { isOlder } from '@lockstep/shared';
import { z } from 'zod';
import { fieldsOf, type Stored } from './settings.ts';

const fiveNumbers = z.array(z.number()).length(5);
const dateSchema = z.object({ mean: fiveNumbers, deviation: fiveNumbers });

/** The least and the greatest month, day of the month, day of the week and hour, behind the days since 1970. */
const bounds: readonly (readonly number[])[] = [[], [1, 12], [1, 31], [0, 6], [0]];

/**
 * Returns `about` with the parts of dates that provably never varied. Other parts may have a true
 * deviation of 1. The hash of a recipe file covers its arguments, so only `numbers` gets them.
 */
export function withUnvariedDates(about: Stored, { recipe, epsilon }: Stored): Stored {
  const given = fieldsOf(about['given']);
  // Only a table has a target, and its fields of five numbers are dates.
  const hasDates = recipe === 'numbers' && given['target'] !== undefined && epsilon === undefined;
  if (!hasDates || !isOlder(String(about['lockstepVersion']), '0.20')) return about;
  const fields = Object.entries(fieldsOf(given['data'])).map(([name, spec]) => {
    const { mean, deviation } = dateSchema.safeParse(spec).data ?? {};
    if (mean === undefined || deviation === undefined) return [name, spec];
    // Within a day, the days since 1970 vary by less than a half.
    const isOneDay = deviation[0]! < 0.5 && deviation.slice(1, 4).every((each) => each === 1);
    const own = deviation.map((each, part) =>
      each === 1 && (bounds[part]!.includes(mean[part]!) || (isOneDay && part < 4)) ? 0 : each,
    );
    return [
      name,
      { ...fieldsOf(spec), ...describeMoments({ shape: [5], isDate: true }, mean, own) },
    ];
  });
  return { ...about, given: { ...given, data: Object.fromEntries(fields) } };
}
