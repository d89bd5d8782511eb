/**
 * Turns new rows into the inputs of a trained model, in the way in which its training rows were
 * read. Columns are found by name.
 */
import {
  type DataInput,
  elementCount,
  learnedClass,
  LockstepError,
  type NumberSpec,
  standardized,
} from '@lockstep/shared';
import { refuseData, shortList } from '../common/refuse-data.ts';
import type { ModelSample, NewSample } from '../loading/new-samples.ts';
import { blocksOf, quoted, type Table } from '../rows/table.ts';
import { dateFeatures } from '../rows/table-dates.ts';
import type { Row } from '../rows/table-rows.ts';
import type { ColumnSchema, TableSchema } from '../specs/table-schema.ts';
import { checkInputsRead } from './check-columns.ts';
import {
  type ColumnSource,
  findCategory,
  isBlank,
  readColumns,
  type TableColumn,
} from './table-columns.ts';
import { fieldNames, findColumns, findSourceColumn, namesBy } from './table-schema.ts';

export interface ModelColumn {
  readonly spec: NumberSpec;
  readonly schema: ColumnSchema;
  /**
   * Whether `schema` is made from `spec`, since the run stored none. It then has the name of a
   * field, and knows no unit.
   */
  readonly isAssumed: boolean;
  /** The names of the model's categories. Empty for numbers and dates. */
  readonly categories: readonly string[];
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
    const categories =
      schema.type === 'category'
        ? (spec.names ?? refuse('has no category names in the recipe'))
        : [];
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
    columns.some(({ categories }) => findCategory(categories, name) !== undefined);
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
  return {
    ...table,
    names,
    notes: [...table.notes, note],
    maximumRows: table.maximumRows + (isRow ? 1 : 0),
    portions,
    blocks: isRow ? undefined : table.blocks,
  };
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

/** The most columns that the log names as unread. */
const mostWarnings = 10;

export interface NewRows {
  readonly warnings: readonly string[];
  /** The rows with their samples, in parts that add up to batches of `size`. */
  readonly batches: (size: number) => AsyncGenerator<NewSample>;
}

/**
 * Reads the model's columns, which the table has at `positions`. Throws `data-invalid` if one cannot
 * be read, or lacks a value that the recipe needs.
 */
export async function readNewRows(
  table: ColumnSource,
  columns: readonly ModelColumn[],
  positions: readonly number[],
): Promise<NewRows> {
  const wanted = columns.map(({ schema, categories, isAssumed }, at) => ({
    // No row is left out, also if a recipe reads the table's target as an input.
    schema: { ...schema, role: 'input' as const },
    index: positions[at]!,
    categories,
    takesAnyUnit: isAssumed,
  }));
  const read = await readColumns(table, wanted, Infinity);
  checkInputsRead(table, read);
  for (const [at, { schema, field }] of read.columns.entries())
    if (field.missing !== undefined && columns[at]!.spec.missing === undefined) {
      const { line } = field.missing;
      refuseData(
        `${table.path}: ${table.locationOf(line)} holds ${quoted(await cellAt(table, line, positions[at]!))} in the column ${quoted(schema.name)}, but the model needs a valid ${schema.type} in this column.`,
      );
    }
  const warnings = read.columns.flatMap(({ schema: { name }, unread }) =>
    unread === undefined
      ? []
      : `The column ${quoted(name)} holds values that the model does not know in ${unread.count} of ${read.count} rows, first ${quoted(unread.cell)} in ${table.locationOf(unread.line)}. Such cells are read as missing.`,
  );
  const sampleOf = (first: number, count: number, cellIn: CellReader): ModelSample => {
    const parts = read.columns.map(({ field: { shape }, values }) =>
      values.subarray(first * elementCount(shape), (first + count) * elementCount(shape)),
    );
    const unread: ModelSample['unread'][number][] = [];
    for (const [at, { schema, field, unread: some }] of read.columns.entries()) {
      if (some === undefined) continue;
      for (let row = 0; row < count; row += 1) {
        if (!isMissingAt(parts[at]!, row * elementCount(field.shape))) continue;
        const cell = cellIn(row, positions[at]!);
        if (!isBlank(schema, cell)) unread.push({ row, column: schema.name, cell });
      }
    }
    return { values: parts.map((part, at) => inputOf(columns[at]!.spec, part)), unread };
  };
  return {
    warnings: warnings.slice(0, mostWarnings),
    batches: (size) => partsOf(table, size, sampleOf),
  };
}

type CellReader = (row: number, column: number) => string;

/** Cuts each block of a table where a batch of `size` rows ends. */
async function* partsOf(
  table: ColumnSource,
  size: number,
  sampleOf: (first: number, count: number, cellIn: CellReader) => ModelSample,
): AsyncGenerator<NewSample> {
  let first = 0;
  for await (const block of blocksOf(table)) {
    /** Only the columns that are asked for are made. */
    const cells: (readonly string[])[] = [];
    for (let next = 0; next < block.lines.length;) {
      const start = next;
      const count = Math.min(block.lines.length - start, size - (first % size));
      const cellIn: CellReader = (row, column) =>
        (cells[column] ??= block.cellsOf(column))[start + row]!;
      yield {
        count,
        cellsAt: (row) => table.names.map((_, column) => cellIn(row, column)),
        textAt: (row) => block.textAt?.(start + row),
        sample: sampleOf(first, count, cellIn),
      };
      first += count;
      next += count;
    }
  }
}

async function cellAt(table: ColumnSource, line: number, column: number): Promise<string> {
  for await (const block of blocksOf(table))
    if (block.lines.includes(line)) return block.cellsOf(column)[block.lines.indexOf(line)]!;
  throw new Error(`The table has no line ${line}`);
}

const isMissingAt = (values: TableColumn['values'], index: number): boolean =>
  values instanceof Int32Array ? values[index] === -1 : Number.isNaN(values[index]);

/** Fills in the missing values of a column and standardizes it, as the recipe says. */
function inputOf(spec: NumberSpec, values: TableColumn['values']): Float32Array {
  const fills = [(spec.missing === 'mean' ? spec.mean : spec.missing) ?? NaN].flat();
  const numbers = new Float32Array(values);
  const isCategory = values instanceof Int32Array;
  for (let index = 0; index < numbers.length; index += 1)
    if (isCategory ? numbers[index] === -1 : Number.isNaN(numbers[index]))
      numbers[index] = fills[index % fills.length]!;
  if (spec.dtype === 'int32' && spec.unvaried !== undefined)
    return numbers.map((each) => learnedClass(spec, each));
  return spec.standardize === true ? standardized(spec, numbers, numbers) : numbers;
}
