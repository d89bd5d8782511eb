/** The rows of a time series: the latest ones, which are held out, and each one's last known value. */
import { groupsTopic } from '../common/groups.ts';
import { findLatest } from '../common/selection.ts';
import type { Decision } from '../common/understanding.ts';
import { quoted } from '../rows/table.ts';
import type { ColumnTableSpec, TimeOrder } from '../specs/tables.ts';
import type { ColumnSchema } from '../specs/table-schema.ts';
import { numberIn, type TableColumns } from './table-columns.ts';

export interface TimedRows {
  readonly times: readonly number[];
  /** The series to which each row belongs. */
  readonly series: readonly string[];
  /** The target of each row: its number, or that of its class. */
  readonly targets: ArrayLike<number>;
}

/** The time of each row. A row without one has that of the row before it. */
export function timesOf(reading: ColumnSchema, cells: readonly string[]): number[] {
  const times = cells.map((cell) => numberIn(reading, cell) ?? NaN);
  let known = times.find((time) => !Number.isNaN(time)) ?? 0;
  return times.map((time) => (known = Number.isNaN(time) ? known : time));
}

export const seriesKeysOf = (columns: readonly (readonly string[])[], rows: number): string[] =>
  Array.from({ length: rows }, (_, row) => columns.map((cells) => cells[row]).join('\n'));

/** The positions of the columns whose cells `timedRowsOf` needs as `keys`. */
export const timeColumnsOf = ({ timeOrder }: ColumnTableSpec): number[] =>
  timeOrder === undefined ? [] : [timeOrder.column, ...timeOrder.seriesColumns];

export function timedRowsOf(
  { reading }: TimeOrder,
  { keys, columns, count }: TableColumns,
): TimedRows {
  return {
    times: timesOf(reading, keys[0]!),
    series: seriesKeysOf(keys.slice(1), count),
    targets: columns.find(({ schema }) => schema.role === 'target')?.values ?? [],
  };
}

/** Says which rows are held out. `cells`: those of the date. */
export function describeLatest(
  { schema, timeOrder }: ColumnTableSpec,
  { times }: TimedRows,
  cells: readonly string[],
  share: number,
): Decision {
  const isLatest = findLatest(times, share);
  const start = times.reduce(
    (least, time, row) => (isLatest[row] ? Math.min(least, time) : least),
    Infinity,
  );
  const first = cells[times.indexOf(start)] ?? '';
  const { column, seriesColumns } = timeOrder!;
  const { columns } = schema;
  const nameAt = (index: number): string => quoted(columns[index]!.name);
  const hasOtherInputs = columns.some(
    ({ role }, index) => role === 'input' && index !== column && !seriesColumns.includes(index),
  );
  const sentences = [
    `${nameAt(column)} orders the rows in time, so the latest are held out, from ${quoted(first)} on.`,
    seriesColumns.length > 0 &&
      `The rows with the same ${seriesColumns.map(nameAt).join(' and ')} are a series.`,
    hasOtherInputs &&
      columns.some(({ role }) => role === 'target') &&
      'Each row is predicted from its own other columns: leave out those that a forecast cannot know yet, with --columns NAME=ignore.',
    'To hold out rows from the whole period, give --group-by none, or a column that groups them.',
  ];
  return { topic: groupsTopic, summary: sentences.filter(Boolean).join(' ') };
}

/**
 * The target that each row's series had last before the row's time, also among the rows of `known`.
 * Undefined for the first of a series.
 */
export function findLastValues(rows: TimedRows, known?: TimedRows): (number | undefined)[] {
  const events = [known ?? [], rows]
    .flat()
    .flatMap((own) => own.times.map((time, row) => ({ own, time, row })));
  const latest = new Map<string, { time: number; value: number; before: number | undefined }>();
  const values = Array.from<number | undefined>({ length: rows.times.length });
  for (const { own, time, row } of events.toSorted((left, right) => left.time - right.time)) {
    const last = latest.get(own.series[row]!);
    const before = last?.time === time ? last.before : last?.value;
    latest.set(own.series[row]!, { time, value: own.targets[row]!, before });
    if (own === rows) values[row] = before;
  }
  return values;
}
