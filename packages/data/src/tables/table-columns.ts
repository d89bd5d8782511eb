/**
 * Turns the cells of a table into the numbers that a recipe gets, as its schema says. New rows for
 * a trained model take the same way.
 */
import type { Field } from '../common/dataset.ts';
import { hashOfContent } from '../common/private-reading.ts';
import {
  type Example,
  forEachRow,
  maximumCells,
  refuseLargeTable,
  type Table,
} from '../rows/table.ts';
import {
  dateFeatures,
  dateOf,
  dateOfSerial,
  featuresOfDate,
  orderByMark,
} from '../rows/table-dates.ts';
import {
  missingNumber,
  missingWord,
  normalized,
  numberByOwnMark,
  numberOf,
  shortNumberOf,
  splitUnit,
} from '../rows/table-numbers.ts';
import type { ColumnSchema } from '../specs/table-schema.ts';
import { ZeroFilling } from './zero-filling.ts';

/**
 * The number in a cell, or its date in milliseconds. NaN if it is missing, and undefined if the
 * cell holds something else.
 */
export function numberIn(schema: ColumnSchema, cell: string): number | undefined {
  const { type, decimal, hasBothMarks, unit, isSerial, isOrderByMark, dateOrder = 'mdy' } = schema;
  const short = type === 'date' ? undefined : shortNumberOf(cell, decimal ?? '.');
  if (short !== undefined) return short;
  const text = normalized(cell);
  const parse = hasBothMarks ? numberByOwnMark : numberOf;
  let number =
    type === 'date'
      ? dateOf(text, isOrderByMark ? orderByMark(text) : dateOrder)
      : parse(text, decimal ?? '.');
  const days = isSerial && number === undefined ? numberOf(text, decimal ?? '.') : undefined;
  if (days !== undefined) return dateOfSerial(days);
  if (number === undefined && unit !== undefined) {
    const parts = splitUnit(text);
    if (parts?.unit === unit) number = parse(parts.number, decimal ?? '.');
  }
  if (number === undefined) return missingNumber.test(text) ? NaN : undefined;
  return Number.isFinite(Math.fround(number)) ? number : undefined;
}

/** The most characters of a category's name in a recipe. */
const longestName = 256;

/**
 * The name of the category in a cell; undefined if it is missing. 1 and 1.0 are one category.
 * `isCut`: to the length that recipes allow.
 */
export function categoryIn(
  { isNumeric, decimal }: ColumnSchema,
  cell: string,
  isCut: boolean,
): string | undefined {
  const text = normalized(cell);
  if ((isNumeric ? missingNumber : missingWord).test(text)) return undefined;
  if (!/^-?\d/.test(text)) return isCut ? text.slice(0, longestName) : text;
  const whole = (decimal === ',' ? /^(-?\d+),0+$/ : /^(-?\d+)\.0+$/).exec(text)?.[1] ?? text;
  return isCut ? whole.slice(0, longestName) : whole;
}

export interface TableColumn {
  readonly schema: ColumnSchema;
  readonly field: Omit<Field, 'name'>;
  /**
   * The column's values, row by row: numbers, and NaN if they are missing; or the number of a
   * category, and -1.
   */
  readonly values: Float32Array | Int32Array;
  /**
   * The first cell that is neither of the column's type nor empty, and how many such cells there
   * are. They are read as missing.
   */
  readonly unread?: (Example & { readonly count: number }) | undefined;
  /** The first whole number that float32 cannot hold. */
  readonly rounded?: Example | undefined;
}

export interface WantedColumn {
  readonly schema: ColumnSchema;
  /** The column's position in the table's rows. */
  readonly index: number;
  /** The categories of the training split, if the test split is read. They keep their numbers. */
  readonly categories?: readonly string[] | undefined;
}

export interface TableColumns {
  readonly columns: readonly TableColumn[];
  readonly count: number;
  /** The first row that is left out since it has no target, and how many such rows there are. */
  readonly withoutTarget: TableColumn['unread'];
  /** The `hashOfContent` of each row's cells, if it was asked for. */
  readonly hashes: Float64Array;
  /** The cells of each column of `Extras.keyed`, for the rows that are read. */
  readonly keys: readonly (readonly string[])[];
}

interface Extras {
  readonly isHashed?: boolean;
  /** The positions of columns whose cells are kept as they are. */
  readonly keyed?: readonly number[];
}

/** Reads columns into memory. `maximumCategories`: that of the table's schema. */
export async function readColumns(
  table: Table,
  wanted: readonly WantedColumn[],
  maximumCategories?: number,
  { isHashed = false, keyed = [] }: Extras = {},
): Promise<TableColumns> {
  const rows = Math.min(table.maximumRows, Math.floor(maximumCells / table.names.length));
  const readers = wanted.map((column) =>
    column.schema.type === 'category'
      ? readCategories(column, rows, maximumCategories)
      : readNumbers(column.schema, rows),
  );
  const target = wanted.find(({ schema }) => schema.role === 'target');
  const lines = new Uint32Array(rows);
  const hashes = new Float64Array(isHashed ? rows : 0);
  const keys = keyed.map((): string[] => []);
  let count = 0;
  let withoutTarget: TableColumn['unread'];
  await forEachRow(table, ({ line, cells }) => {
    if (target !== undefined && isMissing(target.schema, cells[target.index]!)) {
      withoutTarget = oneMore(withoutTarget, line, cells[target.index]!);
      return;
    }
    if (count === rows) refuseLargeTable(table.path);
    for (let column = 0; column < readers.length; column += 1)
      readers[column]!.add(count, cells[wanted[column]!.index]!, line);
    if (isHashed)
      hashes[count] = hashOfContent(JSON.stringify(wanted.map(({ index }) => cells[index])));
    for (let key = 0; key < keyed.length; key += 1) keys[key]!.push(cells[keyed[key]!]!);
    lines[count++] = line;
  });
  const columns = readers.map((reader) => {
    const column = reader.end(count);
    return { ...column, field: { ...column.field, ...missingIn(column, lines) } };
  });
  return { columns, count, withoutTarget, hashes, keys };
}

/** The key of each row's group, by the `cells` of a column. A row without a value stands alone. */
export const groupKeysOf = (
  column: ColumnSchema,
  cells: readonly string[],
  identify: (row: number) => number = (row) => row,
): string[] =>
  cells.map(
    (cell, row) =>
      categoryIn({ ...column, isNumeric: true }, cell, false) ?? `alone ${identify(row)}`,
  );

const isMissing = (schema: ColumnSchema, cell: string): boolean =>
  schema.type === 'category'
    ? categoryIn(schema, cell, false) === undefined
    : Number.isNaN(numberIn(schema, cell) ?? NaN);

const oneMore = (
  before: TableColumn['unread'],
  line: number,
  cell: string,
): TableColumn['unread'] => ({
  line,
  cell,
  ...before,
  count: (before?.count ?? 0) + 1,
});

interface ColumnReader {
  add(row: number, cell: string, line: number): void;
  end(rows: number): TableColumn;
}

function readNumbers(schema: ColumnSchema, rows: number): ColumnReader {
  const isDate = schema.type === 'date';
  const width = isDate ? dateFeatures.length : 1;
  const values = new Float32Array(rows * width);
  let unread: TableColumn['unread'];
  let rounded: Example | undefined;
  const zeros = new ZeroFilling(schema.decimal ?? '.');
  return {
    add(row, cell, line) {
      const number = numberIn(schema, cell);
      if (number === undefined) unread = oneMore(unread, line, cell);
      if (isDate) return values.set(featuresOfDate(number ?? NaN), row * width);
      values[row] = number ?? NaN;
      if (Number.isFinite(number)) zeros.add(cell);
      if (rounded === undefined && number !== values[row] && Number.isInteger(number))
        rounded = { line, cell };
    },
    end: (count) => ({
      schema,
      field: {
        shape: isDate ? [width] : [],
        dtype: 'float32',
        ...(isDate ? { isDate } : zeros.format() && { writing: zeros.format() }),
      },
      values: values.subarray(0, count * width),
      unread,
      rounded,
    }),
  };
}

function readCategories(
  { schema, categories: known }: WantedColumn,
  rows: number,
  limit: number | undefined,
): ColumnReader {
  const values = new Int32Array(rows);
  /** The categories in the order in which they were met. */
  const met = new Map<
    string,
    { readonly name: string; readonly index: number; readonly line: number; count: number }
  >();
  return {
    add(row, cell, line) {
      const name = categoryIn(schema, cell, limit !== undefined);
      if (name !== undefined && !met.has(name))
        met.set(name, { name, index: met.size, line, count: 0 });
      const category = name === undefined ? undefined : met.get(name)!;
      if (category !== undefined) category.count += 1;
      values[row] = category?.index ?? -1;
    },
    end(count) {
      const all = [...met.values()];
      const commonest = all
        .toSorted((left, right) => right.count - left.count)
        .slice(0, schema.role === 'target' ? Infinity : limit);
      const own = commonest
        .map(({ name }) => name)
        .toSorted(
          (left, right) =>
            (schema.isNumeric && parseFloat(left) - parseFloat(right)) || (left < right ? -1 : 1),
        );
      // Without a target, categories that the training split lacks follow its own. With one, the
      // model has no place for them.
      const names =
        known !== undefined && limit !== undefined
          ? known
          : [...new Set([...(known ?? []), ...own])];
      const numbers = new Map(names.map((name, number) => [name, number]));
      // The test split of UCI's Adult ends each row with a point.
      const renumbered = all.map(
        ({ name }) => numbers.get(name) ?? (known && numbers.get(name.replace(/\.$/, ''))) ?? -1,
      );
      for (let row = 0; row < count; row += 1) values[row] = renumbered[values[row]!] ?? -1;
      const others = all.filter(({ index }) => renumbered[index] === -1);
      const unread = others[0] && {
        line: others[0].line,
        cell: others[0].name,
        count: others.reduce((sum, each) => sum + each.count, 0),
      };
      return {
        schema,
        field: { shape: [], dtype: 'int32', names },
        values: values.subarray(0, count),
        unread,
      };
    },
  };
}

/** The number of rows without a value, and the line of the first one. Empty if all have a value. */
function missingIn(
  { field: { shape, dtype }, values }: TableColumn,
  lines: Uint32Array,
): Pick<Field, 'missing'> {
  const [width = 1] = shape;
  let first = -1;
  let count = 0;
  for (let row = values.length / width - 1; row >= 0; row -= 1)
    if (dtype === 'int32' ? values[row] === -1 : Number.isNaN(values[row * width]))
      [first, count] = [row, count + 1];
  return count === 0 ? {} : { missing: { line: lines[first]!, count } };
}
