/**
 * The distribution of each column of a table: exact, or from counts with noise. All that a private
 * run says of a column comes from here.
 */
import { elementCount } from '@lockstep/shared';
import type { Dataset, Field } from '../../common/dataset.ts';
import { readColumns } from '../../common/reading.ts';
import {
  type Calendar,
  calendarBudget,
  exactCalendar,
  noisyCalendar,
  precisionOf,
} from './calendar.ts';
import { exactHistogram } from './exact-histogram.ts';
import { areWholeIn, type Histogram, totalOf } from './histogram.ts';
import { Budget, commonValues, type StatisticsPrivacy } from './noisy-counts.ts';
import { noisyHistogram } from './noisy-histogram.ts';

export type Table = Pick<Dataset, 'count' | 'read'>;

export interface Categories {
  readonly categories: readonly { readonly name: string; readonly count: number }[];
  /** The number of rows without a category, or with one that is not named. */
  readonly missing: number;
}

export interface Numbers {
  /** A histogram of each element of the field; undefined for one of which nothing can be said. */
  readonly elements: readonly (Histogram | undefined)[];
  /** For dates that are described by their day. */
  readonly calendar?: Calendar;
  readonly precision?: ReturnType<typeof precisionOf>;
}

export type Distribution = Categories | Numbers;

export interface DistributionRequest {
  readonly fields: readonly Field[];
  /** About the most bins of a histogram. */
  readonly bins: number;
  /**
   * Whether a date is described by its day alone, and not by each of the numbers that it is read
   * as.
   */
  readonly isDayEnough: boolean;
}

const widthOf = ({ isDate, shape }: Field, { isDayEnough }: DistributionRequest): number =>
  isDate && isDayEnough ? 1 : elementCount(shape);

export function exactDistributions(
  table: Table,
  wanted: DistributionRequest,
): Map<Field, Distribution> {
  const of = (field: Field): Distribution => {
    const values = readColumns(table, field);
    if (field.names === undefined) return exactNumbers(values as Float32Array[], field, wanted);
    const categories = field.names.map((name) => ({ name, count: 0 }));
    for (const value of values[0]!) if (value >= 0) categories[value]!.count += 1;
    return { categories, missing: table.count - totalOf(categories) };
  };
  return new Map(wanted.fields.map((field) => [field, of(field)]));
}

function exactNumbers(
  values: readonly Float32Array[],
  field: Field,
  wanted: DistributionRequest,
): Numbers {
  const elements = values
    .slice(0, widthOf(field, wanted))
    .map((each) => exactHistogram(each, wanted.bins));
  if (!(field.isDate && wanted.isDayEnough) || elements[0] === undefined) return { elements };
  return {
    elements,
    calendar: exactCalendar(values, !areWholeIn(elements[0])),
    precision: precisionOf(values),
  };
}

export interface NoisyDistributions {
  /** Without the fields of which nothing can be said. */
  readonly distributions: Map<Field, Distribution>;
  /**
   * For the log: the rows that a category of each field needed to be named, or its type to be
   * certain.
   */
  readonly thresholds: Map<Field, number>;
  /** The fields whose type one row might have decided. */
  readonly undecided: readonly Field[];
}

/** The weights by which columns share the budget. A target's classes must all be found. */
const weights = { number: 1, category: 1, classes: 3 } as const;

/**
 * Estimates the distribution of each column with differential privacy. `rows`: the public number of
 * rows.
 */
export function noisyDistributions(
  table: Table,
  rows: number,
  wanted: DistributionRequest,
  privacy: StatisticsPrivacy,
): NoisyDistributions {
  const budget = Budget.of(
    privacy,
    wanted.fields.reduce((sum, field) => sum + 1 + 2 * widthOf(field, wanted), 0),
  );
  const distributions = new Map<Field, Distribution>();
  const thresholds = new Map<Field, number>();
  const undecided = undecidedAmong(wanted.fields, rows, budget, thresholds);
  const fields = wanted.fields.filter((field) => !undecided.includes(field));
  const weightOf = (field: Field): number =>
    field.names === undefined
      ? weights.number * widthOf(field, wanted)
      : field.isTarget
        ? weights.classes
        : weights.category;
  for (const [index, own] of budget.divide(1, fields.map(weightOf)).entries()) {
    const field = fields[index]!;
    const values = readColumns(table, field);
    thresholds.set(field, own.peek(1).threshold);
    if (field.names === undefined) {
      const found = noisyNumbers(values as Float32Array[], field, rows, wanted, own);
      if (found.elements.some(Boolean)) distributions.set(field, found);
    } else {
      const found = noisyCategories(values[0] as Int32Array, field.names, own);
      if (found.categories.length > 0) distributions.set(field, found);
    }
  }
  return { distributions, thresholds, undecided };
}

/**
 * The columns whose vote on their type was not won clearly. Where one row changes the winner, the
 * margin is at most 1, and hardly ever passes the threshold: the type of any other column tells
 * nothing of a row (propose-test-release: Dwork & Lei 2009).
 */
function undecidedAmong(
  fields: readonly Field[],
  rows: number,
  budget: Budget,
  thresholds: Map<Field, number>,
): Field[] {
  const voted = fields.filter(({ margin }) => margin !== undefined);
  if (voted.length === 0) return [];
  // If the budget allows it, a threshold of about a third of the rows.
  const share = budget.shareFor(rows / 20 / Math.sqrt(voted.length), 0.03, 0.15);
  const noises = budget
    .divide(
      share,
      voted.map(() => 1),
    )
    .map((each) => each.spend(1));
  for (const field of voted) thresholds.set(field, noises[0]!.threshold);
  return voted.filter(
    ({ margin }, index) => noises[index]!.add(margin!) <= noises[index]!.threshold,
  );
}

function noisyNumbers(
  values: readonly Float32Array[],
  field: Field,
  rows: number,
  wanted: DistributionRequest,
  budget: Budget,
): Numbers {
  const forCalendar = field.isDate && wanted.isDayEnough ? calendarBudget(rows, budget) : undefined;
  const budgets = budget.divide(1, Array<number>(widthOf(field, wanted)).fill(1));
  const elements = budgets.map((own, element) =>
    noisyHistogram(values[element]!, rows, wanted.bins, own),
  );
  return {
    elements,
    ...(forCalendar &&
      elements[0] && { calendar: noisyCalendar(values, !areWholeIn(elements[0]), forCalendar) }),
  };
}

function noisyCategories(values: Int32Array, names: readonly string[], budget: Budget): Categories {
  const common = commonValues(
    values.filter((index) => index >= 0),
    budget.spend(0.85),
  );
  const found = [...common].map(([index, count]) => ({ name: names[index]!, count }));
  // The order follows from these names alone.
  const areNumbers = found.every(({ name }) => Number.isFinite(Number(name)));
  const bySize = (left: string, right: string): number =>
    (areNumbers && Number(left) - Number(right)) || (left < right ? -1 : 1);
  const noise = budget.spend(1);
  const rest = noise.add(values.filter((index) => !common.has(index)).length);
  return {
    categories: found.toSorted((left, right) => bySize(left.name, right.name)),
    missing: rest > 2.5 * noise.deviation ? rest : 0,
  };
}
