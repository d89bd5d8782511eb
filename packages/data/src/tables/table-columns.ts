/** Reads the columns of a table: as numbers, or as classes if they hold words. A column that could be read in two ways is refused. */
import type { Field, UnusableField } from '../common/dataset.ts';
import { refuseData } from '../common/refuse-data.ts';
import { type DecimalMark, markIn, missingNumber, numberOf, splitUnit } from './table-numbers.ts';
import type { Row, Table, TableLayout } from './table-rows.ts';

export interface TableColumn {
  readonly field: Field;
  /** The column's value in each row: a number, and NaN if it is missing; or the number of a class, and -1. */
  readonly values: Float32Array | Int32Array;
  /** The unit behind or before each number, which is left out: `kg`, `$`. */
  readonly unit?: string;
  /** Whether Lockstep 0.6.1 read the cells as classes. */
  readonly wereClasses?: boolean;
  /** The first whole number that float32 cannot hold. */
  readonly rounded?: { readonly line: number; readonly number: number };
}

/** Matches the cells that stand for a missing word. NA may be one. */
const missingWord = /^(\?|#N\/A)?$/;

const notAscii = /[^ -~]/;
/** The most different words of a column of classes. With more, it holds names or texts. */
const maximumClasses = 10_000;

const date = /^\d{1,4}([-/.])\d{1,2}\1\d{1,4}([ T].*)?$/;
/** Matches the numbers with units that Lockstep 0.6.1 refused. It read others as words. */
const refusedBefore = /^[$€£¥₹]\s?[\d.,]+$|^[\d.,]+\s?[$€£¥₹%]$/;

/** Returns the classes that a column has in the training split, by the column's name. */
export type ClassesOf = (name: string) => readonly string[] | undefined;

export function readColumns(
  path: string,
  { layout, rows }: Table,
  classesOf: ClassesOf = () => undefined,
): (TableColumn | UnusableField)[] {
  const marks = decimalMark(path, layout, rows());
  const columns = layout.names.map((name) => new Column(name, marks));
  const lines: number[] = [];
  for (const { line, cells } of rows()) {
    lines.push(line);
    columns.forEach((column, index) => column.add(cells[index] ?? ''));
  }
  return columns.map((column) => column.end(path, lines, classesOf));
}

interface Marks {
  readonly decimal: DecimalMark;
  /** Whether 1.234 with a unit can be read: other numbers, or commas between the columns, tell what its mark means. */
  readonly isCertain: boolean;
}

function decimalMark(path: string, { separator }: TableLayout, rows: Iterable<Row>): Marks {
  const first = new Map<DecimalMark | 'both', { readonly text: string; readonly line: number }>();
  /** Marks in numbers with units. They decide only where there are no others. */
  const withUnits = new Set<DecimalMark | 'both' | undefined>();
  for (const { line, cells } of rows)
    for (const text of cells) {
      // Most numbers tell nothing new.
      if (!/[.,]/.test(text) || (first.has('.') && /^-?\d+\.\d+$/.test(text))) continue;
      const mark = markIn(text);
      if (mark === undefined) withUnits.add(markIn(splitUnit(text)?.number ?? ''));
      else if (!first.has(mark)) first.set(mark, { line, text });
    }
  const [point, comma, both] = (['.', ',', 'both'] as const).map((mark) => first.get(mark));
  const fail = (problem: string): never => refuseData(`${path}: ${problem}.`);
  if (point !== undefined && comma !== undefined)
    fail(
      `numbers have a decimal point in line ${point.line} ('${point.text}') and a decimal comma in line ${comma.line} ('${comma.text}'). Write all of them in one way`,
    );
  if (point !== undefined || comma !== undefined) return { decimal: comma === undefined ? '.' : ',', isCertain: true };
  // If commas separate columns, numbers have decimal points.
  if (both !== undefined && separator !== ',')
    fail(
      `line ${both.line} holds '${both.text}', which is a thousand and more in one country, and a small number in another. Save the table without marks between thousands, or with another number of decimals`,
    );
  const isCertain = withUnits.has('.') !== withUnits.has(',');
  return { decimal: isCertain && withUnits.has(',') ? ',' : '.', isCertain: isCertain || separator === ',' };
}

/** Collects the cells of a table's column both as numbers and as words, until all of its cells are known. */
class Column {
  readonly #name: string;
  readonly #marks: Marks;
  /** The number in each row; NaN if it has none. */
  readonly #numbers: number[] = [];
  /** The word in each row, as its index in `#indexes`. Rows without a word have none. */
  readonly #words: number[] = [];
  readonly #indexes = new Map<string, number>();
  /** The first number without a unit, as it is written in the table: `1.234,5`. */
  #firstNumber: { readonly row: number; readonly cell: string } | undefined;
  /** The unit of all numbers; '' before the first, and undefined if there are words, or numbers with another unit. */
  #unit: string | undefined = '';

  constructor(name: string, marks: Marks) {
    this.#name = name;
    this.#marks = marks;
  }

  add(cell: string): void {
    // The same letter can be stored in several ways, and digits can have the width of Chinese characters.
    const text = notAscii.test(cell) ? cell.normalize('NFKC') : cell;
    const row = this.#numbers.length;
    const number = numberOf(text, this.#marks.decimal);
    if (number !== undefined) this.#firstNumber ??= { row, cell };
    else if (!missingWord.test(text)) this.#words[row] = this.#indexOf(text);
    this.#numbers.push(number ?? this.#withUnit(text) ?? NaN);
  }

  #indexOf(word: string): number {
    const index = this.#indexes.get(word) ?? this.#indexes.size;
    // One more than the maximum shows that there are too many.
    if (index <= maximumClasses) this.#indexes.set(word, index);
    return index;
  }

  /** Reads a number with the unit of those before it. */
  #withUnit(text: string): number | undefined {
    if (this.#unit === undefined || missingNumber.test(text)) return undefined;
    const { number = '', unit } = splitUnit(text) ?? {};
    const isClear = this.#marks.isCertain || markIn(number) !== 'both';
    const value = isClear && (this.#unit === '' || this.#unit === unit) ? numberOf(number, this.#marks.decimal) : undefined;
    this.#unit = value === undefined ? undefined : unit;
    return value;
  }

  /** Returns the column, or why it cannot be read. `lines`: the line of each row in the file. */
  end(path: string, lines: readonly number[], classesOf: ClassesOf): TableColumn | UnusableField {
    const name = this.#name;
    const words = [...this.#indexes.keys()];
    const unusable = (problem: string): UnusableField => ({ name, reason: `${path}: the column '${name}' ${problem}.` });
    const rows = lines.length;
    const areClasses = words.length <= maximumClasses && (words.length <= 100 || words.length * 2 <= rows);
    const first = this.#firstNumber;
    if (first !== undefined || this.#unit) {
      const word = first === undefined ? -1 : words.findIndex((each) => !missingNumber.test(each));
      if (word >= 0)
        return unusable(
          `holds '${words[word]}' in line ${lines[this.#words.indexOf(word)]}, and a number in line ${lines[first!.row]} ('${first!.cell}'). Write numbers alone, and nothing or ? where one is missing; or words alone, for classes`,
        );
      const values = Float32Array.from(this.#numbers);
      const field: Field = { name, shape: [], dtype: 'float32', ...missingIn(values, NaN, lines) };
      const rounded = this.#numbers.findIndex((number, row) => Number.isInteger(number) && number !== values[row]);
      return {
        field,
        values,
        ...(first === undefined && { unit: this.#unit!, wereClasses: areClasses && !words.every((each) => refusedBefore.test(each)) }),
        ...(rounded >= 0 && { rounded: { line: lines[rounded]!, number: this.#numbers[rounded]! } }),
      };
    }
    if (words.length === 0) return unusable('is empty');
    const example = `'${words[0]}'`;
    if (words.every((word) => date.test(word)))
      return unusable(`holds dates (${example}). Write what matters of them as numbers, such as the year`);
    if (!areClasses) return unusable(`holds ${words.length} different texts in ${rows} rows (${example}), which are not classes`);
    // Classes that the training split lacks follow its own.
    const classes = [...new Set([...(classesOf(name) ?? []), ...words.toSorted((left, right) => (left < right ? -1 : 1))])];
    const numbers = new Map(classes.map((word, number) => [word, number]));
    const values = Int32Array.from(lines, (_, row) => numbers.get(words[this.#words[row]!]!) ?? -1);
    return { field: { name, shape: [], dtype: 'int32', names: classes, ...missingIn(values, -1, lines) }, values };
  }
}

/** The number of rows without a value, for which `values` has `none`, and the line of the first one. Empty if all have a value. */
function missingIn(values: ArrayLike<number>, none: number, lines: readonly number[]): Pick<Field, 'missing'> {
  const missing = lines.filter((_, row) => Object.is(values[row], none));
  return missing.length === 0 ? {} : { missing: { line: missing[0]!, count: missing.length } };
}
