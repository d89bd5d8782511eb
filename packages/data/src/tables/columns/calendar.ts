/**
 * The weekdays and hours of a column of dates. Its bins are weeks or months wide, and cannot tell
 * that nothing happens on Sundays.
 */
import type { GivenColumn } from '@lockstep/shared';
import { dateFeatures } from '../../rows/table-dates.ts';
import type { Budget, Noise } from './noisy-counts.ts';

export type Calendar = NonNullable<GivenColumn['calendar']>;

/** The `dateFeatures` of all rows. */
type Dates = readonly ArrayLike<number>[];

const weekday = dateFeatures.indexOf('day of the week');
const hour = dateFeatures.indexOf('hour');

function countsOf(values: ArrayLike<number>, length: number): number[] {
  const counts = Array<number>(length).fill(0);
  for (const value of Array.from(values)) if (!Number.isNaN(value)) counts[Math.floor(value)]! += 1;
  return counts;
}

export function exactCalendar(dates: Dates, hasHours: boolean): Calendar {
  return {
    weekdays: countsOf(dates[weekday]!, 7),
    ...(hasHours && { hours: countsOf(dates[hour]!, 24) }),
  };
}

/**
 * The part of a column's budget for its calendar. Undefined if the public number of `rows` is too
 * small to learn one.
 */
export function calendarBudget(rows: number, budget: Budget): Budget | undefined {
  const share = budget.shareFor(rows / 200, 0.02, 0.2);
  return budget.peek(share).deviation > rows / 25 ? undefined : budget.divide(share, [1])[0];
}

export function noisyCalendar(dates: Dates, hasHours: boolean, budget: Budget): Calendar {
  const withoutNoise = (counts: readonly number[], { deviation }: Noise): number[] =>
    counts.map((count) => (count > 2 * deviation ? Math.round(count) : 0));
  const { weekdays, hours } = exactCalendar(dates, hasHours);
  const ofWeekdays = budget.spend(hours === undefined ? 1 : 0.3);
  const ofHours = hours && budget.spend(1);
  const noisyWeekdays = weekdays.map(ofWeekdays.add);
  const total = noisyWeekdays.reduce((sum, count) => sum + count, 0);
  // With too much noise, ordinary days and the quiet hours would be lost, and those that are left
  // stand for all.
  return {
    weekdays:
      ofWeekdays.deviation < total / 40
        ? withoutNoise(noisyWeekdays, ofWeekdays)
        : weekdays.map(() => 1),
    ...(ofHours !== undefined &&
      ofHours.deviation < total / 60 && { hours: withoutNoise(hours!.map(ofHours.add), ofHours) }),
  };
}

/**
 * Whether all times are full hours, or some have seconds. float32 tells seconds only in times
 * without a date.
 */
export function precisionOf(dates: Dates): 'hour' | 'minute' | 'second' {
  const isWhole = (value: number): boolean => !(Math.abs(value - Math.round(value)) > 0.005);
  if (!Array.from(dates[0]!).every((days) => Math.abs(days) >= 1 || isWhole(days * 1440)))
    return 'second';
  return Array.from(dates[hour]!).every(isWhole) ? 'hour' : 'minute';
}
