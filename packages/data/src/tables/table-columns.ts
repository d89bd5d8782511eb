/**
 * Turns the cells of a table into the numbers that a recipe gets, as its schema says. New rows for
 * a trained model take the same way.
 */
import type { Field } from '../common/dataset.ts';
import {
  type BlockSource,
  blocksOf,
  type Example,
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
  isOddNumber,
  missingNumber,
  missingWord,
  normalized,
  numberByOwnMark,
  numberOf,
  shortNumberOf,
  splitUnit,
} from '../rows/table-numbers.ts';
import { type RowBlock, someRowsOf } from '../rows/table-rows.ts';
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
    const parts = splitUnit(text, unit);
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

const spellings = new WeakMap<readonly string[], ReadonlyMap<string, number>>();

/**
 * The number of the category `name` among those of training. Other rows may have been saved with
 * another letter case, and the test split of UCI's Adult ends each row with a point.
 */
export function findCategory(known: readonly string[], name: string): number | undefined {
  if (!spellings.has(known)) {
    const entries = [...known.map((each) => each.toLowerCase()).entries(), ...known.entries()];
    spellings.set(known, new Map(entries.map(([number, each]) => [each, number])));
  }
  const numbers = spellings.get(known)!;
  const find = (text: string): number | undefined =>
    numbers.get(text) ?? numbers.get(text.toLowerCase());
  return find(name) ?? find(name.replace(/\.$/, ''));
}

/** The first of some cells, and how many there are. */
type Counted = Example & { readonly count: number };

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
  readonly unread?: Counted | undefined;
  /** The number of different such cells. Those of numbers are counted up to `mostKinds`. */
  readonly unreadKinds: number;
  /** Whether the column has a cell of which `isOddNumber` holds. */
  readonly hasOddNumbers?: boolean;
  /** The first whole number that float32 cannot hold. */
  readonly rounded?: Example | undefined;
}

export interface WantedColumn {
  readonly schema: ColumnSchema;
  /** The column's position in the table's rows. */
  readonly index: number;
  /** The categories of the training split, if other rows are read. They keep their numbers. */
  readonly categories?: readonly string[] | undefined;
  /** Whether numbers lose whatever unit they have, since the run stored none. */
  readonly takesAnyUnit?: boolean;
}

export interface TableColumns {
  readonly columns: readonly TableColumn[];
  readonly count: number;
  /** The first row that is left out since it has no target, and how many such rows there are. */
  readonly withoutTarget: Counted | undefined;
  /** Those of them whose target holds digits, but no number that can be read: `<5`, `2k`. */
  readonly withUnreadTarget: Counted | undefined;
  /** The `Extras.hashOf` of each row's cells, if there is one. */
  readonly hashes: Float64Array;
  /** The cells of each column of `Extras.keyed`, for the rows that are read. */
  readonly keys: readonly (readonly string[])[];
}

interface Extras {
  /** It is passed in, since this file also runs in a browser. */
  readonly hashOf?: ((content: string) => number) | undefined;
  /** The positions of columns whose cells are kept as they are. */
  readonly keyed?: readonly number[];
}

/** What is needed of a table to read its columns. */
export type ColumnSource = Pick<
  Table,
  'path' | 'names' | 'separator' | 'maximumRows' | 'locationOf'
> &
  BlockSource;

/** Reads columns into memory. `maximumCategories`: that of the table's schema. */
export async function readColumns(
  table: ColumnSource,
  wanted: readonly WantedColumn[],
  maximumCategories?: number,
  { hashOf, keyed = [] }: Extras = {},
): Promise<TableColumns> {
  const rows = Math.min(table.maximumRows, Math.floor(maximumCells / table.names.length));
  const readers = wanted.map((column) =>
    column.schema.type === 'category'
      ? readCategories(column, rows, maximumCategories)
      : readNumbers(column, rows),
  );
  const target = wanted.find(({ schema }) => schema.role === 'target');
  const lines = new Uint32Array(rows);
  const hashes = new Float64Array(hashOf === undefined ? 0 : rows);
  const keys = keyed.map((): string[] => []);
  let count = 0;
  let withoutTarget: Counted | undefined;
  let withUnreadTarget: Counted | undefined;
  const withTargets = (block: RowBlock, { schema, index }: WantedColumn): RowBlock => {
    const cells = block.cellsOf(index);
    return someRowsOf(block, (row) => {
      const cell = cells[row]!;
      if (!isMissing(schema, cell)) return true;
      withoutTarget = oneMore(withoutTarget, block.lines[row]!, cell);
      if (!isBlank(schema, cell) && /\d/.test(normalized(cell)))
        withUnreadTarget = oneMore(withUnreadTarget, block.lines[row]!, cell);
      return false;
    });
  };
  for await (const whole of blocksOf(table)) {
    const block = target === undefined ? whole : withTargets(whole, target);
    const { length } = block.lines;
    if (count + length > rows) refuseLargeTable(table.path);
    const cells = wanted.map(
      ({ schema, index }) =>
        (schema.type === 'number' && block.numbersOf?.(index)) || block.cellsOf(index),
    );
    readers.forEach((reader, column) => {
      const own = cells[column]!;
      if (own instanceof Float64Array) reader.values.set(own, count);
      else reader.add(count, own, block.lines);
    });
    if (hashOf !== undefined)
      for (let row = 0; row < length; row += 1)
        hashes[count + row] = hashOf(JSON.stringify(cells.map((column) => column[row])));
    keyed.forEach((index, key) => keys[key]!.push(...block.cellsOf(index)));
    lines.set(block.lines, count);
    count += length;
  }
  const columns = readers.map((reader) => {
    const column = reader.end(count);
    return { ...column, field: { ...column.field, ...missingIn(column, lines) } };
  });
  return { columns, count, withoutTarget, withUnreadTarget, hashes, keys };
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

/** Whether a cell is empty, or holds a sign for a missing value. */
export const isBlank = ({ type, isNumeric }: ColumnSchema, cell: string): boolean =>
  (type === 'category' && !isNumeric ? missingWord : missingNumber).test(normalized(cell));

const isMissing = (schema: ColumnSchema, cell: string): boolean =>
  schema.type === 'category' ? isBlank(schema, cell) : Number.isNaN(numberIn(schema, cell) ?? NaN);

const oneMore = (before: Counted | undefined, line: number, cell: string): Counted => ({
  line,
  cell,
  ...before,
  count: (before?.count ?? 0) + 1,
});

interface ColumnReader {
  readonly values: TableColumn['values'];
  /** Reads the cells of the rows from `first` on. */
  add(first: number, cells: readonly string[], lines: Uint32Array): void;
  end(rows: number): TableColumn;
}

/** A column of numbers has fewer different words, or few cells with them. */
export const mostKinds = 4;

function readNumbers({ schema, takesAnyUnit }: WantedColumn, rows: number): ColumnReader {
  const isDate = schema.type === 'date';
  const mark = schema.decimal ?? '.';
  const width = isDate ? dateFeatures.length : 1;
  const values = new Float32Array(rows * width);
  let unread: Counted | undefined;
  const kinds = new Set<string>();
  let rounded: Example | undefined;
  let hasOddNumbers = false;
  const zeros = new ZeroFilling(mark);
  const valueOf = (cell: string, line: number): number => {
    const number = numberIn(
      takesAnyUnit ? { ...schema, unit: splitUnit(cell)?.unit } : schema,
      cell,
    );
    if (number !== undefined) {
      hasOddNumbers ||=
        !isDate &&
        !Number.isNaN(number) &&
        (schema.unit !== undefined || cell.includes('(')) &&
        isOddNumber(cell);
      return number;
    }
    unread = oneMore(unread, line, cell);
    if (kinds.size < mostKinds) kinds.add(cell);
    return NaN;
  };
  const addDates: ColumnReader['add'] = (first, cells, lines) =>
    cells.forEach((cell, row) =>
      values.set(featuresOfDate(valueOf(cell, lines[row]!)), (first + row) * width),
    );
  const addNumbers: ColumnReader['add'] = (first, cells, lines) => {
    for (let row = 0; row < cells.length; row += 1) {
      const cell = cells[row]!;
      const number = shortNumberOf(cell, mark) ?? valueOf(cell, lines[row]!);
      values[first + row] = number;
      if (Number.isNaN(number)) continue;
      zeros.add(cell);
      if (rounded === undefined && Number.isInteger(number) && number !== Math.fround(number))
        rounded = { line: lines[row]!, cell };
    }
  };
  return {
    values,
    add: isDate ? addDates : addNumbers,
    end: (count) => ({
      schema,
      field: {
        shape: isDate ? [width] : [],
        dtype: 'float32',
        ...(isDate ? { isDate } : zeros.format() && { writing: zeros.format() }),
      },
      values: values.subarray(0, count * width),
      unread,
      unreadKinds: kinds.size,
      hasOddNumbers,
      rounded,
    }),
  };
}

interface Category {
  readonly name: string;
  readonly index: number;
  /** The line of its first cell. */
  readonly line: number;
  count: number;
}

function readCategories(
  { schema, categories: known }: WantedColumn,
  rows: number,
  limit: number | undefined,
): ColumnReader {
  const values = new Int32Array(rows);
  /** The categories in the order in which they were met. */
  const met = new Map<string, Category>();
  const categoryOf = (cell: string, line: number): Category | undefined => {
    const name = categoryIn(schema, cell, limit !== undefined);
    if (name === undefined) return undefined;
    if (!met.has(name)) met.set(name, { name, index: met.size, line, count: 0 });
    return met.get(name);
  };
  return {
    values,
    add(first, cells, lines) {
      /** Each different cell of the block is parsed once. */
      const parsed = new Map<string, Category | undefined>();
      for (let row = 0; row < cells.length; row += 1) {
        const cell = cells[row]!;
        let category = parsed.get(cell);
        if (category === undefined) parsed.set(cell, (category = categoryOf(cell, lines[row]!)));
        if (category !== undefined) category.count += 1;
        values[first + row] = category?.index ?? -1;
      }
    },
    end(count) {
      const all = [...met.values()];
      const own = commonestOf(all, schema, limit);
      // Without a target, categories that the training split lacks follow its own. With one, the
      // model has no place for them.
      const isNew = (name: string): boolean =>
        known === undefined || findCategory(known, name) === undefined;
      const added = known !== undefined && limit !== undefined ? [] : own.filter(isNew);
      const names = [...(known ?? []), ...added];
      const numbers = new Map(added.map((name, at) => [name, (known?.length ?? 0) + at]));
      const renumbered = all.map(
        ({ name }) => numbers.get(name) ?? (known && findCategory(known, name)) ?? -1,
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
        unreadKinds: others.length,
      };
    },
  };
}

/** The names of the commonest categories, in the order of their numbers. */
function commonestOf(
  all: readonly Category[],
  { role, isNumeric }: ColumnSchema,
  limit: number | undefined,
): string[] {
  return all
    .toSorted((left, right) => right.count - left.count)
    .slice(0, role === 'target' ? Infinity : limit)
    .map(({ name }) => name)
    .toSorted(
      (left, right) => (isNumeric && sizeOf(left) - sizeOf(right)) || (left < right ? -1 : 1),
    );
}

/** The number by which a numeric category is sorted. */
const sizeOf = (name: string): number => parseFloat(name.replace(/^\(/, '-'));

/** The number of rows without a value, and the line of the first one. Empty if all have a value. */
function missingIn(
  { field: { shape, dtype }, values }: TableColumn,
  lines: Uint32Array,
): Pick<Field, 'missing'> {
  const [width = 1] = shape;
  let first = -1;
  let count = 0;
  const isCategory = dtype === 'int32';
  for (let row = values.length / width - 1; row >= 0; row -= 1) {
    if (isCategory ? values[row] !== -1 : !Number.isNaN(values[row * width])) continue;
    first = row;
    count += 1;
  }
  return count === 0 ? {} : { missing: { line: lines[first]!, count } };
}
