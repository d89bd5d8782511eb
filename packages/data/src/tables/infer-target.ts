/** Guesses which column of a table is predicted from the others, and whether it holds classes. */
import { shellWord } from '@lockstep/shared';
import { refuseData, shortList } from '../common/refuse-data.ts';
import { quoted, type Table } from '../rows/table.ts';
import type { ColumnSchema, TableSchema } from '../specs/table-schema.ts';
import { type ColumnProfile, fewNumbers } from './column-profile.ts';
import { maximumCategories } from './infer-column-types.ts';
import { columnCalled, type Evidence } from './infer-evidence.ts';
import { fieldNames, findColumns } from './table-schema.ts';

/** Names of targets, the surest first. */
const targetNames = [
  /^(target|labels?)$/i,
  /^(survived|churn|attrition|satisfaction)$/i,
  /^(class|y|price|outcome|diagnosis)$/i,
  /^(species|(sale|selling)_?price|median_house_value)$/i,
];

/**
 * The indexes of the columns that the test split lacks. None if it lacks most: then its columns
 * merely have other names.
 */
export function lackingInTest({ table: { names, hasNames }, testNames }: Evidence): Set<number> {
  const lacking =
    testNames && hasNames
      ? findColumns(names, testNames).flatMap((found, index) => (found < 0 ? [index] : []))
      : [];
  return new Set(2 * lacking.length > names.length ? [] : lacking);
}

export function findTarget(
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
  for (const pattern of targetNames) {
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
export function asTarget(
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

export function areClassNumbers({
  name,
  numbers,
  numberCount,
  areWhole,
  unit,
}: ColumnProfile): boolean {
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

export function checkInputs(
  { path }: Table,
  columns: readonly ColumnSchema[],
  target: number,
): void {
  if (columns.some(({ role }) => role === 'input')) return;
  const readable = columns.find(({ role, type }) => role === 'ignored' && type !== 'text');
  const advice = readable
    ? `Add one, or give --columns ${shellWord(`${readable.name}=${readable.type}`)}`
    : 'Add one, or say with --recipe what to learn';
  refuseData(
    `${path} has no column from which ${quoted(columns[target]!.name)} could be predicted: ${leftOut(columns)}. ${advice}.`,
  );
}
