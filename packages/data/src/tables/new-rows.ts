/**
 * Turns new rows into the inputs of a trained model, in the way in which its training rows were
 * read. Columns are found by name.
 */
import {
  type DataInput,
  elementCount,
  LockstepError,
  type NumberSpec,
  standardized,
} from '@lockstep/shared';
import { refuseData, shortList } from '../common/refuse-data.ts';
import type { ModelSample } from '../loading/new-samples.ts';
import { quoted, type Table } from '../rows/table.ts';
import { dateFeatures, featuresOfDate } from '../rows/table-dates.ts';
import { splitUnit } from '../rows/table-numbers.ts';
import type { Row } from '../rows/table-rows.ts';
import type { ColumnSchema, TableSchema } from '../specs/table-schema.ts';
import { categoryIn, numberIn } from './table-columns.ts';
import { fieldNames, findColumns, findSourceColumn, namesBy } from './table-schema.ts';

export interface ModelColumn {
  readonly spec: NumberSpec;
  readonly schema: ColumnSchema;
  /**
   * Whether `schema` is made from `spec`, since the run stored none. It then has the name of a
   * field, and knows no unit.
   */
  readonly isAssumed: boolean;
  /** The number of each category, by its name, and by its name in lower case. */
  readonly categories: ReadonlyMap<string, number>;
}

/**
 * Finds the column that each input of a model was read from. `renames`: the run's `--fields`.
 * Throws `usage` if one is no column.
 */
export function modelColumns(
  inputs: readonly DataInput[],
  table: TableSchema | undefined,
  renames = '',
): ModelColumn[] {
  return inputs.map(({ name: field, spec }) => {
    const { name, column: stored } = findSourceColumn(field, table?.columns ?? [], renames);
    const refuse = (problem: string): never => {
      throw new LockstepError(
        'usage',
        `The model cannot predict from rows of a table: its input '${field}' ${problem}.`,
      );
    };
    if ('range' in spec) return refuse('is an image among other inputs');
    const schema = stored ?? {
      name,
      type: spec.names === undefined ? 'number' : 'category',
      role: 'input',
    };
    if (elementCount(spec.shape) !== (schema.type === 'date' ? dateFeatures.length : 1))
      refuse('is an array. Load the model with loadModel instead');
    const names =
      schema.type === 'category'
        ? (spec.names ?? refuse('has no category names in the recipe'))
        : [];
    const categories = new Map(
      [...names.map((each) => each.toLowerCase()).entries(), ...names.entries()].map(
        ([index, each]) => [each, index],
      ),
    );
    return { spec, schema, isAssumed: stored === undefined, categories };
  });
}

/**
 * The table with the names of its columns, also if it has none. Among few rows, a first one of
 * categories may have looked like names.
 */
export function withNames(
  table: Table,
  schema: TableSchema,
  columns: readonly ModelColumn[],
): Table {
  const isCategory = (name: string): boolean =>
    columns.some(({ categories }) => categories.has(name));
  const isRow =
    table.hasNames &&
    table.names.some(isCategory) &&
    schema.columns.every(({ name }, index) => name === `column${index + 1}`);
  if (table.hasNames && !isRow) return table;
  const names = namesBy(schema, { names: table.names, hasNames: false });
  const note = `The first row of ${table.path} has no names: its columns are read as ${shortList(names)}.`;
  async function* portions(): AsyncGenerator<Iterable<Row>> {
    if (isRow) yield [{ line: 1, cells: table.names }];
    yield* table.portions();
  }
  return { ...table, names, notes: [...table.notes, note], portions };
}

/**
 * The position of each of the model's columns among `names`. Throws `data-invalid`, beginning with
 * `subject`, if one is not there.
 */
export function positionsOf(
  columns: readonly ModelColumn[],
  names: readonly string[],
  subject: string,
): number[] {
  // Fields of columns without Latin letters are numbered, so their names tell nothing.
  const asFields = (): string[] =>
    fieldNames(names.map((name) => ({ name }))).map((field, index) =>
      /[a-z\d]/i.test(names[index]!) ? field : '',
    );
  const wanted = columns.map(({ schema }) => schema.name);
  const positions = findColumns(
    wanted,
    columns.some(({ isAssumed }) => isAssumed) ? asFields() : names,
  );
  const lacking = wanted.filter((_, index) => positions[index] === -1).map(quoted);
  if (lacking.length > 0)
    refuseData(
      `${subject} lacks ${lacking.length === 1 ? 'a column' : 'columns'} that the model reads: ${shortList(lacking)}. It has ${shortList(names.map(quoted))}. Add the missing columns, with empty cells if the values are unknown.`,
    );
  return positions;
}

/**
 * Reads the cells of a row, one for each of the model's columns. Throws `data-invalid` if one is
 * missing that the recipe needs.
 */
export function sampleOfRow(
  columns: readonly ModelColumn[],
  cells: readonly string[],
  location: () => string,
): ModelSample {
  const unread: { column: string; cell: string }[] = [];
  const values = columns.map((column, index) => {
    const { spec, schema } = column;
    const cell = cells[index]!;
    const value = valueIn(column, cell);
    if (value === undefined) unread.push({ column: schema.name, cell });
    const isMissing = value === undefined || Number.isNaN(value);
    if (isMissing && spec.missing === undefined)
      refuseData(
        `${location()} holds ${quoted(cell)} in the column ${quoted(schema.name)}, but the model needs a valid ${schema.type} in this column.`,
      );
    const own = (): number[] => (schema.type === 'date' ? featuresOfDate(value!) : [value!]);
    const numbers = Float32Array.from(
      isMissing ? [spec.missing === 'mean' ? spec.mean! : spec.missing!].flat() : own(),
    );
    const all =
      numbers.length < elementCount(spec.shape)
        ? new Float32Array(elementCount(spec.shape)).fill(numbers[0]!)
        : numbers;
    return spec.standardize === true ? standardized(spec, all) : all;
  });
  return { values, unread };
}

/**
 * The number, date or category in a cell. NaN if it is empty, and undefined if the model does not
 * know what it holds.
 */
function valueIn({ schema, isAssumed, categories }: ModelColumn, cell: string): number | undefined {
  if (schema.type !== 'category')
    return numberIn(isAssumed ? { ...schema, unit: splitUnit(cell)?.unit } : schema, cell);
  const name = categoryIn(schema, cell, true);
  return name === undefined ? NaN : (categories.get(name) ?? categories.get(name.toLowerCase()));
}
