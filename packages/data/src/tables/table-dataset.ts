/**
 * Tables as data sets. Each column is a field, or each row is a label and the pixels of a square
 * image, as in Kaggle's MNIST.
 */
import { isDeepStrictEqual } from 'node:util';
import { type Dataset, distinguished, fieldBytes, type Split } from '../common/dataset.ts';
import type { ReadOptions } from '../common/data-request.ts';
import { type Column, columnInMemory, fileDataset } from '../common/file-dataset.ts';
import { identityOf } from '../common/file-identity.ts';
import { isParquet } from '../common/file-kinds.ts';
import { decisionOnGroups, noGroups } from '../common/groups.ts';
import { cacheLatest } from '../common/latest.ts';
import { hashOfContent } from '../common/private-reading.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { Decision } from '../common/understanding.ts';
import { readTable } from '../rows/read-table.ts';
import { quoted, readAs, refuseChangedTable, type Table, withoutLine } from '../rows/table.ts';
import {
  type ColumnTableSpec,
  type PixelTableSpec,
  type TableFiles,
  type TableSpec,
  tableSpecSchema,
} from '../specs/tables.ts';
import { type ColumnSchema, type TableSchema, tableSchema } from '../specs/table-schema.ts';
import { checkInputsRead, checkTarget } from './check-columns.ts';
import {
  decisionOnPixelNames,
  decisionOnTotals,
  decisionsOnColumns,
  decisionsOnLayout,
  decisionsOnPixels,
  refuseUnanswered,
  remarksOn,
} from './describe-table.ts';
import { decisionOnPackedPixels, unpackPixels } from './packed-pixels.ts';
import { type AllowedLabels, isColourSquare, locateColumns, readPixels } from './pixel-table.ts';
import { findCategories, findPixelLabels } from './recipe-categories.ts';
import { cachedAnswer } from './table-cache.ts';
import {
  groupKeysOf,
  readColumns,
  type TableColumn,
  type TableColumns,
  type WantedColumn,
} from './table-columns.ts';
import { fieldNames } from './table-schema.ts';
import {
  describeLatest,
  findLastValues,
  timeColumnsOf,
  timedRowsOf,
  type TimedRows,
} from './time-order.ts';

type TableOptions = Pick<ReadOptions, 'split' | 'holdOut' | 'isPrivate' | 'recipe' | 'fields'>;

/** `timed`: the rows of a time series, which a later table continues. */
type TrainingTable = Dataset & { readonly timed?: TimedRows | undefined };

type Origin = Pick<Table, 'path' | 'stamp' | 'computeSha256'>;

const latestTraining = cacheLatest<TrainingTable>();

/**
 * Opens a split of a table. The test split needs `spec.test`. Without `files.train`, it gets the
 * categories that the recipe names. Throws `data-invalid`.
 */
export async function openTable(
  spec: TableSpec,
  files: TableFiles,
  options: TableOptions,
): Promise<Dataset> {
  const dataset = await (options.split === 'train'
    ? openTraining(spec, files.train, options)
    : openTest(spec, files, options));
  // Recipes that take every column for an input must not get this one.
  const lastValues = dataset.fields.find(({ isTarget }) => isTarget)?.lastValueField;
  if (lastValues === undefined || options.recipe?.data?.[lastValues] !== undefined) return dataset;
  return { ...dataset, fields: dataset.fields.filter(({ name }) => name !== lastValues) };
}

async function openTest(
  spec: TableSpec,
  files: TableFiles,
  options: TableOptions,
): Promise<Dataset> {
  const isAlone = files.train.length === 0;
  const isOwn = hasOwnTestRows(spec, files);
  if (isAlone && isOwn)
    refuseData("The run's table, which has its test split too, has moved or changed. Put it back.");
  const table = await (isOwn ? readTable(files.train, spec) : readTable(files.test!, spec.test!));
  const training = isAlone ? undefined : await openTraining(spec, files.train, options);
  const known = training && new Map(training.fields.map(({ name, names }) => [name, names]));
  if (spec.kind === 'table') {
    const categories = known ?? findCategories(spec.schema.columns, options);
    return testDataset(table, spec, categories, training?.timed);
  }
  const labels = known === undefined ? findPixelLabels(options) : (known.get('label') ?? 'bytes');
  const reading = isOwn ? spec : { ...spec, packed: undefined, ...spec.test };
  return pixelDataset(table, reading, labels, 'test');
}

/** Whether the test split is in the same table as the training split. */
export const hasOwnTestRows = (
  spec: TableSpec,
  { replacesTest }: Pick<TableFiles, 'replacesTest'>,
): boolean =>
  replacesTest !== true && spec.kind === 'pixel-table' && spec.packed?.splits !== undefined;

async function openTraining(
  spec: TableSpec,
  paths: readonly string[],
  options: TableOptions,
): Promise<TrainingTable> {
  const { stamp } = await identityOf(paths);
  const key = [stamp, { ...spec, test: undefined }, options.holdOut, options.isPrivate];
  return latestTraining(key, async () => {
    if (spec.kind === 'table') return columnDataset(paths, stamp, spec, options);
    const table = await readTable(paths, spec);
    // With named classes, one row of a private run could change the numbers of all others.
    const dataset = await pixelDataset(table, spec, options.isPrivate ? 'bytes' : 'any', 'train');
    return { ...dataset, decisions: [...decisionsOnLayout(table), ...dataset.decisions!] };
  });
}

async function pixelDataset(
  stored: Table,
  spec: PixelTableSpec,
  allowed: AllowedLabels,
  split: Split,
): Promise<Dataset> {
  const { furtherColumns, isLabelLast, packed } = spec;
  const table = unpackPixels(stored, packed, split);
  const columns = await readPixels(table, spec, allowed);
  const located = locateColumns(table, spec);
  const isByPosition =
    (isColourSquare(located!.pixels.length) && spec.pixelColumns?.order === undefined) ||
    isDeepStrictEqual(located, locateColumns(table, { furtherColumns, isLabelLast }));
  const variants = [
    ...variantsOfLayout(table),
    ...(furtherColumns.length > 0 ? [`without the columns ${furtherColumns.join()}`] : []),
    ...(furtherColumns.length === 0 && isLabelLast ? ['with the label last'] : []),
    ...(isByPosition ? [] : ['with columns by name']),
    ...(packed === undefined ? [] : [`the ${split} split of packed pixels`]),
  ];
  const decisions = [
    ...(packed === undefined ? [] : [decisionOnPackedPixels(stored, packed)]),
    ...decisionsOnPixels(table, spec),
    ...(isByPosition ? [] : [decisionOnPixelNames(table, located!)]),
  ];
  const dataset = { ...datasetOf(table, columns), decisions };
  return variants.reduce<Dataset>(distinguished, dataset);
}

/** The columns that a run reads of a table. */
const wantedIn = ({ columns }: TableSchema): WantedColumn[] =>
  columns.flatMap((schema, index) => (schema.role === 'ignored' ? [] : [{ schema, index }]));

/** All that training needs of a table's files, as plain data: with it, they need not be parsed. */
interface TableContent {
  readonly read: TableColumns;
  readonly sha256: string;
  readonly variants: readonly string[];
  readonly decisions: readonly Decision[];
  readonly notes: readonly string[];
}

async function readContent(
  paths: readonly string[],
  spec: ColumnTableSpec,
  isHashed: boolean,
): Promise<TableContent> {
  const { schema, totals, groupColumn } = spec;
  const whole = await readTable(paths, spec);
  if (schema.columns.length !== whole.names.length) refuseChangedTable(whole.path);
  const table = withoutLine(
    readAs(whole, schema.columns),
    totals?.isLeftOut ? totals.line : undefined,
  );
  const keyed = groupColumn === undefined ? timeColumnsOf(spec) : [groupColumn];
  const extras = { hashOf: isHashed ? hashOfContent : undefined, keyed };
  const read = await readColumns(table, wantedIn(schema), schema.maximumCategories, extras);
  return {
    read,
    sha256: table.computeSha256(),
    variants: variantsOfColumns(table, spec, read),
    decisions: [...decisionsOnLayout(table), ...decisionsOnColumns(table, spec, read)],
    notes: remarksOn(table, schema, read),
  };
}

async function columnDataset(
  paths: readonly string[],
  stamp: string,
  spec: ColumnTableSpec,
  { holdOut, isPrivate: isIndependent = false }: TableOptions,
): Promise<TrainingTable> {
  const { schema, timeOrder } = spec;
  // Parsing puts the keys into one order, however the spec was stored.
  const options = tableSpecSchema.parse({ ...spec, test: undefined });
  const content = await cachedAnswer({ paths, options, isPrivate: isIndependent }, () =>
    readContent(paths, spec, isIndependent),
  );
  // Columns are known by their schemas, of which the cache has only copies.
  const columns = wantedIn(schema).map((wanted, at) => ({
    ...content.read.columns[at]!,
    schema: wanted.schema,
  }));
  const read = { ...content.read, columns };
  const origin = { path: paths[0]!, stamp, computeSha256: () => content.sha256 };
  const timed = timeOrder && timedRowsOf(timeOrder, read);
  const { groups, decisions = [] } =
    timed === undefined
      ? groupsOf(spec, read, isIndependent)
      : {
          decisions:
            holdOut === undefined ? [] : [describeLatest(spec, timed, read.keys[0]!, holdOut)],
        };
  return content.variants.reduce<TrainingTable>(distinguished, {
    ...fieldsOf(origin, schema, read, spec.margins, timed && findLastValues(timed)),
    notes: content.notes,
    groups,
    times: timed?.times,
    timed,
    decisions: [...content.decisions, ...decisions],
    ...(isIndependent && {
      expectedCount: read.count + (read.withoutTarget?.count ?? 0),
      hashOf: (id: number) => read.hashes[id]!,
    }),
  });
}

/** Throws `data-invalid` if all rows are one group. */
function groupsOf(
  { schema, groupColumn }: ColumnTableSpec,
  { keys: [cells], hashes }: TableColumns,
  isIndependent: boolean,
): Pick<Dataset, 'groups' | 'decisions'> {
  if (groupColumn === undefined)
    return { decisions: [decisionOnGroups(noGroups, 'Each row is held out by itself.')] };
  const column = schema.columns[groupColumn]!;
  const keys = groupKeysOf(column, cells!, (row) => (isIndependent ? hashes[row]! : row));
  const { size } = new Set(keys);
  if (size === 1 && !isIndependent)
    refuseData(
      `--group-by ${column.name}: all rows are one group, so none can be held out. Give another column, or none.`,
    );
  const more = isIndependent
    ? 'Epsilon protects a row, and not a whole group.'
    : `There are ${size} groups.`;
  const summary = `The rows with the same ${quoted(column.name)} are a group, which is held out whole. ${more}`;
  return { groups: { keys }, decisions: [decisionOnGroups(column.name, summary)] };
}

/** The words that join the SHA-256 of a table's files, since its layout is not the plain one. */
function variantsOfLayout({ format: { layout } }: Table): string[] {
  if (layout?.beginsLikeNames) return ['with the first row'];
  return layout?.areNumbered || layout?.hasUnits ? ['without names and units'] : [];
}

/** Whether a column has categories with more digits than float64 holds. */
const hasLongCodes = ({ field }: TableColumn): boolean =>
  field.names?.some((name) => /^-?[\d.]{16,}$/.test(name)) === true;

function variantsOfColumns(
  table: Table,
  { schema, alsoHashed, totals }: ColumnTableSpec,
  { columns }: TableColumns,
): string[] {
  // Reasons are for people, and neither doubts about other rows nor how synthetic rows are written
  // change a sample. A run with `isUtc` had these samples before it had that key. Parsing puts the
  // keys into one order, however the schema was stored.
  const unhashed = ['why', 'reason', 'separator', 'dayPattern', 'isUtc', 'isMonthFirstWithPoints'];
  const ofSchema = JSON.stringify(tableSchema.parse(schema), (name, value: unknown) =>
    unhashed.includes(name) ? undefined : value,
  );
  return [
    ...(alsoHashed === 'units' ? ['without units'] : []),
    ...(alsoHashed === 'schema' ? [ofSchema] : variantsOfLayout(table)),
    ...(totals?.isLeftOut ? ['without totals'] : []),
    ...(columns.some(({ hasOddNumbers }) => hasOddNumbers) ? ['with all numbers'] : []),
    ...(isParquet(table.path) && columns.some(hasLongCodes) ? ['with exact integers'] : []),
    ...(table.variants ?? []),
  ];
}

/**
 * Reads the test split. Its categories keep the numbers that they have in training: `known`, by
 * field. `earlier`: the training rows of a time series.
 */
async function testDataset(
  table: Table,
  spec: ColumnTableSpec,
  known: ReadonlyMap<string, readonly string[] | undefined>,
  earlier: TimedRows | undefined,
): Promise<Dataset> {
  const { columns: found, totalsLine, doubts = [] } = spec.test!;
  const adapted = (column: ColumnSchema, at: number): ColumnSchema => {
    const { decimal, dateOrder } = found[at]!;
    return {
      ...column,
      decimal,
      ...(column.type === 'number' && table.separator !== undefined && { hasBothMarks: true }),
      ...(dateOrder && { dateOrder, isOrderByMark: undefined }),
    };
  };
  const columns = spec.schema.columns.map(adapted);
  const schema = { ...spec.schema, columns };
  const names = fieldNames(columns);
  const wanted = columns.flatMap((column, at) => {
    const { index } = found[at]!;
    const categories = known.get(names[at]!);
    return column.role === 'ignored' || index === -1 ? [] : [{ schema: column, index, categories }];
  });
  // The model needs no column that it does not read, but the baseline of a time series does.
  const lacking = timeColumnsOf(spec).find((at) => found[at]!.index === -1);
  const keyed = lacking === undefined ? timeColumnsOf(spec).map((at) => found[at]!.index) : [];
  const learned = readAs(
    table,
    columns,
    found.map(({ index }) => index),
  );
  const read = await readColumns(
    withoutLine(learned, totalsLine),
    wanted,
    schema.maximumCategories,
    {
      keyed,
    },
  );
  checkTarget(table, read);
  if (read.count === 0) refuseUnanswered(table, schema, 'has no values in the column');
  checkInputsRead(table, read);
  const { timeOrder } = spec;
  const ownOrder = timeOrder && {
    ...timeOrder,
    reading: adapted(timeOrder.reading, timeOrder.column),
  };
  const last =
    ownOrder && findTestLastValues(table, ownOrder, read, earlier, columns[lacking ?? -1]);
  const dataset = fieldsOf(table, schema, read, [], last?.values);
  const notes = [...remarksOn(table, schema, read), ...doubts];
  if (totalsLine !== undefined) notes.push(decisionOnTotals(table, totalsLine, false).summary);
  if (last?.note !== undefined) notes.push(last.note);
  return { ...dataset, notes };
}

/** The last values of a test split's rows. `lacking`: a column of the order that the table lacks. */
function findTestLastValues(
  { path }: Table,
  timeOrder: NonNullable<ColumnTableSpec['timeOrder']>,
  read: TableColumns,
  earlier: TimedRows | undefined,
  lacking: ColumnSchema | undefined,
): { readonly values: (number | undefined)[]; readonly note?: string } {
  if (lacking !== undefined)
    return {
      values: Array.from({ length: read.count }),
      note: `${path} has no column ${quoted(lacking.name)}, by which the run orders its rows in time, so no row has a last value for the baseline.`,
    };
  return {
    values: findLastValues(timedRowsOf(timeOrder, read), earlier),
    ...(earlier === undefined && {
      note: `The run's table has moved or changed, so the first row of each series in ${path} has no last value for the baseline.`,
    }),
  };
}

/**
 * Makes a field of each column that was read. Recipes that read one of the others are told why it
 * was left out. `lastValues`: those of a time series' target, which become one more field.
 */
function fieldsOf(
  table: Origin,
  schema: TableSchema,
  read: TableColumns,
  margins: readonly (number | undefined)[] = [],
  lastValues?: readonly (number | undefined)[],
): Dataset {
  const { path } = table;
  const names = new Map(
    fieldNames(schema.columns).map((name, index) => [schema.columns[index]!, name]),
  );
  const marginOf = new Map(schema.columns.map((column, index) => [column, margins[index]]));
  const lastValueField = fieldNames([...schema.columns, { name: 'last value' }]).at(-1)!;
  const columns = read.columns.flatMap(({ schema: column, field, values }) => {
    const name = names.get(column)!;
    const margin = marginOf.get(column);
    const known = {
      name,
      path,
      ...(name !== column.name && { storedName: column.name }),
      ...(margin !== undefined && { margin }),
      ...(column.role === 'target' && { isTarget: true as const }),
    };
    if (column.role !== 'target' || lastValues === undefined)
      return columnInMemory({ ...field, ...known }, path, values);
    const missing = field.names === undefined ? NaN : -1;
    return [
      columnInMemory({ ...field, ...known, lastValueField }, path, values),
      columnInMemory(
        { ...field, name: lastValueField, path, missing: { line: 0, count: 0 } },
        path,
        values.map((_, row) => lastValues[row] ?? missing),
      ),
    ];
  });
  const unusable = schema.columns
    .filter(({ role }) => role === 'ignored')
    .map((column) => ({
      name: names.get(column)!,
      reason: `${path}: the column ${quoted(column.name)} ${column.why}.`,
    }));
  if (columns.length === 0) refuseData(unusable[0]!.reason);
  return { ...datasetOf(table, columns), unusable };
}

function datasetOf({ path, stamp, computeSha256 }: Origin, columns: readonly Column[]): Dataset {
  const count = columns[0]!.file.size / fieldBytes(columns[0]!.field);
  return {
    ...fileDataset({ source: `the table ${path}`, count, columns }),
    stamp,
    computeSha256,
  };
}
