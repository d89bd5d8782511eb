/** Finds out whether a table is a time series: whether a date orders its rows. */
import type { TimeOrder } from '../specs/tables.ts';
import type { ColumnSchema, TableSchema } from '../specs/table-schema.ts';
import type { ColumnProfile } from './column-profile.ts';
import { columnOf } from './infer-column-types.ts';
import { type Evidence, readCells, wordsOf } from './infer-evidence.ts';
import { seriesKeysOf, timesOf } from './time-order.ts';

/** The fewest changes of the date that show an order. Fewer may rise by chance. */
const fewestChanges = 4;
/**
 * The largest share of these changes that may go the other way: where a row came late, or the next
 * shop's series begins. In a shuffled table it is a half.
 */
const mostReversals = 0.1;
/** The most columns that are tried as the name of a series. */
const mostSeriesColumns = 6;
const dayMs = 86_400_000;

/**
 * Undefined unless a column of dates rises or falls. `hasGroups`: the rows of a person belong
 * together, which counts for more than an order within each person.
 */
export async function inferTimeOrder(
  evidence: Evidence,
  { columns }: TableSchema,
  hasGroups: boolean,
): Promise<TimeOrder | undefined> {
  const clocks = columns.flatMap((column, index) => {
    const reading = column.role === 'target' ? undefined : asTime(evidence, column, index);
    return reading === undefined ? [] : [{ column: index, reading }];
  });
  if (clocks.length === 0) return undefined;
  const cells = await readCells(
    evidence,
    columns,
    clocks.map(({ column }) => column),
  );
  const [best] = clocks
    .map((clock, at) => {
      const times = timesOf(clock.reading, cells[at]!);
      return { clock, times, reversals: shareOfReversals(times) };
    })
    // A time of day alone begins again each morning, and so does not say which rows are the latest.
    .filter(({ clock, times, reversals }) => {
      const isTimeOfDay =
        clock.reading.type === 'date' && times.every((ms) => ms >= 0 && ms <= dayMs);
      return reversals <= (hasGroups || isTimeOfDay ? 0 : mostReversals);
    })
    .toSorted((left, right) => left.reversals - right.reversals);
  if (best === undefined) return undefined;
  const seriesColumns = await inferSeries(evidence, columns, best.clock.column, best.times);
  return { ...best.clock, seriesColumns };
}

/** How a column's cells become times. Undefined unless it holds dates, timestamps or years. */
function asTime(evidence: Evidence, column: ColumnSchema, index: number): ColumnSchema | undefined {
  const profile = evidence.profiles[index]!;
  const isRead = column.type === 'date' && column.role !== 'ignored';
  const typed = isRead ? column : columnOf(evidence, profile, undefined, { hasTarget: true });
  if (typed.type === 'date') return typed;
  return countsTime(profile) ? { ...typed, type: 'number' } : undefined;
}

/** Whether numbers are Unix time or Excel's days, or years with a row each. */
function countsTime({ name, otherCount, least, greatest, numbers }: ColumnProfile): boolean {
  if (otherCount > 0) return false;
  const words = wordsOf(name);
  return least >= 20_000
    ? /\b(time|timestamp|datetime|ts|unix)\b/.test(words)
    : words === 'year' && least >= 1000 && greatest <= 2200 && numbers.novelty === 1;
}

/** The share of the changes from row to row that go against the others. Infinite if they are few. */
function shareOfReversals(times: readonly number[]): number {
  const signs = times.slice(1).map((time, row) => Math.sign(time - times[row]!));
  const [rises, falls] = [1, -1].map((sign) => signs.filter((each) => each === sign).length);
  const changes = rises! + falls!;
  return changes < fewestChanges ? Infinity : Math.min(rises!, falls!) / changes;
}

/**
 * If dates repeat, the table may hold several series, as of shops and their products. Finds the one
 * or two columns that tell them apart: no series has two rows at one time.
 */
async function inferSeries(
  evidence: Evidence,
  columns: readonly ColumnSchema[],
  timeColumn: number,
  times: readonly number[],
): Promise<number[]> {
  const rowsAt = new Map<number, number>();
  let mostRows = 0;
  for (const time of times) {
    rowsAt.set(time, (rowsAt.get(time) ?? 0) + 1);
    mostRows = Math.max(mostRows, rowsAt.get(time)!);
  }
  const candidates = evidence.profiles
    .flatMap(({ numbers, words }, index) => {
      const values = numbers.counts.size + words.counts.size;
      const isOther = index === timeColumn || columns[index]!.role === 'target';
      return isOther || values < 2 || values > 2 * mostRows ? [] : [index];
    })
    .slice(0, mostSeriesColumns);
  if (mostRows === 1 || candidates.length === 0) return [];
  const cells = await readCells(evidence, columns, candidates);
  const singles = candidates.map((_, at) => [at]);
  const pairs = singles.flatMap(([first]) =>
    singles.slice(first! + 1).map((own) => [first!, ...own]),
  );
  const found = [...singles, ...pairs].find((some) => {
    const keys = seriesKeysOf(
      some.map((at) => cells[at]!),
      times.length,
    );
    return new Set(keys.map((key, row) => `${times[row]} ${key}`)).size === times.length;
  });
  return found?.map((at) => candidates[at]!) ?? [];
}
