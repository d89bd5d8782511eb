/**
 * Counts what the cells of a column hold, in bounded memory. `infer-schema.ts` decides from it how
 * the column is read.
 */
import { blocksOf, type Example, type Table } from '../rows/table.ts';
import { type DateEvidence, dateOf, type DateOrder, noteDate } from '../rows/table-dates.ts';
import {
  type DecimalMark,
  markIn,
  missingNumber,
  missingWord,
  normalized,
  numberOf,
  shortNumberOf,
  splitUnit,
} from '../rows/table-numbers.ts';

/** The most different words of a column of classes. With more, it holds names or texts. */
const maximumClasses = 10_000;
/** The most different numbers that are told apart. */
const maximumNumbers = 1000;
const mostFirstCells = 100;
/**
 * The most different numbers of a column that are categories: of a target, or beside words such as
 * `3+`.
 */
export const fewNumbers = 20;

export interface Marks {
  readonly decimal: DecimalMark;
  /**
   * Whether 1.234 with a unit can be read: other numbers, or commas between the columns, tell what
   * its mark means.
   */
  readonly isCertain: boolean;
  /** Why the column's numbers cannot be read, if it has both marks. */
  readonly conflict?: string;
}

/** Counts different values, up to one more than `limit`, which shows that there are too many. */
class Tally<Value> {
  readonly counts = new Map<Value, number>();
  /** The number of values that `counts` has seen. */
  #counted = 0;
  readonly #limit: number;

  constructor(limit: number) {
    this.#limit = limit;
  }

  add(value: Value): void {
    if (this.isFull) return;
    this.counts.set(value, (this.counts.get(value) ?? 0) + 1);
    this.#counted += 1;
  }

  get isFull(): boolean {
    return this.counts.size > this.#limit;
  }

  /** The share of the counted values that were new: 1 if none was repeated. */
  get novelty(): number {
    return this.counts.size / this.#counted;
  }
}

/** What a first look at all cells of a column has shown. */
interface Hindsight {
  readonly unit?: string | undefined;
  /** Whether numbers in parentheses are negative. Otherwise they are words. */
  readonly readsLosses?: boolean;
}

export class ColumnProfile {
  readonly name: string;
  readonly marks: Marks;
  rows = 0;
  characters = 0;
  /** The number of cells with a number, with or without `unit`. */
  numberCount = 0;
  /** The number of cells with something else than a number or a sign for a missing one. */
  otherCount = 0;
  /** The number of cells with a date, for each order of day and month. */
  readonly dateCounts: Record<DateOrder, number> = { dmy: 0, mdy: 0 };
  /** The number of dates that differ by the order of day and month. */
  orderedCount = 0;
  readonly dateEvidence: DateEvidence = { only: { dmy: 0, mdy: 0 } };
  readonly numbers = new Tally<number>(maximumNumbers);
  /** All cells that are not empty and no plain numbers: also NA, and numbers with units. */
  readonly words = new Tally<string>(maximumClasses);
  /** The unit of the first number that has one. Numbers with other units count as words. */
  unit: string | undefined;
  hasPlainNumbers = false;
  areWhole = true;
  least = Infinity;
  greatest = -Infinity;
  firstOther: Example | undefined;
  firstNumber: Example | undefined;
  /** The first cells that are not missing. */
  readonly firstCells: string[] = [];
  /** The cells of digits that a float32 may not keep: with a leading zero, or with many. */
  readonly codes = new Tally<string>(maximumNumbers);
  /** The lengths of the shortest and the longest cell with a number. */
  shortest = Infinity;
  longest = 0;
  /** The sum of all numbers, and how many of them are not 0. */
  sum = 0;
  nonzeroCount = 0;
  /** The cell of the last row, and its number if it has one. */
  lastCell = '';
  lastNumber: number | undefined;
  lastLine = 0;

  /** The number of cells such as (159). */
  lossCount = 0;
  readonly #readsLosses: boolean;
  /** Words that were found to be nothing else. */
  readonly #plainWords = new Set<string>();

  constructor(name: string, marks: Marks, { unit, readsLosses = true }: Hindsight = {}) {
    this.name = name;
    this.marks = marks;
    this.unit = unit;
    this.#readsLosses = readsLosses;
  }

  /** Whether the column's words are few enough to be categories. */
  get hasFewWords(): boolean {
    const { isFull, counts } = this.words;
    return !isFull && (counts.size <= 100 || counts.size * 2 <= this.rows);
  }

  add(cell: string, line: number): void {
    this.rows += 1;
    this.characters += cell.length;
    this.lastCell = cell;
    this.lastNumber = undefined;
    this.lastLine = line;
    if (this.firstCells.length < mostFirstCells && !missingNumber.test(cell))
      this.firstCells.push(cell.slice(0, longestWord));
    const short = shortNumberOf(cell, this.marks.decimal);
    if (short !== undefined) {
      this.hasPlainNumbers = true;
      return this.#addNumber(short, cell, line);
    }
    if (!this.#plainWords.has(cell) || this.#mayHoldDates) return this.#addText(cell, line);
    this.words.add(cell);
    this.otherCount += 1;
  }

  /** Parsing dates takes time, and most columns of words show at once that they hold none. */
  get #mayHoldDates(): boolean {
    return this.otherCount <= 100 + 2 * Math.max(this.dateCounts.dmy, this.dateCounts.mdy);
  }

  #addText(cell: string, line: number): void {
    const text = normalized(cell);
    const isLoss = /^\D{0,9}\(/.test(text);
    const mayBeNumber = this.#readsLosses || !isLoss;
    const plain = mayBeNumber ? numberOf(text, this.marks.decimal) : undefined;
    if (plain !== undefined) this.hasPlainNumbers = true;
    else {
      if (!missingWord.test(text)) this.words.add(text.slice(0, longestWord));
      if (missingNumber.test(text)) return;
    }
    const number = plain ?? (mayBeNumber ? this.#withUnit(text) : undefined);
    if (number !== undefined) {
      if (isLoss) this.lossCount += 1;
      return this.#addNumber(number, cell, line);
    }
    this.otherCount += 1;
    this.firstOther ??= { line, cell };
    if (!this.#mayHoldDates) {
      const isKept = text === cell && cell.length <= longestWord && !this.words.isFull;
      if (isKept) this.#plainWords.add(cell);
      return;
    }
    const dayFirst = dateOf(text, 'dmy');
    const monthFirst = dateOf(text, 'mdy');
    if (dayFirst !== undefined) this.dateCounts.dmy += 1;
    if (monthFirst !== undefined) this.dateCounts.mdy += 1;
    if (dayFirst !== monthFirst) this.orderedCount += 1;
    noteDate(this.dateEvidence, text, dayFirst, monthFirst);
  }

  #addNumber(number: number, cell: string, line: number): void {
    this.numberCount += 1;
    this.firstNumber ??= { line, cell };
    this.numbers.add(number);
    this.areWhole &&= Number.isInteger(number);
    if (number < this.least) this.least = number;
    if (number > this.greatest) this.greatest = number;
    if (cell.length < this.shortest) this.shortest = cell.length;
    if (cell.length > this.longest) this.longest = cell.length;
    if (this.areWhole && (cell.length > 7 || (cell.length > 1 && cell[0] === '0')))
      if (!this.codes.isFull && /^\d+$/.test(cell)) this.codes.add(cell);
    this.sum += number;
    if (number !== 0) this.nonzeroCount += 1;
    this.lastNumber = number;
  }

  #withUnit(text: string): number | undefined {
    const { number = '', unit } = splitUnit(text, this.unit) ?? {};
    if (
      unit === undefined ||
      unit !== (this.unit ?? unit) ||
      (!this.marks.isCertain && markIn(number) === 'both')
    )
      return undefined;
    const value = numberOf(number, this.marks.decimal);
    if (value !== undefined) this.unit = unit;
    return value;
  }
}

/** The characters by which words are told apart here: long texts would fill the memory. */
const longestWord = 1024;

/** Counts the cells of every column. `marks`: how each writes its numbers. */
export async function profileColumns(
  table: Table,
  marks: readonly Marks[],
): Promise<ColumnProfile[]> {
  const count = async (profiles: ReadonlyMap<number, ColumnProfile>): Promise<void> => {
    for await (const block of blocksOf(table))
      for (const [index, profile] of profiles) {
        const cells = block.cellsOf(index);
        for (let row = 0; row < cells.length; row += 1) profile.add(cells[row]!, block.lines[row]!);
      }
  };
  const first = table.names.map((name, index) => new ColumnProfile(name, marks[index]!));
  await count(new Map(first.entries()));
  const second = new Map(
    first.flatMap((profile, index) => {
      const hindsight = hindsightOf(profile);
      return hindsight ? [[index, new ColumnProfile(profile.name, profile.marks, hindsight)]] : [];
    }),
  );
  if (second.size > 0) await count(second);
  return first.map((profile, index) => second.get(index) ?? profile);
}

/** Undefined unless the column has to be counted again. */
function hindsightOf(profile: ColumnProfile): Hindsight | undefined {
  const { unit, lossCount, numberCount, numbers, firstOther } = profile;
  // A few numbers that all stand in parentheses are labels: (1), (2), (3).
  if (lossCount > 0 && lossCount === numberCount && numbers.counts.size <= fewNumbers)
    return { readsLosses: false };
  // Cells such as 70kg may have come before the first that told the unit.
  return unit !== undefined && firstOther !== undefined ? { unit } : undefined;
}
