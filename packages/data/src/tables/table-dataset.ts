/**
 * Tables as data sets. Each column is a field, or each row is a label and the pixels of a square
 * grey image, as in Kaggle's MNIST.
 */
import { stat } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { commandFor, LockstepError, shellWord } from '@lockstep/shared';
import type { DataKind } from '../common/data-kind.ts';
import type { DataRequest, TableChoices } from '../common/data-request.ts';
import { type Dataset, distinguished, fieldBytes } from '../common/dataset.ts';
import { type Column, columnInMemory, fileDataset } from '../common/file-dataset.ts';
import { keeps } from '../common/former-rules.ts';
import { groupByOf, noGroups } from '../common/groups.ts';
import { readsIndependently } from '../common/private-reading.ts';
import { refuseData, shortList, unreadable } from '../common/refuse-data.ts';
import { storedValue } from '../common/understanding.ts';
import { formerColumns, formerMistakes, withFormerSha256 } from '../former/tables.ts';
import { ColumnProfile } from './column-profile.ts';
import { decimalMarksOf, withMarksOf } from './decimal-marks.ts';
import {
  decisionOnTotals,
  decisionsOn,
  decisionsOnLayout,
  layoutTopic,
  remarksOn,
} from './describe-table.ts';
import { type Evidence, inferSchema } from './infer-schema.ts';
import {
  decisionOnFurtherColumns,
  endsWithLabel,
  furtherColumnsTopic,
  guessFurtherColumns,
  hasLastLabel,
  isPixelTable,
  lastLabel,
  readPixels,
  withoutColumns,
} from './pixel-table.ts';
import { privateRulesFor } from './private-columns.ts';
import { readTable } from './read-table.ts';
import { firstRows, forEachRow, identityOf, quoted, refuseTable, type Table } from './table.ts';
import { readColumns, type TableColumns } from './table-columns.ts';
import { groupColumnsOf, groupsOf } from './table-groups.ts';
import { type StoredLayout, storedLayout } from './table-rows.ts';
import {
  fieldNames,
  findColumns,
  namesBy,
  type TableSchema,
  tableSchema,
  targetOf,
} from './table-schema.ts';
import { lineOfTotals, withoutLine } from './totals.ts';

export interface TableOptions extends Pick<
  DataRequest,
  'table' | 'fields' | 'understood' | 'isPrivate' | 'holdOut' | 'groupBy'
> {
  readonly wanted?: DataKind | undefined;
  /** The files of the training split, if the test split is opened. It is read by their schema. */
  readonly training?: readonly string[] | undefined;
  /**
   * The files of the test split, if the training split is opened. A column that they lack is the
   * target.
   */
  readonly test?: readonly string[] | undefined;
  /** The example of answers that a contest has beside its test split. */
  readonly exampleAnswers?: string | undefined;
}

/** The most cells of a table. Each takes 4 bytes of memory. */
const maximumCells = 2 ** 28;

/**
 * The table that was opened last. It is kept as long as it is in use, since a run opens its data
 * several times.
 */
let latest:
  | {
      readonly key: string;
      readonly wanted: DataKind | undefined;
      readonly dataset: WeakRef<Dataset>;
    }
  | undefined;

/** Opens a table: its file, or its shards of Parquet. Throws `data-invalid`. */
export async function openTable(
  paths: readonly string[],
  options: TableOptions = {},
): Promise<Dataset> {
  if (options.training !== undefined)
    return openTestTable(
      paths,
      await openTable(options.training, { ...options, training: undefined, test: paths }),
      options,
    );
  const stored = storedValue(options.understood, 'columns', tableSchema);
  const layout = storedValue(options.understood, layoutTopic, storedLayout);
  const storedFurther =
    options.understood &&
    (storedValue(options.understood, furtherColumnsTopic, z.array(z.int())) ?? []);
  const facts = await Promise.all(
    paths.map((path) => stat(path).catch((cause: unknown) => unreadable(path, cause))),
  );
  const { table: choices = {}, wanted, fields, test } = options;
  const { target, hasTarget, isGenerated, columns, sheet, decimal } = choices;
  const key = JSON.stringify([
    identityOf(paths, facts).stamp,
    options.understood?.reading,
    storedFurther,
    readsIndependently(options),
    stored,
    layout,
    target,
    hasTarget,
    isGenerated,
    options.holdOut !== undefined && [groupByOf(options)],
    columns,
    sheet,
    decimal,
    fields,
    test,
  ]);
  const last = latest?.key === key ? latest.dataset.deref() : undefined;
  // A table of pixels may be one of columns for a recipe of numbers, and the other way round.
  if (
    last !== undefined &&
    wanted !== (schemaOf(last) === undefined ? 'numbers' : 'pictures') &&
    (wanted !== undefined || latest!.wanted === undefined)
  )
    return last;

  const table = await readTable(paths, stored?.sheet ?? sheet, options.understood, layout);
  const { takesAllForPixels, missesLastLabel } = formerMistakes(options.understood);
  // A run that has stored a layout, and no columns, has read pixels.
  const isDecided = layout !== undefined && isDeepStrictEqual(layout, table.layout);
  const isLabelLast = async (): Promise<boolean> =>
    isDecided
      ? hasLastLabel(options.understood!.decisions)
      : !missesLastLabel && endsWithLabel(table);
  // Whoever asks for numbers, or names a target, has a use for further columns.
  const further =
    storedFurther ??
    (wanted === 'numbers' || target !== undefined ? [] : guessFurtherColumns(table));
  const narrow = withoutColumns(table, further);
  const read =
    stored === undefined &&
    (isDecided || (await holdsPixels(narrow, wanted, hasTarget, takesAllForPixels)))
      ? await pixelsOf(table, further, await isLabelLast())
      : await columnsOf(table, stored, options);
  const dataset = { ...read, decisions: [...decisionsOnLayout(table), ...(read.decisions ?? [])] };
  latest = { key, wanted, dataset: new WeakRef(dataset) };
  return dataset;
}

/** The schema by which a data set was read; undefined unless it is a table of columns. */
export const schemaOf = ({ decisions = [] }: Pick<Dataset, 'decisions'>): TableSchema | undefined =>
  storedValue({ reading: 0, decisions }, 'columns', tableSchema);

/** Where the names and rows of a data set's table are; undefined unless it has a layout. */
export const layoutOfRun = ({
  decisions = [],
}: Pick<Dataset, 'decisions'>): StoredLayout | undefined =>
  storedValue({ reading: 0, decisions }, layoutTopic, storedLayout);

async function holdsPixels(
  table: Table,
  wanted: DataKind | undefined,
  hasTarget?: boolean,
  ignoresNames = false,
): Promise<boolean> {
  const [first = refuseTable(table.path, 'it has no rows below its names')] = await firstRows(
    table,
    1,
  );
  return isPixelTable(
    ignoresNames ? { ...table, hasNames: false } : table,
    first,
    wanted,
    hasTarget,
  );
}

async function pixelsOf(
  table: Table,
  further: readonly number[],
  isLabelLast: boolean,
): Promise<Dataset> {
  const columns = await readPixels(withoutColumns(table, further), isLabelLast);
  const dataset = withFormerSha256(datasetOf(table, columns), table, [], undefined);
  if (further.length > 0)
    return {
      ...distinguished(dataset, `without the columns ${further.join()}`),
      decisions: [decisionOnFurtherColumns(table, further)],
    };
  return isLabelLast
    ? { ...distinguished(dataset, 'with the label last'), decisions: [lastLabel] }
    : dataset;
}

async function columnsOf(
  whole: Table,
  stored: TableSchema | undefined,
  options: TableOptions,
): Promise<Dataset> {
  const { table: choices = {}, fields: renames, test = [], understood, holdOut } = options;
  const isIndependent = readsIndependently(options);
  const ofWhole = await profilesOf(whole, choices);
  const totals = lineOfTotals(ofWhole);
  // In a private run, other rows may not decide whether a row is read.
  const dropsTotals = totals !== undefined && !isIndependent && !keeps(understood, 'learnsTotals');
  const table = dropsTotals ? withoutLine(whole, totals) : whole;
  const profiles = dropsTotals ? await profilesOf(table, choices) : ofWhole;
  const contest =
    stored === undefined && choices.hasTarget && test.length > 0
      ? await namesBeside(options, table.sheets?.read)
      : {};
  // A table with other columns than the run began with is other data, as its SHA-256 will show.
  const isSame = stored?.columns.length === table.names.length;
  const rules = isIndependent && !isSame ? await privateRulesFor(table, choices) : undefined;
  const roundsCodes = keeps(understood, 'roundsCodes');
  const evidence = { table, profiles, ...contest, renames, roundsCodes };
  const isGenerated = choices.isGenerated === true && !roundsCodes;
  const decided = isSame ? stored : inferSchema(evidence, { ...choices, isGenerated }, rules);
  const schema = { ...decided, columns: formerColumns(decided.columns, profiles, understood) };
  const wanted = schema.columns.flatMap((column, index) =>
    column.role === 'ignored' ? [] : [{ schema: column, index }],
  );
  const grouping = {
    groupBy: holdOut === undefined ? noGroups : groupByOf(options),
    isIndependent,
  };
  const keyed = groupColumnsOf(evidence, schema, grouping);
  const read = await readColumns(table, wanted, profiles[0]!.rows, schema.maximumCategories, {
    isHashed: isIndependent,
    keyed,
  });
  const grouped = holdOut === undefined ? undefined : groupsOf(schema, keyed, read, grouping);
  const dataset = {
    ...fieldsOf(table, schema, read, rules?.margins),
    groups: grouped?.groups,
    decisions: [
      ...decisionsOn(table, schema, read, profiles),
      ...(totals === undefined ? [] : [decisionOnTotals(table, totals, !dropsTotals)]),
      ...(grouped?.decisions ?? []),
    ],
    ...(isIndependent && {
      expectedCount: profiles[0]!.rows,
      hashOf: (id: number) => read.hashes[id]!,
    }),
  };
  // Only a table that is generated has keys, or takes numbers for dates and codes without a target.
  const isRetyped = schema.columns.some(
    ({ type, role, reason }, index) =>
      reason === 'key' ||
      (!isIndependent && role === 'input' && type !== 'number' && hasOnlyNumbers(profiles[index]!)),
  );
  const isPlain =
    targetOf(schema) === undefined &&
    !isRetyped &&
    [choices.columns, choices.decimal, schema.sheet].every((each) => each === undefined);
  // The same files give other samples by another schema. Its reasons are for people, and how
  // synthetic rows are written changes no sample.
  const variant = JSON.stringify(schema, (name, value: unknown) =>
    ['why', 'reason', 'separator', 'dayPattern'].includes(name) ? undefined : value,
  );
  const identified = isPlain
    ? withFormerSha256(dataset, table, profiles, understood)
    : distinguished(dataset, variant);
  return dropsTotals ? distinguished(identified, 'without totals') : identified;
}

const hasOnlyNumbers = ({ hasPlainNumbers, otherCount }: ColumnProfile): boolean =>
  hasPlainNumbers && otherCount === 0;

async function profilesOf(table: Table, { decimal }: TableChoices): Promise<ColumnProfile[]> {
  const marks = await decimalMarksOf(
    table,
    decimal && { mark: decimal === 'comma' ? ',' : '.', isForced: true },
  );
  const profiles = table.names.map((name, index) => new ColumnProfile(name, marks[index]!));
  const checkSize = (rows: number): void => {
    if (rows * profiles.length > maximumCells)
      refuseTable(
        table.path,
        `it has more than ${maximumCells} cells, which would take 1 GiB of memory. Save fewer rows, or its arrays with numpy.save`,
      );
  };
  checkSize(table.rowCount ?? 0);
  await addRows(table, profiles);
  checkSize(profiles[0]!.rows);
  return profiles;
}

const addRows = (table: Table, profiles: readonly ColumnProfile[]): Promise<void> =>
  forEachRow(table, ({ line, cells }) => {
    for (let index = 0; index < profiles.length; index += 1)
      profiles[index]!.add(cells[index]!, line);
  });

/**
 * The names of the columns in the test split, and in the example of an answer that a contest has
 * beside it.
 */
async function namesBeside(
  { test = [], exampleAnswers }: TableOptions,
  sheet: string | undefined,
): Promise<Pick<Evidence, 'testNames' | 'answerNames'>> {
  return {
    testNames: await namesIn(test, sheet),
    answerNames:
      exampleAnswers === undefined ? undefined : await namesIn([exampleAnswers], undefined),
  };
}

/**
 * The names of a table's columns. Undefined if it cannot be read, which matters only if the run is
 * evaluated on it.
 */
async function namesIn(
  paths: readonly string[],
  sheet: string | undefined,
): Promise<readonly string[] | undefined> {
  try {
    return (await readTable(paths, sheet)).names;
  } catch (error) {
    if (error instanceof LockstepError) return undefined;
    throw error;
  }
}

async function openTestTable(
  paths: readonly string[],
  training: Dataset,
  { table: choices, understood }: TableOptions,
): Promise<Dataset> {
  const table = await readTable(paths, choices?.sheet, understood);
  const schema = schemaOf(training);
  const further = guessFurtherColumns(table);
  const hasPixels = await holdsPixels(
    withoutColumns(table, further),
    'pictures',
    false,
    formerMistakes(understood).takesAllForPixels,
  );
  if (schema === undefined)
    return hasPixels
      ? pixelsOf(table, further, hasLastLabel(training.decisions))
      : refuseData(`${table.path} does not hold pixels, as ${training.source} does.`);
  const names = fieldNames(schema.columns);
  const indexes = findColumns(
    schema.columns.map(({ name }) => name),
    namesBy(schema, table),
  );
  const target = schema.columns.findIndex(({ role }) => role === 'target');
  const refuseUnanswered = (problem: string): never =>
    refuseData(
      `${table.path} ${problem} ${quoted(schema.columns[target]!.name)}, so the model's answers cannot be checked on it. Evaluate on a share of the training rows instead: --hold-out 0.1. After training, '${commandFor('coordinator')} predict --data ${shellWord(table.path)}' answers for these rows.`,
    );
  if (indexes[target] === -1) refuseUnanswered('has no column');
  const columns = await withMarksOf(
    table,
    schema.columns,
    indexes,
    keeps(understood, 'roundsCodes') ? undefined : layoutOfRun(training)?.separator,
  );
  const wanted = columns.flatMap((column, at) => {
    const categories = training.fields.find(({ name }) => name === names[at])?.names;
    return column.role === 'ignored' || indexes[at] === -1
      ? []
      : [{ schema: column, index: indexes[at]!, categories }];
  });
  if (wanted.length === 0)
    refuseData(
      `${table.path} has none of the columns of ${training.source}, but ${shortList(table.names)}.`,
    );
  const profiles = table.names.map((name, index) => {
    const { decimal = '.' } = columns[indexes.indexOf(index)] ?? {};
    return new ColumnProfile(name, { decimal, isCertain: true });
  });
  await addRows(table, profiles);
  const totals = keeps(understood, 'learnsTotals') ? undefined : lineOfTotals(profiles);
  const rows = totals === undefined ? table : withoutLine(table, totals);
  const read = await readColumns(rows, wanted, profiles[0]!.rows, schema.maximumCategories);
  if (read.count === 0) refuseUnanswered('has no values in the column');
  const dataset = fieldsOf(table, { ...schema, columns }, read);
  return totals === undefined
    ? dataset
    : { ...dataset, notes: [...dataset.notes!, decisionOnTotals(table, totals, false).summary] };
}

/**
 * Makes a field of each column that was read. Recipes that read one of the others are told why it
 * was left out.
 */
function fieldsOf(
  table: Table,
  schema: TableSchema,
  read: TableColumns,
  margins: readonly (number | undefined)[] = [],
): Dataset {
  const { path } = table;
  const names = new Map(
    fieldNames(schema.columns).map((name, index) => [schema.columns[index]!, name]),
  );
  const columns = read.columns.map(({ schema: column, field, values }) => {
    const name = names.get(column)!;
    const margin = margins[schema.columns.indexOf(column)];
    const known = {
      name,
      path,
      ...(name !== column.name && { storedName: column.name }),
      ...(margin !== undefined && { margin }),
      ...(column.role === 'target' && { isTarget: true as const }),
    };
    return columnInMemory({ ...field, ...known }, path, values);
  });
  const unusable = schema.columns
    .filter(({ role }) => role === 'ignored')
    .map((column) => ({
      name: names.get(column)!,
      reason: `${path}: the column ${quoted(column.name)} ${column.why}.`,
    }));
  if (columns.length === 0) refuseData(unusable[0]!.reason);
  return { ...datasetOf(table, columns), unusable, notes: remarksOn(table, schema, read) };
}

function datasetOf({ path, stamp, computeSha256 }: Table, columns: readonly Column[]): Dataset {
  const count = columns[0]!.file.size / fieldBytes(columns[0]!.field);
  return {
    ...fileDataset({ source: `the table ${path}`, count, files: [], columns }),
    stamp,
    computeSha256,
  };
}
