/** What a form says about its fields for numbers and dates: what they take, and how they were read. */
import { refuseData } from '../common/refuse-data.ts';
import { quoted } from '../rows/table.ts';
import { formatDay } from '../rows/table-dates.ts';
import { markIn, splitUnit } from '../rows/table-numbers.ts';
import type { ModelColumn } from './new-rows.ts';
import { numberIn } from './table-columns.ts';

/** Whether a column has times without days. They are read as times of day 0. */
const hasOnlyTimes = ({ spec }: ModelColumn): boolean =>
  Math.floor([spec.mean].flat()[0] ?? NaN) === 0;

const unitOf = ({ schema }: ModelColumn): string | undefined => schema.unit ?? schema.timeUnit;

/** Says what the field of a column takes: 'a number, in kg'. */
export function hintOf(column: ModelColumn): string {
  if (column.schema.type === 'date')
    return hasOnlyTimes(column) ? 'a time, as 14:30' : 'a date, as 2021-11-30';
  return unitOf(column) === undefined ? 'a number' : `a number, in ${unitOf(column)}`;
}

/**
 * Says how the text of a field is read. Throws `data-invalid` if it cannot be: a few words among the
 * numbers of a file count as missing, but whoever fills in a form can correct them.
 */
export function readingOf(column: ModelColumn, cell: string): string {
  const { schema, spec, isAssumed } = column;
  const value = numberIn(isAssumed ? { ...schema, unit: splitUnit(cell)?.unit } : schema, cell);
  const isOptional = spec.missing !== undefined;
  if (value === undefined || (Number.isNaN(value) && !isOptional))
    refuseData(
      `The field ${quoted(schema.name)} holds ${quoted(cell)}. Write ${hintOf(column)}${isOptional ? ', or empty it if the value is unknown' : ''}.`,
    );
  const format = schema.type === 'date' ? formatDate : formatNumber;
  return `${schema.name}: read as ${Number.isNaN(value) ? 'missing' : format(value, column)}`;
}

/** Writes a number so that it means the same in every country: 1 234, and 1.2340 for 1.234. */
function formatNumber(value: number, column: ModelColumn): string {
  const digits = value.toLocaleString('en', { maximumSignificantDigits: 15 });
  const text = digits.replaceAll(',', '\u00a0');
  const isDoubtful = Math.abs(value) < 1000 && markIn(text) === 'both';
  return `${text}${isDoubtful ? '0' : ''} ${unitOf(column) ?? ''}`.trimEnd();
}

/** Writes a date with the name of its month, and with its time unless that is midnight. */
function formatDate(milliseconds: number, column: ModelColumn): string {
  const date = new Date(milliseconds);
  // The number of a day, as Excel stores it, may be beyond all dates.
  if (Number.isNaN(date.getTime())) return 'missing';
  const day = formatDay(date, 'D MMMM YYYY');
  const time = date.toLocaleTimeString('en-GB', { timeZone: 'UTC' }).replace(/:00$/, '');
  if (hasOnlyTimes(column) && day === '1 January 1970') return time;
  return time === '00:00' ? day : `${day}, ${time}`;
}
