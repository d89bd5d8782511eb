/** Finds the columns of a schema by their names and roles, and gives them the names of fields. */
import { grouped } from '../common/file-list.ts';
import type { ColumnSchema, TableSchema } from '../specs/table-schema.ts';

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
  /** The number that each name was given last. */
  const counts = new Map<string, number>();
  return columns.map(({ name }) => {
    const withoutAccents = name.normalize('NFKD').replaceAll(/\p{M}/gu, '');
    const letters = withoutAccents
      .replaceAll(/[^A-Za-z0-9_-]+/g, '_')
      .replaceAll(/^_+|(?<!_)_+$/g, '')
      .slice(0, 56);
    const base =
      /^[A-Za-z]/.test(letters) && !reserved.has(letters) ? letters : `column_${letters}`;
    let own = base;
    let count = counts.get(base.toLowerCase()) ?? 1;
    while (taken.has(own.toLowerCase())) own = `${base}_${(count += 1)}`;
    counts.set(base.toLowerCase(), count);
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

/**
 * Finds the column that a field of a recipe is read from, and the field's name before `renames`, the
 * run's `--fields`.
 */
export function findSourceColumn(
  field: string,
  columns: readonly ColumnSchema[],
  renames = '',
): { readonly name: string; readonly column: ColumnSchema | undefined } {
  const formerNames = new Map(
    renames.split(',').map((pair) => pair.split('=') as [string, string]),
  );
  const name = formerNames.get(field) ?? field;
  const column =
    columns[fieldNames(columns).indexOf(name)] ??
    columns[findColumns([name], namesOf(columns))[0]!];
  return { name, column };
}
