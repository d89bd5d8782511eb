/**
 * Makes every decision about the columns of a table: their types, which one is the target, and
 * which are left out.
 */
import { shellWord } from '@lockstep/shared';
import type { TableChoices } from '../common/data-request.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import { wereCategories } from '../former/tables.ts';
import type { ColumnProfile } from './column-profile.ts';
import { dayPatternOf } from './day-patterns.ts';
import { quoted, type Table } from './table.ts';
import { orderByMark } from './table-dates.ts';
import { type ColumnSchema, fieldNames, findColumns, type TableSchema } from './table-schema.ts';

export interface Evidence {
  readonly table: Table;
  readonly profiles: readonly ColumnProfile[];
  /** The names of the columns in the test split's table, if there is one. */
  readonly testNames?: readonly string[] | undefined;
  /** Those in a contest's example of an answer: `sample_submission.csv`. */
  readonly answerNames?: readonly string[] | undefined;
  /** `--fields`: options may call columns by these new names. */
  readonly renames?: string | undefined;
  /** The former rule of this name. */
  readonly roundsCodes?: boolean;
}

/**
 * The most different numbers of a column that are categories: of a target, or beside words such as
 * `3+`.
 */
const fewNumbers = 20;
/** The most categories of an input. Each is an input of the network. */
const maximumCategories = 1000;

/** The decisions that look at cells. A private run has rules of its own (`private-columns.ts`). */
export interface ColumnRules {
  columnOf(profile: ColumnProfile, index: number, chosen: ChosenType | undefined): ColumnSchema;
  readonly whyUseless: typeof whyUseless;
  /** Whether each row has another value in the column, by which it is known. */
  isKey(profile: ColumnProfile, index: number): boolean;
  /** Whether the numbers of a target are classes. */
  holdsClasses(profile: ColumnProfile, index: number): boolean;
  readonly maximumCategories: typeof categoriesThatFit;
}

const usualRules = (evidence: Evidence, choices: TableChoices): ColumnRules => ({
  columnOf: (profile, _index, chosen) => columnOf(evidence, profile, chosen, choices),
  isKey: (profile, index) => isKey(profile, index === 0 && evidence.table.hasNames),
  whyUseless,
  holdsClasses: areClassNumbers,
  maximumCategories: categoriesThatFit,
});

/**
 * Throws `data-invalid` if an option names no column, or if a target is wanted and the table has
 * none.
 */
export function inferSchema(
  evidence: Evidence,
  choices: TableChoices,
  rules: ColumnRules = usualRules(evidence, choices),
): TableSchema {
  const { table, profiles } = evidence;
  const chosen = chosenTypes(evidence, choices.columns);
  const sheet = table.sheets && { sheet: table.sheets.read };
  const typed = profiles.map((profile, index) => rules.columnOf(profile, index, chosen.get(index)));
  if (choices.hasTarget !== true && choices.isGenerated === true) {
    const why = 'is a key, so synthetic rows are numbered in it';
    const keyed = typed.map((column, index): ColumnSchema =>
      !chosen.has(index) && rules.isKey(profiles[index]!, index)
        ? { name: column.name, type: column.type, role: 'ignored', why, reason: 'key' }
        : column,
    );
    const columns = keyed.some(({ role }) => role === 'input') ? keyed : typed;
    // Dates and categories have spaces in them.
    return { ...sheet, columns, separator: table.separator?.replace(' ', ',') ?? ',' };
  }
  if (choices.hasTarget !== true) return { ...sheet, columns: typed };

  const useful = typed.map((column, index): ColumnSchema => {
    const why =
      column.role === 'ignored' || chosen.has(index)
        ? undefined
        : rules.whyUseless(column, profiles[index]!, index === 0, table.hasNames);
    return why === undefined ? column : { ...column, role: 'ignored', why };
  });
  const lacking = lackingInTest(evidence);
  const { index, ...cause } = findTarget(evidence, useful, lacking, choices.target);
  // What is not known of new rows would give the answer away, and the model could not answer for
  // them.
  const known = useful.map((column, at): ColumnSchema =>
    column.role === 'input' && lacking.has(at) && lacking.has(index) && !chosen.has(at)
      ? { ...column, role: 'ignored', why: 'is not in the test split' }
      : column,
  );
  const hasClasses = !chosen.has(index) && rules.holdsClasses(profiles[index]!, index);
  const columns = known.with(index, {
    ...asTarget(evidence, typed[index]!, profiles[index]!, hasClasses),
    ...cause,
  });
  // With nothing else to learn from, a column that counts is the x of a curve.
  const counter = columns.some(({ role }) => role === 'input')
    ? -1
    : columns.findIndex((column) => column.why === countsRows);
  if (counter >= 0) columns[counter] = typed[counter]!;
  checkInputs(table, columns, index);
  return { ...sheet, columns, maximumCategories: rules.maximumCategories(columns, profiles) };
}

export type ChosenType = 'number' | 'category' | 'date' | 'date-dmy' | 'date-mdy' | 'ignore';

/** Parses `--columns` into types by the index of their column. Names may contain commas. */
function chosenTypes(evidence: Evidence, option = ''): Map<number, ChosenType> {
  const pairs = [
    ...option.matchAll(/(.+?)=(number|category|date|date-dmy|date-mdy|ignore)(?:,|$)/gs),
  ];
  return new Map(
    pairs.map(([, name, type]) => [
      columnCalled(evidence, name!, 'for --columns'),
      type as ChosenType,
    ]),
  );
}

/** Finds a column by its name in the table, as a field, or in `--fields`. */
export function columnCalled(
  { table, profiles, renames = '' }: Evidence,
  name: string,
  purpose: string,
): number {
  const own =
    renames
      .split(',')
      .find((pair) => pair.startsWith(`${name}=`))
      ?.slice(name.length + 1) ?? name;
  const index = [
    table.names.indexOf(own),
    fieldNames(profiles).indexOf(own),
    ...findColumns([own], table.names),
  ].find((each) => each >= 0);
  return (
    index ??
    refuseData(
      `${table.path} has no column ${quoted(name)} ${purpose}. Its columns are ${shortList(table.names)}.`,
    )
  );
}

function columnOf(
  { table, roundsCodes = false }: Evidence,
  profile: ColumnProfile,
  chosen: ChosenType | undefined,
  choices: TableChoices,
): ColumnSchema {
  const { name, marks, unit, dateCounts, hasDateOrder, numberCount, otherCount, firstOther } =
    profile;
  const type =
    chosen === undefined || chosen === 'ignore'
      ? typeOf(profile, choices, roundsCodes)
      : (chosen.split('-')[0] as ColumnSchema['type']);
  if (type === 'text') return { name, type, role: 'ignored', why: whyUnreadable(table, profile) };
  if (chosen === 'ignore')
    return { name, type, role: 'ignored', why: 'is left out by --columns', reason: 'option' };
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
  const dayPattern = choices.isGenerated ? dayPatternOf(profile.firstCells, order) : undefined;
  return {
    ...column,
    ...(hasDateOrder && { dateOrder: order }),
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
  roundsCodes: boolean,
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
    return !roundsCodes && areCodes(profile, isGenerated) ? 'category' : 'number';
  }
  if (!hasTarget && wereCategories(profile)) return 'category';
  if (areDates) return 'date';
  if (numbers.counts.size <= fewNumbers) return hasFewWords ? 'category' : 'text';
  // Among many numbers, a word such as 'unknown' or '<5' stands for one that is missing.
  if (otherCount * 10 <= numberCount || (words.counts.size <= 3 && profile.unit === undefined))
    return 'number';
  return hasFewWords && !numbers.isFull ? 'category' : 'text';
}

function whyUnreadable(table: Table, { marks, words, firstOther }: ColumnProfile): string {
  if (marks.conflict !== undefined) return `has ${marks.conflict}`;
  return firstOther === undefined
    ? 'is empty'
    : `holds ${textsOf(words)}, such as ${quoted(firstOther.cell)} in ${table.placeOf(firstOther.line)}`;
}

const textsOf = ({ isFull, counts }: ColumnProfile['words']): string =>
  `${isFull ? `more than ${counts.size - 1}` : counts.size} different texts`;

/**
 * The words of a name, in lower case and with spaces between them: `PassengerId` is 'passenger id'.
 */
export const wordsOf = (name: string): string =>
  name
    .replaceAll(/([a-z])([A-Z])/g, '$1 $2')
    .toLowerCase()
    .replaceAll(/[^a-z\d#]+/g, ' ')
    .trim();

/**
 * Matches the words of names for identifiers, and for the index that pandas and R save with a
 * table.
 */
const identifier =
  /^(id|uuid|guid)\b(?! of)|\b(id|uuid|guid)$|^(index|idx|key|row|no|nr|#|unnamed \d+|index level \d+)$|^(row|serial|sl|sr|s|case|record|sample|order|invoice|ticket|employee|customer|account|patient|sample code) ?(no|nr|num|number|id)$|^userid$/;
export const isIdentifierName = (name: string): boolean => identifier.test(wordsOf(name));
/** Matches the words of names for columns that count something else than rows. */
const measure = /\b(year|month|week|day|hour|minute|second|time|age|x|t)s?\b/;
const countsRows = 'counts the rows';
/** The fewest rows in which a column that counts is no coincidence. */
const fewestCounted = 10;

/** `isFirst`: whether it is the first of named columns, where pandas leaves its index unnamed. */
function isKey({ name, rows, numbers, words, areWhole }: ColumnProfile, isFirst: boolean): boolean {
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
function whyUseless(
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

/** Names of targets, the surest first. */
const usualTargets = [
  /^(target|labels?)$/i,
  /^(survived|churn|attrition|satisfaction)$/i,
  /^(class|y|price|outcome|diagnosis)$/i,
  /^(species|(sale|selling)_?price|median_house_value)$/i,
];

/**
 * The indexes of the columns that the test split lacks. None if it lacks most: then its columns
 * merely have other names.
 */
function lackingInTest({ table: { names, hasNames }, testNames }: Evidence): Set<number> {
  const lacking =
    testNames && hasNames
      ? findColumns(names, testNames).flatMap((found, index) => (found < 0 ? [index] : []))
      : [];
  return new Set(2 * lacking.length > names.length ? [] : lacking);
}

function findTarget(
  evidence: Evidence,
  columns: readonly ColumnSchema[],
  lacking: ReadonlySet<number>,
  wanted: string | undefined,
): { index: number; why: string; reason?: 'last' } {
  const { table, answerNames = [], renames = '' } = evidence;
  if (wanted !== undefined)
    return { index: columnCalled(evidence, wanted, 'to predict'), why: 'was chosen' };
  const readable = columns.flatMap(({ role, type }, index) =>
    role === 'input' && type !== 'date' ? [index] : [],
  );
  const unknown = readable.filter((index) => lacking.has(index));
  if (unknown.length === 1)
    return { index: unknown[0]!, why: 'is the one that the test split lacks' };
  const asked = findColumns(answerNames, table.names).find((index) => unknown.includes(index));
  if (asked !== undefined) return { index: asked, why: 'the sample submission asks for' };
  const possible = unknown.length > 0 ? unknown : readable;

  const newNames = renames.split(',').map((pair) => pair.split('='));
  const fields = fieldNames(columns);
  const nameOf = (index: number): string =>
    newNames.find(([, old]) => old === columns[index]!.name || old === fields[index])?.[0] ??
    fields[index]!;
  // Beside X, a column Y that is not the last is a coordinate.
  const isCoordinate = (index: number): boolean =>
    /^y$/i.test(fields[index]!) &&
    index !== possible.at(-1) &&
    fields.some((name) => /^x$/i.test(name));
  for (const pattern of usualTargets) {
    const index = possible.findLast((each) => pattern.test(nameOf(each)) && !isCoordinate(each));
    if (index !== undefined) return { index, why: 'has the usual name of one' };
  }
  const label = possible.find((index) => table.labels?.includes(columns[index]!.name));
  if (label !== undefined) return { index: label, why: 'is a label by the metadata of its file' };
  const index =
    possible.at(-1) ??
    refuseData(
      `${table.path} has no column of numbers or classes to predict: ${leftOut(columns)}.`,
    );
  if (unknown.length > 0) return { index, why: 'comes last of those that the test split lacks' };
  return {
    index,
    why: index === columns.length - 1 ? 'is the last' : 'is the last with numbers or classes',
    reason: 'last',
  };
}

/** `hasClasses`: whether numbers in the column are classes. */
function asTarget(
  { table }: Evidence,
  column: ColumnSchema,
  profile: ColumnProfile,
  hasClasses: boolean,
): ColumnSchema {
  const {
    name,
    type,
    role,
    why = `holds dates (${quoted((profile.firstOther ?? profile.firstNumber)?.cell ?? '')})`,
  } = column;
  const { numbers, words, numberCount, otherCount, unit } = profile;
  const refuse = (problem: string): never =>
    refuseData(
      `${table.path}: the column ${quoted(name)} cannot be predicted: it ${problem}. Choose another with --target COLUMN.`,
    );
  if (role === 'ignored' || type === 'date') refuse(why);
  if (
    Math.max(numbers.counts.size, profile.codes.counts.size) +
      (otherCount > 0 || unit !== undefined || numberCount === 0 ? words.counts.size : 0) <
    2
  )
    refuse('is the same in every row');
  return type === 'number' && hasClasses
    ? { ...column, role: 'target', type: 'category', isNumeric: true }
    : { ...column, role: 'target' };
}

export const mostClassesOf = (name: string): number =>
  /^(labels?|class|category)$/i.test(name) ? maximumCategories : fewNumbers;

function areClassNumbers({ name, numbers, numberCount, areWhole, unit }: ColumnProfile): boolean {
  const count = numbers.counts.size;
  return (
    areWhole &&
    unit === undefined &&
    (count === 2 || (count <= mostClassesOf(name) && count * 3 <= numberCount))
  );
}

/** The most classes of a first column that looks like the target: letters have 26. */
const fewClasses = 30;

/**
 * The first input, if the target is merely the last column, and the first looks more like one, as
 * in many of UCI's tables: it is the only column of words, or the only one of classes, or has two
 * classes in a table of words.
 */
export function rivalOfTarget(
  { columns }: TableSchema,
  profiles: readonly ColumnProfile[],
): ColumnSchema | undefined {
  const read = columns.flatMap((column, index) =>
    column.role === 'ignored' ? [] : [{ ...column, profile: profiles[index]! }],
  );
  const [first, ...others] = read;
  if (others.length < 3 || others.at(-1)!.reason !== 'last' || /^(sex|gender)$/i.test(first!.name))
    return undefined;
  const hasWords = ({ type, profile }: (typeof read)[number]): boolean =>
    type === 'category' && profile.otherCount > 0;
  const hasClasses = (column: (typeof read)[number]): boolean =>
    hasWords(column) || (column.type !== 'date' && areClassNumbers(column.profile));
  const classCount = first!.profile.words.counts.size;
  const standsOut = hasWords(first!)
    ? (classCount <= fewClasses && !others.some(hasWords)) ||
      (classCount === 2 && others.every(hasWords))
    : hasClasses(first!) && !others.some(hasClasses);
  return standsOut ? first : undefined;
}

const leftOut = (columns: readonly ColumnSchema[]): string =>
  shortList(
    columns
      .filter(({ role }) => role === 'ignored')
      .map(({ name, why }) => `${quoted(name)} ${why}`),
  ) || 'it has no other';

function checkInputs({ path }: Table, columns: readonly ColumnSchema[], target: number): void {
  if (columns.some(({ role }) => role === 'input')) return;
  const readable = columns.find(({ role, type }) => role === 'ignored' && type !== 'text');
  const advice = readable
    ? `Add one, or give --columns ${shellWord(`${readable.name}=${readable.type}`)}`
    : 'Add one, or say with --recipe what to learn';
  refuseData(
    `${path} has no column from which ${quoted(columns[target]!.name)} could be predicted: ${leftOut(columns)}. ${advice}.`,
  );
}

/**
 * The most characters of all columns and their categories together, which travel to the workers in
 * one message.
 */
const maximumCharacters = 40_000;

/**
 * The highest limit on the categories of each input with which their names fit into that message,
 * whichever of them are kept.
 */
function categoriesThatFit(
  columns: readonly ColumnSchema[],
  profiles: readonly ColumnProfile[],
): number {
  const lengths = columns.map(({ type, role }, index) => {
    const { words, numbers } = profiles[index]!;
    const names =
      type === 'category' && role !== 'ignored'
        ? [...words.counts.keys(), ...numbers.counts.keys()]
        : [];
    return names
      .map((name) => JSON.stringify(String(name).slice(0, 256)).length + 1)
      .toSorted((left, right) => right - left);
  });
  const charactersWith = (limit: number): number =>
    columns.reduce((sum, { role, name }, index) => {
      const kept = role === 'target' ? lengths[index]! : lengths[index]!.slice(0, limit);
      return role === 'ignored'
        ? sum
        : kept.reduce((total, length) => total + length, sum + name.length + 100);
    }, 0);
  let limit = maximumCategories;
  while (limit > 10 && charactersWith(limit) > maximumCharacters) limit = Math.floor(limit / 2);
  return limit;
}
