/**
 * Decides how the columns of a private run are read. Each cell votes for a type by what it holds
 * itself, and the coordinator drops a column whose vote is so close that one row could have decided
 * it. All else follows from names and options, and never from cells.
 */
import { shellWord } from '@lockstep/shared';
import type { TableChoices } from '../common/data-request.ts';
import { refuseData } from '../common/refuse-data.ts';
import { blocksOf, quoted, type Table } from '../rows/table.ts';
import { dateOf, orderByMark } from '../rows/table-dates.ts';
import {
  type DecimalMark,
  markIn,
  missingNumber,
  normalized,
  numberByOwnMark,
  splitUnit,
} from '../rows/table-numbers.ts';
import type { ColumnSchema } from '../specs/table-schema.ts';
import type { ColumnProfile } from './column-profile.ts';
import { ignoredByOption, isIdentifierName } from './infer-column-types.ts';
import { type ChosenType, wordsOf } from './infer-evidence.ts';
import type { ColumnRules } from './infer-schema.ts';
import { mostClassesOf } from './infer-target.ts';

/**
 * The type of a cell. `serial` is a date as Excel counts days; a number with a unit is `number kg`.
 */
type Vote = 'category' | 'date' | 'serial' | 'number' | `number ${string}`;

interface Ballot {
  readonly votes: Map<Vote, number>;
  /** How often each whole number occurs, for a column that may be a target. */
  readonly wholeNumbers: Map<number, number>;
  /**
   * The number of cells such as 1.234, whose mark may stand before decimals or between thousands.
   */
  ambiguous: number;
}

export interface PrivateRules extends ColumnRules {
  /**
   * By how many cells each column's vote was won. Undefined for a column that had none. Complete
   * once the schema is inferred.
   */
  readonly margins: readonly (number | undefined)[];
}

/**
 * The share of a column's cells that must contradict the assumed decimal mark or order of dates for
 * the table to be refused.
 */
export const contradictingShare = 0.1;
/** The share of a target's rows that its commonest whole numbers must fill to be classes. */
const classShare = 0.99;

export async function privateRulesFor(
  table: Table,
  { decimal }: TableChoices,
): Promise<PrivateRules> {
  const { separator, names } = table;
  const mark: DecimalMark =
    separator !== undefined && (decimal === undefined ? separator === ';' : decimal === 'comma')
      ? ','
      : '.';
  const ballots = await ballotsOf(table, mark);
  const margins = names.map((): number | undefined => undefined);
  return {
    margins,
    columnOf(profile, index, chosen) {
      const { winner, margin } = count(ballots[index]!.votes, chosen);
      const { type, ...details } = typeOf(winner, chosen);
      if (chosen === 'ignore') return { name: profile.name, type, ...ignoredByOption };
      const column: ColumnSchema = {
        name: profile.name,
        type,
        role: 'input',
        ...(mark === ',' && { decimal: ',' }),
        ...details,
      };

      margins[index] = margin;
      checkAssumptions(table, column, profile, ballots[index]!);
      return column;
    },
    whyUseless: ({ name }, _profile, isFirst, hasNames) =>
      isIdentifierName(name) || (isFirst && hasNames && name === 'column1')
        ? 'is an identifier'
        : undefined,
    // By its name alone, a column such as `shop_id` could be a category.
    isKey: ({ name }, index) =>
      /^(id|uuid|guid|index)$/i.test(name) || (index === 0 && table.hasNames && name === 'column1'),
    holdsClasses: ({ name }, index) => holdsClasses(name, ballots[index]!),
    // Which categories are the commonest is for the statistics with noise to say.
    maximumCategories: () => 2 ** 31 - 1,
  };
}

function holdsClasses(name: string, { votes, wholeNumbers }: Ballot): boolean {
  const commonest = [...wholeNumbers.values()]
    .toSorted((left, right) => right - left)
    .slice(0, mostClassesOf(name));
  return (
    commonest.reduce((sum, each) => sum + each, 0) >= classShare * (votes.get('number') ?? Infinity)
  );
}

async function ballotsOf(table: Table, mark: DecimalMark): Promise<Ballot[]> {
  const ballots = table.names.map((): Ballot => ({
    votes: new Map(),
    wholeNumbers: new Map(),
    ambiguous: 0,
  }));
  const mayHoldDates = table.names.map((name) => /\bdat(e|um)\b/.test(wordsOf(name)));
  const add = <Key>(counts: Map<Key, number>, key: Key): void =>
    void counts.set(key, (counts.get(key) ?? 0) + 1);
  const vote = (cell: string, index: number): void => {
    const ballot = ballots[index]!;
    const text = normalized(cell);
    if (missingNumber.test(text)) return;
    const number = numberByOwnMark(text, mark);
    add(
      ballot.votes,
      number === undefined
        ? voteOfWord(text, mark)
        : mayHoldDates[index]
          ? voteOfDay(number)
          : 'number',
    );
    if (Number.isInteger(number)) add(ballot.wholeNumbers, number!);
    if (/[.,]\d{3}/.test(text) && markIn(splitUnit(text)?.number ?? text) === 'both')
      ballot.ambiguous += 1;
  };
  for await (const block of blocksOf(table))
    for (const index of ballots.keys()) for (const cell of block.cellsOf(index)) vote(cell, index);
  return ballots;
}

function voteOfWord(text: string, mark: DecimalMark): Vote {
  if (!/\d/.test(text)) return 'category';
  if ((dateOf(text, 'dmy') ?? dateOf(text, 'mdy')) !== undefined) return 'date';
  const { number = '', unit } = splitUnit(text) ?? {};
  return numberByOwnMark(number, mark) === undefined ? 'category' : `number ${unit}`;
}

const voteOfDay = (number: number): Vote =>
  number >= 1900_01_01 && number <= 2099_12_31
    ? 'date'
    : number >= 20_000 && number <= 60_000
      ? 'serial'
      : 'number';

/**
 * The winner of a vote and its lead, which one row changes by at most 1. With a type from
 * `--columns`, only the unit of numbers is open, and whether dates are counted as Excel does: their
 * usual form wins unless another has more cells than all others together.
 */
function count(
  votes: ReadonlyMap<Vote, number>,
  chosen: ChosenType | undefined,
): { readonly winner: Vote; readonly margin?: number } {
  if (chosen === 'category') return { winner: chosen };
  const fallback =
    chosen === undefined || chosen === 'ignore'
      ? 'category'
      : chosen === 'number'
        ? 'number'
        : 'date';
  const isOpen = (vote: Vote): boolean =>
    fallback === 'category' ||
    (fallback === 'number' ? vote.startsWith('number ') : vote === 'serial');
  const tally = new Map<Vote, number>([[fallback, 0]]);
  for (const [vote, cells] of votes) {
    const own = fallback === 'date' && vote === 'number' ? 'serial' : vote;
    const counted = isOpen(own) ? own : fallback;
    tally.set(counted, (tally.get(counted) ?? 0) + cells);
  }
  const [first, second] = [...tally].toSorted((left, right) => right[1] - left[1]);
  return { winner: first![0], margin: first![1] - (second?.[1] ?? 0) };
}

function typeOf(vote: Vote, chosen: ChosenType | undefined): Omit<ColumnSchema, 'name' | 'role'> {
  if (vote === 'category') return { type: 'category' };
  if (vote === 'serial') return { type: 'date', isSerial: true };
  if (vote === 'date')
    return {
      type: 'date',
      ...(chosen?.startsWith('date-')
        ? { dateOrder: chosen === 'date-dmy' ? 'dmy' : 'mdy' }
        : { isOrderByMark: true }),
      // The cells may not tell whether they have points, so the option holds for all.
      ...(chosen === 'date-mdy' && { isMonthFirstWithPoints: true }),
    };
  return {
    type: 'number',
    hasBothMarks: true,
    ...(vote !== 'number' && { unit: vote.slice('number '.length) }),
  };
}

/**
 * Refuses a column of which many cells would be misread, and names the option that says what the
 * cells may not.
 */
function checkAssumptions(
  { path }: Table,
  column: ColumnSchema,
  profile: ColumnProfile,
  { ambiguous }: Ballot,
): void {
  const { name, type, decimal = '.', isOrderByMark } = column;
  const { marks, rows, dateCounts, firstOther, otherCount } = profile;
  const refuse = (what: string, option: string): never =>
    refuseData(
      `${path}: the column ${quoted(name)} seems to have ${what}, which a private run (--epsilon) may not infer from the data. Give ${option}.`,
    );
  if (type === 'number' && marks.decimal !== decimal && ambiguous > contradictingShare * rows)
    refuse(
      `a decimal ${marks.decimal === ',' ? 'comma' : 'point'}`,
      `--decimal ${marks.decimal === ',' ? 'comma' : 'point'}`,
    );
  const [assumed, other] =
    orderByMark(firstOther?.cell ?? '') === 'dmy'
      ? (['dmy', 'mdy'] as const)
      : (['mdy', 'dmy'] as const);
  if (isOrderByMark && dateCounts[other] - dateCounts[assumed] > contradictingShare * otherCount)
    refuse(
      `the ${other === 'dmy' ? 'day' : 'month'} first`,
      `--columns ${shellWord(`${name}=date-${other}`)}`,
    );
}
