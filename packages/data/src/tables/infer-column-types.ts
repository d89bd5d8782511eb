/** Guesses the type of a column from its cells, and whether a model can learn from it. */
import type { TableChoices } from '../common/data-request.ts';
import { quoted, type Table } from '../rows/table.ts';
import { orderByMark } from '../rows/table-dates.ts';
import type { ColumnSchema } from '../specs/table-schema.ts';
import { type ColumnProfile, fewNumbers } from './column-profile.ts';
import { dayPatternOf } from './infer-day-pattern.ts';
import { type ChosenType, type Evidence, wordsOf } from './infer-evidence.ts';

/** The most categories of an input. Each is an input of the network. */
export const maximumCategories = 1000;

export const ignoredByOption = {
  role: 'ignored',
  why: 'is left out by --columns',
  reason: 'option',
} as const;

export function columnOf(
  { table }: Evidence,
  profile: ColumnProfile,
  chosen: ChosenType | undefined,
  choices: TableChoices,
): ColumnSchema {
  const { name, marks, unit, dateCounts, orderedCount, numberCount, otherCount, firstOther } =
    profile;
  const type =
    chosen === undefined || chosen === 'ignore'
      ? typeOf(profile, choices)
      : (chosen.split('-')[0] as ColumnSchema['type']);
  if (type === 'text') return { name, type, role: 'ignored', why: whyUnreadable(table, profile) };
  if (chosen === 'ignore') return { name, type, ...ignoredByOption };
  const column: ColumnSchema = {
    name,
    type,
    role: 'input',
    ...(marks.decimal === ',' && { decimal: ',' }),
  };
  if (type === 'number') return { ...column, ...(unit !== undefined && { unit }) };
  if (type === 'category')
    return {
      ...column,
      ...(numberCount > 0 && otherCount === 0 && unit === undefined && { isNumeric: true }),
    };
  if (areSerialDates(profile)) return { ...column, isSerial: true };
  const isDayFirst =
    dateCounts.dmy === dateCounts.mdy
      ? orderByMark(firstOther?.cell ?? '') === 'dmy'
      : dateCounts.dmy > dateCounts.mdy;
  const order = chosen === 'date-dmy' || (chosen !== 'date-mdy' && isDayFirst) ? 'dmy' : 'mdy';
  const hasPoints = orderByMark(profile.dateEvidence.either ?? firstOther?.cell ?? '') === 'dmy';
  const dayPattern = choices.isGenerated ? dayPatternOf(profile.firstCells, order) : undefined;
  return {
    ...column,
    ...(orderedCount > 0 && { dateOrder: order }),
    ...(orderedCount > 0 && order === 'mdy' && hasPoints && { isMonthFirstWithPoints: true }),
    ...(dayPattern !== undefined && { dayPattern }),
  };
}

/** Whether a column has numbers alone, which as Excel's dates lie between 1954 and 2064. */
const areSerialDates = ({ otherCount, least, greatest }: ColumnProfile): boolean =>
  otherCount === 0 && least >= 20_000 && greatest <= 60_000;

/** The most different codes of a column that are its categories. */
const mostCodes = 500;

/** Whether numbers have leading zeros that do not merely fill them to one length. */
export const hasRaggedZeros = ({ codes, shortest, longest }: ColumnProfile): boolean =>
  shortest < longest && [...codes.counts.keys()].some((cell) => cell.startsWith('0'));

/**
 * Whether a column has few values that repeat, and that do not survive as float32. To predict from
 * them, they only have to stay different. Synthetic rows need every digit.
 */
function areCodes(profile: ColumnProfile, isGenerated: boolean): boolean {
  const { numbers, numberCount, areWhole, unit } = profile;
  const codes = [...profile.codes.counts.keys()];
  const count = Math.max(numbers.counts.size, codes.length);
  if (!areWhole || unit !== undefined || count > mostCodes || 2 * count > numberCount) return false;
  const rounded = codes.map((cell) => Math.fround(Number(cell)));
  return (
    hasRaggedZeros(profile) ||
    new Set(rounded).size < codes.length ||
    (isGenerated &&
      codes.some((cell, index) => String(rounded[index]) !== cell.replace(/^0+\B/, '')))
  );
}

function typeOf(
  profile: ColumnProfile,
  { hasTarget = false, isGenerated = false }: TableChoices,
): ColumnSchema['type'] {
  const {
    name,
    hasFewWords,
    numberCount,
    otherCount,
    dateCounts,
    numbers,
    words,
    marks,
    least,
    greatest,
  } = profile;
  if (marks.conflict !== undefined || (numberCount === 0 && words.counts.size === 0)) return 'text';
  const areDates = Math.max(dateCounts.dmy, dateCounts.mdy) > 0.9 * (numberCount + otherCount);
  if (numberCount > 0 && otherCount === 0) {
    const areDays =
      /date|datum/i.test(name) && profile.areWhole && least >= 1900_01_01 && greatest <= 2099_12_31;
    if (!hasTarget && !isGenerated) return 'number';
    if (areDays || (/\bdat(e|um)\b/.test(wordsOf(name)) && areSerialDates(profile))) return 'date';
    return areCodes(profile, isGenerated) ? 'category' : 'number';
  }
  if (!hasTarget && areFewWords(profile)) return 'category';
  if (areDates) return 'date';
  // Decimals of which none repeats are measurements, however few the rows are.
  const areMeasured = !profile.areWhole && numbers.novelty === 1 && numberCount >= 4 * otherCount;
  if (numbers.counts.size <= fewNumbers && !areMeasured) return hasFewWords ? 'category' : 'text';
  // Among many numbers, a word such as 'unknown' or '<5' stands for one that is missing.
  if (otherCount * 10 <= numberCount || (words.counts.size <= 3 && profile.unit === undefined))
    return 'number';
  return hasFewWords && !numbers.isFull ? 'category' : 'text';
}

const allMatch = ({ words }: ColumnProfile, pattern: RegExp): boolean =>
  [...words.counts.keys()].every((word) => pattern.test(word));

/** Whether a column holds few words alone. Dates count as words, unless all are three numbers. */
const areFewWords = (profile: ColumnProfile): boolean =>
  !profile.hasPlainNumbers &&
  profile.hasFewWords &&
  !allMatch(profile, /^\d{1,4}([-/.])\d{1,2}\1\d{1,4}([ T].*)?$/);

/**
 * Whether a column could be categories as well as numbers: it has few values, all with one unit,
 * which are neither amounts of money nor percentages.
 */
export function areFewWithUnit(profile: ColumnProfile): boolean {
  const { unit, hasPlainNumbers, otherCount, hasFewWords } = profile;
  return (
    unit !== undefined &&
    !hasPlainNumbers &&
    otherCount === 0 &&
    hasFewWords &&
    !allMatch(profile, /^[$€£¥₹]\s?[\d.,]+$|^[\d.,]+\s?[$€£¥₹%]$/)
  );
}

function whyUnreadable(table: Table, { marks, words, firstOther }: ColumnProfile): string {
  if (marks.conflict !== undefined) return `has ${marks.conflict}`;
  return firstOther === undefined
    ? 'is empty'
    : `holds ${textsOf(words)}, such as ${quoted(firstOther.cell)} in ${table.locationOf(firstOther.line)}`;
}

const textsOf = ({ isFull, counts }: ColumnProfile['words']): string =>
  `${isFull ? `more than ${counts.size - 1}` : counts.size} different texts`;

/**
 * Matches the words of names for identifiers, and for the index that pandas and R save with a
 * table.
 */
const identifier =
  /^(id|uuid|guid)\b(?! of)|\b(id|uuid|guid)$|^(index|idx|key|row|no|nr|#|unnamed \d+|index level \d+)$|^(row|serial|sl|sr|s|case|record|sample|order|invoice|ticket|employee|customer|account|patient|sample code) ?(no|nr|num|number|id)$|^userid$/;

export const isIdentifierName = (name: string): boolean => identifier.test(wordsOf(name));

/** Matches the words of names for columns that count something else than rows. */
const measure = /\b(year|month|week|day|hour|minute|second|time|age|x|t)s?\b/;

export const countsRows = 'counts the rows';

/** The fewest rows in which a column that counts is no coincidence. */
const fewestCounted = 10;

/** `isFirst`: whether it is the first of named columns, where pandas leaves its index unnamed. */
export function isKey(
  { name, rows, numbers, words, areWhole }: ColumnProfile,
  isFirst: boolean,
): boolean {
  const areNew = [numbers, words].every(
    ({ counts, novelty }) => counts.size === 0 || novelty === 1,
  );
  const isFilled =
    numbers.isFull || words.isFull || numbers.counts.size + words.counts.size === rows;
  const isNamed = isIdentifierName(name) || (isFirst && name === 'column1');
  return isNamed && areWhole && areNew && isFilled && rows >= fewestCounted;
}

/**
 * Says why a model can learn nothing from a column but the rows by heart. Undefined if it can learn
 * from it.
 */
export function whyUseless(
  { name, type }: ColumnSchema,
  profile: ColumnProfile,
  isFirst: boolean,
  hasNames: boolean,
): string | undefined {
  const { rows, numberCount, numbers, words, areWhole, least, greatest } = profile;
  const values = [...numbers.counts.values(), ...words.counts.values()];
  if (values.length === 1 && values[0] === rows && profile.codes.counts.size < 2)
    return 'is the same in every row';
  const isIdentifier = isIdentifierName(name);
  const holdsCodes = type === 'category' && numberCount > 0 && profile.otherCount === 0;
  if (type === 'category' && !holdsCodes) {
    const areMostlyNew = values.length * 2 > rows && (isIdentifier || values.length > fewNumbers);
    return areMostlyNew && !profile.marks.conflict
      ? `holds ${values.length} different texts in ${rows} rows`
      : undefined;
  }
  if ((type !== 'number' && !holdsCodes) || !areWhole) return undefined;
  if (isIdentifier && (numbers.novelty > 0.5 || numbers.counts.size > 100))
    return 'is an identifier';
  if (isFirst && !hasNames && least >= 1000 && greatest >= 1e6 && numbers.novelty > 0.8)
    return 'looks like an identifier';
  // Tables without a name for their first column have pandas's index there, from which rows may
  // have been removed.
  const isIndex =
    (isFirst && name === 'column1' && greatest - least < 2 * rows) || greatest - least + 1 === rows;
  const isCounter =
    isIndex && numberCount === rows && rows >= fewestCounted && numbers.novelty === 1;
  return isCounter && !measure.test(wordsOf(name)) ? countsRows : undefined;
}
