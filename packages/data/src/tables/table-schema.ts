/**
 * How a table is read: the type and the role of each column. A run stores this, and its test split
 * and new rows are read by it. Exports carry it, and synthetic rows are written by it.
 */
import { z } from 'zod';
import { grouped } from '../common/file-list.ts';

const columnSchema = z.object({
  /** The column's name, as the table has it. */
  name: z.string(),
  /** `text` is whatever no model of tables can read: sentences, names, nothing at all. */
  type: z.enum(['number', 'category', 'date', 'text']),
  role: z.enum(['input', 'target', 'ignored']),
  /** Why the column has this role, as the end of a sentence that begins with its name. */
  why: z.string().optional(),
  /**
   * The kind of that reason, where code asks for it: `--columns` leaves it out, it is the target
   * as the last column, or it is a key, in which synthetic rows get their own numbers.
   */
  reason: z.enum(['option', 'last', 'key']).optional(),
  /** Absent for a decimal point. */
  decimal: z.literal(',').optional(),
  /** Whether each number is read by its own mark, and `decimal` only holds for those like 1.234. */
  hasBothMarks: z.literal(true).optional(),
  /** The unit behind or before the numbers, which is left out: `kg`, `$`. */
  unit: z.string().optional(),
  /** Whether the categories are all numbers: they are sorted by size, and NA is missing. */
  isNumeric: z.literal(true).optional(),
  /** Whether the dates are numbers, as Excel stores them: 45000 is 15 March 2023. */
  isSerial: z.literal(true).optional(),
  /** Absent if no date of the column depends on it. */
  dateOrder: z.enum(['dmy', 'mdy']).optional(),
  /** Whether each date has the day first if it is written with points, and else the month. */
  isOrderByMark: z.literal(true).optional(),
  /** How synthetic rows write a day, such as `DD.MM.YYYY`. Absent for ISO 8601. */
  dayPattern: z.string().optional(),
});

export const tableSchema = z.object({
  /** The sheet of a workbook. */
  sheet: z.string().optional(),
  columns: z.array(columnSchema),
  /**
   * The most categories of an input. Rarer ones count as missing. Absent without a target: the
   * recipe then gets all.
   */
  maximumCategories: z.int().min(1).optional(),
  /**
   * The character between the cells of synthetic rows. Without one they have commas, decimal
   * points and ISO 8601, whatever their columns say.
   */
  separator: z.string().optional(),
});

export type ColumnSchema = z.infer<typeof columnSchema>;
export type TableSchema = z.infer<typeof tableSchema>;

export const targetOf = ({ columns }: TableSchema): ColumnSchema | undefined =>
  columns.find(({ role }) => role === 'target');

export const namesOf = (columns: readonly ColumnSchema[]): string[] =>
  columns.map(({ name }) => name);

/** Names that mean something else to the functions of a recipe. */
const reserved = new Set([
  'real',
  'step',
  'tf',
  'networks',
  ...Object.getOwnPropertyNames(Object.prototype),
]);

/**
 * Turns the names of columns into names that recipes can use: letters, digits, _ and -, beginning
 * with a letter.
 */
export function fieldNames(columns: readonly { readonly name: string }[]): string[] {
  const taken = new Set<string>();
  return columns.map(({ name }) => {
    const withoutAccents = name.normalize('NFKD').replaceAll(/\p{M}/gu, '');
    const letters = withoutAccents
      .replaceAll(/[^A-Za-z0-9_-]+/g, '_')
      .replaceAll(/^_+|_+$/g, '')
      .slice(0, 56);
    const base =
      /^[A-Za-z]/.test(letters) && !reserved.has(letters) ? letters : `column_${letters}`;
    let own = base;
    for (let count = 2; taken.has(own.toLowerCase()); count += 1) own = `${base}_${count}`;
    taken.add(own.toLowerCase());
    return own;
  });
}

/** A name without what people write differently: letter case, spaces and punctuation. */
const bare = (name: string): string =>
  name
    .normalize('NFKC')
    .toLowerCase()
    .replaceAll(/[\s_.()[\]-]/g, '');

/**
 * Finds each of the `wanted` columns among `names`: its index, or -1. Columns of one name are taken
 * in their order.
 */
export function findColumns(wanted: readonly string[], names: readonly string[]): number[] {
  const taken = new Set<number>();
  const finder = (keyOf: (name: string) => string): ((name: string) => number) => {
    const free = [...names.keys()].filter((index) => !taken.has(index));
    const indexes = grouped(free, (index) => keyOf(names[index]!));
    return (name) => {
      const index = indexes.get(keyOf(name))?.shift() ?? -1;
      taken.add(index);
      return index;
    };
  };
  const exact = wanted.map(finder((name) => name));
  const findAlike = finder(bare);
  return exact.map((index, column) => (index < 0 ? findAlike(wanted[column]!) : index));
}

/**
 * The names of another table's columns. One without names has those of the schema in their order,
 * with or without the target.
 */
export function namesBy(
  { columns }: TableSchema,
  { names, hasNames }: { readonly names: readonly string[]; readonly hasNames: boolean },
): readonly string[] {
  const own =
    names.length < columns.length ? columns.filter(({ role }) => role !== 'target') : columns;
  return hasNames || own.length !== names.length ? names : namesOf(own);
}
