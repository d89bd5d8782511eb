/**
 * Parses dates and times as tables hold them. They are read as they are written: time zones are
 * ignored, and so is the machine's.
 */

/** Whether 01/02/2020 is the first of February or the second of January. */
export type DateOrder = 'dmy' | 'mdy';

/**
 * The features of a date that a model gets, in this order: a trend can follow the first, and
 * seasons, weekends and hours the others.
 */
export const dateFeatures = [
  'days since 1970',
  'month',
  'day of the month',
  'day of the week',
  'hour',
] as const;

const monthNames = [
  'january',
  'february',
  'march',
  'april',
  'may',
  'june',
  'july',
  'august',
  'september',
  'october',
  'november',
  'december',
];

/** Matches a time at the end of a cell, with what stands before it, and a time zone behind it. */
const time =
  /(?:^|,? +|T)(\d{1,2}):(\d\d)(?::(\d\d)(?:[.,]\d+)?)? ?([ap]m)? ?(?:Z|UTC|GMT|[+-]\d\d(?::?\d\d)?)?$/i;
const weekday = /^(mon|tue|wed|thu|fri|sat|sun)[a-z]*,? /i;

type Day = readonly [year: string, month: string, day: string];

/** Ways to write a day, each with the function that puts its parts in order. */
const forms: readonly (readonly [RegExp, (parts: readonly string[], order: DateOrder) => Day])[] = [
  [/^(\d{4})([-/.])(\d{1,2})\2(\d{1,2})$/, ([year, , month, day]) => [year!, month!, day!]],
  [/^((?:19|20)\d\d)[-/](0\d|1[0-2])$/, ([year, month]) => [year!, month!, '1']],
  [/^((?:19|20)\d\d)(\d\d)(\d\d)$/, ([year, month, day]) => [year!, month!, day!]],
  [
    /^(\d{1,2})([-/.])(\d{1,2})\2(\d{4}|\d\d)$/,
    ([one, , two, year], order) => (order === 'dmy' ? [year!, two!, one!] : [year!, one!, two!]),
  ],
  [
    /^(\d{1,2})\.?[ -]([a-z]{3,9})\.?,?[ -](\d{4}|\d\d)$/i,
    ([day, month, year]) => [year!, month!, day!],
  ],
  [
    /^([a-z]{3,9})\.? (\d{1,2})(?:st|nd|rd|th)?,? (\d{4})$/i,
    ([month, day, year]) => [year!, month!, day!],
  ],
  [/^([a-z]{3,9})[ -](\d{4})$/i, ([month, year]) => [year!, month!, '1']],
];

/**
 * The order to assume where nothing tells it: points stand for Europe's, and slashes for that of
 * the United States.
 */
export const orderByMark = (cell: string): DateOrder => (/^\d+\./.test(cell) ? 'dmy' : 'mdy');

/** What the dates of a column tell about the order of day and month. */
export interface DateEvidence {
  /** The number of dates that can only be read in each order. */
  readonly only: Record<DateOrder, number>;
  /** The first date that can be read in both, as two different days. */
  either?: string;
  /** The number of such dates. */
  eitherCount?: number;
}

/** `dayFirst`, `monthFirst`: the `dateOf` the cell in each order. */
export function noteDate(
  evidence: DateEvidence,
  cell: string,
  dayFirst: number | undefined,
  monthFirst: number | undefined,
): void {
  if (dayFirst === monthFirst) return;
  if (dayFirst === undefined) evidence.only.mdy += 1;
  else if (monthFirst === undefined) evidence.only.dmy += 1;
  else {
    evidence.either ??= cell;
    evidence.eitherCount = (evidence.eitherCount ?? 0) + 1;
  }
}

/**
 * Whether some dates could be other days: the column has both orders, or too little tells its order.
 * `trained`: the order of the training rows, if they had one. `isMonthFirstWithPoints`: as their column
 * has it.
 */
export function isOrderInDoubt(
  evidence: DateEvidence,
  trained?: DateOrder,
  isMonthFirstWithPoints = false,
): boolean {
  const { only, either, eitherCount = 0 } = evidence;
  if (either === undefined) return false;
  if (only.dmy > 0 && only.mdy > 0) return true;
  // Of a year's dates, three in five show their order. A few against that of training may be typos.
  const against = trained === undefined ? 0 : only[trained === 'dmy' ? 'mdy' : 'dmy'];
  if (only.dmy + only.mdy > 0) return against > 0 && against <= eitherCount;
  // Hardly anybody writes the month first with points.
  return orderByMark(either) === 'dmy'
    ? trained === 'mdy' && !isMonthFirstWithPoints
    : trained === undefined;
}

/**
 * The milliseconds since 1970 of a date, a date with a time, or a time alone. Undefined if the cell
 * holds none of them.
 */
export function dateOf(cell: string, order: DateOrder): number | undefined {
  if (cell.length > 48) return undefined;
  const text = cell.replace(weekday, '').replace(/(?<=^\d{8}T)(\d\d)(\d\d)(\d\d)/, '$1:$2:$3');
  const found = time.exec(text);
  if (found === null) return dayOf(text, order);
  const [hour = 0, minute = 0, second = 0] = found.slice(1, 4).map((part) => Number(part) || 0);
  const half = found[4]?.toLowerCase();
  const hours = half === undefined ? hour : (hour % 12) + (half === 'pm' ? 12 : 0);
  const day = found.index === 0 ? 0 : dayOf(text.slice(0, found.index), order);
  return day === undefined || hour > 24 || minute > 59
    ? undefined
    : day + ((hours * 60 + minute) * 60 + second) * 1000;
}

function dayOf(text: string, order: DateOrder): number | undefined {
  for (const [pattern, inOrder] of forms) {
    const found = pattern.exec(text);
    if (found === null) continue;
    const [year, month, day] = inOrder(found.slice(1), order);
    const monthIndex = /^\d/.test(month)
      ? Number(month) - 1
      : monthNames.findIndex((name) => name.startsWith(month.toLowerCase()));
    // Years of two digits are 1969 to 2068, as for strptime.
    const fullYear = Number(year) + (year.length === 4 ? 0 : Number(year) < 69 ? 2000 : 1900);
    const date = new Date(Date.UTC(fullYear, monthIndex, Number(day)));
    // The 30th of February would become a day of March.
    return date.getUTCMonth() === monthIndex ? date.getTime() : undefined;
  }
  return undefined;
}

/** The first of January 1970, as Excel stores it. */
export const serialOf1970 = 25_569;

/** The milliseconds since 1970 of a date as Excel stores it, in days since 1900, to the second. */
export const dateOfSerial = (days: number): number =>
  Math.round((days - serialOf1970) * 86_400) * 1000;

/** The `dateFeatures` of a date. */
export function featuresOfDate(milliseconds: number): number[] {
  const date = new Date(milliseconds);
  const mondayFirst = (date.getUTCDay() + 6) % 7;
  return [
    milliseconds / 86_400_000,
    date.getUTCMonth() + 1,
    date.getUTCDate(),
    mondayFirst,
    date.getUTCHours() + date.getUTCMinutes() / 60,
  ];
}

/** Writes a day by a pattern with the tokens of Day.js: `DD.MM.YYYY`. */
export function formatDay(date: Date, pattern: string): string {
  return pattern.replaceAll(/Y+|M+|D+/g, (token) => {
    if (token[0] === 'Y') return String(date.getUTCFullYear()).slice(-token.length);
    const month = date.getUTCMonth();
    if (token.length <= 2)
      return String(token[0] === 'M' ? month + 1 : date.getUTCDate()).padStart(token.length, '0');
    const name = monthNames[month]!.replace(/^./, (letter) => letter.toUpperCase());
    return token.length === 3 ? name.slice(0, 3) : name;
  });
}
