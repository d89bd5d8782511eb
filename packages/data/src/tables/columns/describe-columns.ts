/**
 * Turns the distributions of a table's columns into what a recipe is given. It sees no row, and so
 * can tell nothing that they do not.
 */
import type { GivenColumn, NumberFormat, NumberSpec, RecipeArguments } from '@lockstep/shared';
import type { Field } from '../../common/dataset.ts';
import { describeMoments, type Moments } from '../../common/moments.ts';
import type { Distribution, Numbers } from './distributions.ts';
import { areWholeIn, type Histogram, momentsOf, shifted } from './histogram.ts';

export interface DescribedColumns extends Pick<RecipeArguments, 'target'> {
  readonly specs: Readonly<Record<string, NumberSpec>>;
  readonly columns: readonly GivenColumn[];
}

/**
 * The facts about a field that need no look at a row. `writing` is only there in a run without
 * privacy.
 */
export type Heading = Pick<
  Field,
  'name' | 'storedName' | 'shape' | 'isTarget' | 'isDate' | 'writing'
>;

const whole = (count: number): number => Math.max(1, Math.round(count));

function describeCounts(
  cells: readonly { readonly count: number }[],
  missing: number,
  hasCounts: boolean,
): Pick<GivenColumn, 'hasMissing' | 'counts'> {
  const counts = [...cells.map(({ count }) => count), ...(missing > 0 ? [missing] : [])];
  return { hasMissing: missing > 0, ...(hasCounts && { counts: counts.map(whole) }) };
}

/**
 * Describes the columns of a table to a recipe. `hasCounts`: whether the recipe takes the whole
 * distribution of each column. Others get bounds, means and deviations.
 */
export function describeColumns(
  distributions: Iterable<readonly [Heading, Distribution]>,
  hasCounts: boolean,
): DescribedColumns {
  const specs: Record<string, NumberSpec> = {};
  const columns: GivenColumn[] = [];
  let target: RecipeArguments['target'];
  for (const [heading, distribution] of distributions) {
    const { name: field, storedName: name = field, shape, isTarget, isDate, writing } = heading;
    if ('categories' in distribution) {
      const { categories, missing } = distribution;
      specs[field] = {
        shape,
        dtype: 'int32',
        classes: categories.length,
        names: categories.map((each) => each.name),
        missing: -1,
      };
      columns.push({ name, field, ...describeCounts(categories, missing, hasCounts) });
      if (isTarget)
        target = { field, column: name, classCounts: categories.map(({ count }) => whole(count)) };
      continue;
    }
    const [first] = distribution.elements;
    specs[field] = {
      shape,
      dtype: 'float32',
      ...(!hasCounts && momentsIn(distribution.elements, heading)),
    };
    if (first === undefined || (shape.length > 0 && !(isDate && hasCounts))) continue;
    const { bins, decimals, missing } = first;
    const ranges = {
      lows: bins.map(({ low }) => low),
      highs: bins.map(({ high }) => high),
      decimals,
    };
    const own = {
      ranges,
      ...(isDate ? ofDates(first, distribution) : writing && { format: writing }),
    };
    columns.push({
      name,
      field,
      ...describeCounts(bins, missing, hasCounts),
      ...(hasCounts ? own : { numbers: boundsOf(first) }),
    });
    if (isTarget) target = { field, column: name, least: Math.min(0, bins[0]!.low) };
  }
  return { specs, columns, ...(target && { target }) };
}

function momentsIn(elements: readonly (Histogram | undefined)[], heading: Heading): Moments {
  const all = elements.map((each) =>
    each === undefined ? { mean: 0, deviation: 1 } : momentsOf(each),
  );
  return describeMoments(
    heading,
    all.map(({ mean }) => mean),
    all.map(({ deviation }) => deviation),
  );
}

function ofDates(
  days: Histogram,
  { calendar, precision }: Numbers,
): Pick<GivenColumn, 'format' | 'calendar'> {
  const described = (date: NonNullable<NumberFormat['date']>) => ({
    format: { date },
    ...(calendar && { calendar }),
  });
  if (areWholeIn(days)) return described('day');
  // A time without a date is read as one of the first day.
  if (days.bins[0]!.low >= 0 && days.bins.at(-1)!.high <= 1)
    return { format: { date: precision === 'second' ? 'seconds' : 'time' } };
  return described(precision === 'hour' ? 'hour' : 'minute');
}

function boundsOf(histogram: Histogram): NonNullable<GivenColumn['numbers']> {
  const { bins, decimals } = histogram;
  const others = bins.filter(({ low, high }) => low !== 0 || high !== 0);
  const areWhole = areWholeIn(histogram);
  const high = (others.at(-1)?.high ?? 0) + (areWhole ? 1 : shifted(1, -decimals));
  return { low: others[0]?.low ?? 0, high, areWhole, hasZeros: others.length < bins.length };
}
