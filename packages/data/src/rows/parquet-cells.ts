/** Writes the values of a Parquet column as the cells that a CSV file of the same rows has. */
import { refuseData } from '../common/refuse-data.ts';
import { timeUnits } from '../specs/table-schema.ts';
import { classOf, type ParquetColumn, shiftedDigits } from './parquet.ts';
import { cellOf, type LearnedColumn, quoted } from './table.ts';

const dayMs = 86_400_000;

export type CellWriter = (value: unknown) => string;

/** Makes the function that writes the values of a column. Both throw `data-invalid`. */
export function createCellWriter(
  path: string,
  column: ParquetColumn,
  learned: LearnedColumn,
): CellWriter {
  const { kind, classes, timeUnit, timeZone } = column;
  if (classes !== undefined) return (label) => classOf(path, column, label) ?? '';
  if (timeUnit !== undefined && (kind === 'time' || kind === 'number')) {
    const isClock = kind === 'time' && learned.type !== 'number';
    const unit = isClock ? 's' : (learned.timeUnit ?? timeUnit);
    const places = 3 * (timeUnits.indexOf(timeUnit) - timeUnits.indexOf(unit));
    return (count) => {
      if (typeof count !== 'string' && !Number.isInteger(count)) return '';
      const digits = shiftedDigits(BigInt(count as number), places);
      return isClock ? clockOf(Math.floor(Number(digits))) : digits;
    };
  }
  if (kind !== 'date' || timeZone === undefined || learned.isUtc) return cellOf;
  const offsetAt = createOffsetFinder(path, column);
  return (date) => {
    // The clock of a zone could leave the range of dates.
    if (!(date instanceof Date && Math.abs(date.getTime()) < 8e15)) return '';
    const offsetMs = offsetAt(date.getTime());
    if (offsetMs === 0) return cellOf(date);
    const local = new Date(date.getTime() + offsetMs).toISOString().replace(/(\.000)?Z$/, '');
    return `${local}${offsetMs < 0 ? '-' : '+'}${clockOf(Math.abs(offsetMs) / 1000).slice(0, 5)}`;
  };
}

const clockOf = (seconds: number): string =>
  [seconds / 3600, (seconds / 60) % 60, seconds % 60]
    .map((part) => String(Math.floor(part)).padStart(2, '0'))
    .join(':');

/** The milliseconds of an offset at the end of a text, such as `GMT-05:00`. */
function offsetIn(text: string): number {
  const [, sign, ...parts] = /([+-])(\d\d):?(\d\d)?:?(\d\d)?$/.exec(text) ?? [];
  const seconds = parts.reduce((sum, part) => 60 * sum + (Number(part) || 0), 0);
  return (sign === '-' ? -1000 : 1000) * seconds;
}

/** Makes the function that says how many milliseconds a zone's clock is ahead of UTC at a time. */
function createOffsetFinder(
  path: string,
  { name, timeZone = '' }: ParquetColumn,
): (ms: number) => number {
  // Node 20 knows no offsets as zones.
  if (/^(UTC)?[+-][\d:]+$/.test(timeZone)) return () => offsetIn(timeZone);
  let format: Intl.DateTimeFormat;
  try {
    format = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
  } catch (cause) {
    refuseData(
      `${path}: the column ${quoted(name)} has times in the zone ${quoted(timeZone)}, which Node does not know. Save them in a zone such as Europe/Berlin, or without one.`,
      cause,
    );
  }
  /** Formatting is slow, and on most days the clock is not changed. */
  const byDay = new Map<number, number>();
  const atStartOf = (day: number): number => {
    if (!byDay.has(day)) byDay.set(day, offsetIn(format.format(day * dayMs)));
    return byDay.get(day)!;
  };
  return (ms) => {
    const day = Math.floor(ms / dayMs);
    return atStartOf(day) === atStartOf(day + 1) ? atStartOf(day) : offsetIn(format.format(ms));
  };
}
