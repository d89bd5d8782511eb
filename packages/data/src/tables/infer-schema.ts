/**
 * Makes every decision about the columns of a table: their types, which one is the target, and
 * which are left out.
 */
import type { TableChoices } from '../common/data-request.ts';
import type { ColumnSchema, TableSchema } from '../specs/table-schema.ts';
import type { ColumnProfile } from './column-profile.ts';
import {
  columnOf,
  countsRows,
  isKey,
  maximumCategories,
  whyUseless,
} from './infer-column-types.ts';
import { type ChosenType, columnCalled, type Evidence } from './infer-evidence.ts';
import {
  areClassNumbers,
  asTarget,
  checkInputs,
  findTarget,
  lackingInTest,
} from './infer-target.ts';

/** The decisions that look at cells. A private run has rules of its own (`infer-private-columns.ts`). */
export interface ColumnRules {
  columnOf(profile: ColumnProfile, index: number, chosen: ChosenType | undefined): ColumnSchema;
  readonly whyUseless: typeof whyUseless;
  /** Whether each row has another value in the column, by which it is known. */
  isKey(profile: ColumnProfile, index: number): boolean;
  /** Whether the numbers of a target are classes. */
  holdsClasses(profile: ColumnProfile, index: number): boolean;
  readonly maximumCategories: typeof categoriesThatFit;
}

const defaultRules = (evidence: Evidence, choices: TableChoices): ColumnRules => ({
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
  rules: ColumnRules = defaultRules(evidence, choices),
): TableSchema {
  const { table, profiles } = evidence;
  const chosen = chosenTypes(evidence, choices.columns);
  const sheet = table.format.sheet !== undefined && { sheet: table.format.sheet };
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

/** Parses `--columns` into types by the index of their column. Names may contain commas. */
export function chosenTypes(evidence: Evidence, option = ''): Map<number, ChosenType> {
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
