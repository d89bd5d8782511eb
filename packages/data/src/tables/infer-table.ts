/** Infers the spec of a table from its training split: pixels, or columns with their types. */
import type { DataKind } from '../common/data-kind.ts';
import type { DataRequest, TableChoices } from '../common/data-request.ts';
import { isParquet } from '../common/file-kinds.ts';
import { asRefusal } from '../common/refuse-data.ts';
import { sniffTable } from '../rows/infer-format.ts';
import { readTable } from '../rows/read-table.ts';
import { isOrderInDoubt } from '../rows/table-dates.ts';
import { maximumCells, refuseLargeTable, type Table, withoutLine } from '../rows/table.ts';
import type {
  ColumnTableSpec,
  KnownTable,
  PixelTableSpec,
  TableFiles,
  TableSpec,
} from '../specs/tables.ts';
import type { TableSchema } from '../specs/table-schema.ts';
import { checkTarget } from './check-columns.ts';
import { type ColumnProfile, profileColumns } from './column-profile.ts';
import { withTypesOf } from './earlier-table.ts';
import { areFewWithUnit, hasRaggedZeros } from './infer-column-types.ts';
import { decimalMarksOf } from './infer-decimal-marks.ts';
import type { Evidence } from './infer-evidence.ts';
import { inferGroupColumn } from './infer-groups.ts';
import {
  endsWithLabel,
  holdsPixels,
  inferFurtherColumns,
  inferOtherForm,
  inferPixelColumns,
} from './infer-pixels.ts';
import { contradictingShare, privateRulesFor } from './infer-private-columns.ts';
import { chosenTypes, inferSchema } from './infer-schema.ts';
import { rivalOfTarget } from './infer-target.ts';
import { inferTimeOrder } from './infer-time-order.ts';
import { lineOfTotals } from './infer-totals.ts';
import { withoutColumns } from './pixel-table.ts';
import { cachedAnswer } from './table-cache.ts';
import { readColumns } from './table-columns.ts';
import { targetOf } from './table-schema.ts';

export interface TableRequest extends Pick<
  DataRequest,
  'table' | 'encoding' | 'fields' | 'isPrivate' | 'holdOut' | 'groupBy' | 'recipe'
> {
  readonly wanted?: DataKind | undefined;
  readonly trainedTable?: KnownTable | undefined;
}

/** Of the test split, only the names are looked at: `inferTestTable` adds it. Throws `data-invalid`. */
export async function inferTable(files: TableFiles, request: TableRequest): Promise<TableSpec> {
  const { table, encoding, fields, isPrivate, holdOut, groupBy, wanted, trainedTable } = request;
  // This happens once in a run's life, and depends on its recipe.
  if (trainedTable !== undefined) return examineTable(files, request);
  const paths = [files.train, files.test ?? [], files.exampleAnswers ?? []].flat();
  const options = [files, table, encoding, fields, holdOut !== undefined, groupBy, wanted];
  return cachedAnswer({ paths, options, isPrivate }, () => examineTable(files, request));
}

async function examineTable(files: TableFiles, request: TableRequest): Promise<TableSpec> {
  const table = await sniffTable(
    files.train,
    request.encoding,
    request.trainedTable?.schema?.sheet ?? request.table?.sheet,
  );
  if (request.trainedTable?.schema !== undefined)
    return inferColumns(
      await withTrainedColumns(table, files, request.trainedTable),
      files,
      request,
    );
  // Whoever asks for numbers, or names a target, has a use for further columns.
  const usesAll = request.wanted === 'numbers' || request.table?.target !== undefined;
  const form = usesAll ? undefined : await inferOtherForm(table);
  if (form !== undefined)
    return { kind: 'pixel-table', ...table.format, isLabelLast: false, ...form };
  const further = usesAll ? [] : inferFurtherColumns(table);
  return (await inferPixels(table, further, request)) ?? inferColumns(table, files, request);
}

/** Undefined unless the table holds images beside its `furtherColumns`. */
async function inferPixels(
  table: Table,
  furtherColumns: number[],
  { wanted, table: choices }: TableRequest,
): Promise<PixelTableSpec | undefined> {
  if (!(await holdsPixels(table, furtherColumns, wanted, choices))) return undefined;
  const isLabelLast = await endsWithLabel(table);
  const pixelColumns = inferPixelColumns(withoutColumns(table, furtherColumns), isLabelLast);
  return { kind: 'pixel-table', ...table.format, furtherColumns, isLabelLast, pixelColumns };
}

/** A model that has taken the remarks beside its table for a column needs that layout. */
async function withTrainedColumns(
  table: Table,
  files: TableFiles,
  { layout }: KnownTable,
): Promise<Table> {
  const isWider = layout !== undefined && layout.width > table.names.length;
  return isWider && layout.separator === table.separator
    ? readTable(files.train, { ...table.format, layout })
    : table;
}

/** The columns that were inferred last: a run asks before it has a recipe, and after. */
let latest: { readonly key: string; readonly spec: ColumnTableSpec } | undefined;

/** Infers how the columns of a table are read. Those of a trained model keep their types. */
async function inferColumns(
  table: Table,
  files: TableFiles,
  request: TableRequest,
): Promise<ColumnTableSpec> {
  const { table: { isPreferred: _, ...choices } = {}, fields, isPrivate, holdOut } = request;
  const options = [choices, fields, isPrivate, holdOut !== undefined, request.groupBy];
  const trained = request.trainedTable && [request.trainedTable.schema, request.recipe];
  const key = JSON.stringify([table.stamp, table.format, files, options, trained]);
  if (latest?.key !== key) latest = { key, spec: await examineColumns(table, files, request) };
  return latest.spec;
}

async function examineColumns(
  whole: Table,
  files: TableFiles,
  request: TableRequest,
): Promise<ColumnTableSpec> {
  const { table: choices = {}, fields: renames, isPrivate = false, holdOut, groupBy } = request;
  const { trainedTable, recipe } = request;
  const known =
    trainedTable?.schema?.columns.length === whole.names.length ? trainedTable.schema : undefined;
  const ofWhole = await profilesOf(whole, choices);
  const line = lineOfTotals(ofWhole);
  // In a private run, other rows may not decide whether a row is read.
  const isLeftOut = line !== undefined && !isPrivate;
  const table = isLeftOut ? withoutLine(whole, line) : whole;
  const profiles = isLeftOut ? await profilesOf(table, choices) : ofWhole;
  const contest =
    known === undefined && choices.hasTarget && (await namesBeside(table, files, request.encoding));
  const evidence = { table, profiles, ...contest, renames };
  const votes =
    isPrivate && known === undefined ? await privateRulesFor(table, choices) : undefined;
  const typed = known ?? withTimeUnits(inferSchema(evidence, choices, votes), table);
  const schema = trainedTable && !known ? withTypesOf(typed, recipe?.data ?? {}, renames) : typed;
  const index = schema.columns.findIndex(
    ({ role, type }) => role === 'target' && type === 'number',
  );
  // A run that has begun cannot change its table.
  if (trainedTable === undefined && index >= 0 && profiles[index]!.otherCount > 0) {
    const target = await readColumns(table, [{ schema: schema.columns[index]!, index }]);
    // In a private run, a single row may not decide whether the others are read.
    checkTarget(table, target, isPrivate ? contradictingShare : 0);
  }
  // A run that predicts a column may set rows aside for validation.
  const isSplit = holdOut !== undefined || (choices.hasTarget === true && !isPrivate);
  const groupColumn = isSplit
    ? await inferGroupColumn(evidence, schema, groupBy, isPrivate)
    : undefined;
  // Other rows may not decide a private row's split. Synthetic rows are compared with a random sample.
  const mayBeSeries = !isPrivate && choices.isGenerated !== true;
  const timeOrder =
    isSplit && groupBy === undefined && mayBeSeries
      ? await inferTimeOrder(evidence, schema, groupColumn !== undefined)
      : undefined;
  return {
    kind: 'table',
    ...table.format,
    schema,
    totals: line === undefined ? undefined : { line, isLeftOut },
    ...(timeOrder === undefined ? { groupColumn } : { timeOrder }),
    margins: votes?.margins,
    alsoHashed: alsoHashed(evidence, schema, choices, isPrivate),
    doubts: {
      ...doubtsAbout(schema, profiles),
      ...(known === undefined && findAmbiguousDates(evidence, schema, choices, isPrivate)),
    },
  };
}

/** Names the first column whose order of day and month neither its dates nor `--columns` tell. */
function findAmbiguousDates(
  evidence: Evidence,
  { columns }: TableSchema,
  choices: TableChoices,
  isPrivate: boolean,
): { readonly ambiguousDates: string } | undefined {
  const chosen = chosenTypes(evidence, choices.columns);
  const found = columns.find(({ type, role }, index) => {
    if (type !== 'date' || role === 'ignored' || chosen.get(index)?.startsWith('date-'))
      return false;
    const { dateEvidence, orderedCount, otherCount } = evidence.profiles[index]!;
    // In a private run, a single row may not decide whether the others are read.
    const counted = (count: number): number =>
      isPrivate && count <= contradictingShare * otherCount ? 0 : count;
    if (counted(orderedCount) === 0) return false;
    const { dmy, mdy } = dateEvidence.only;
    return isOrderInDoubt({ ...dateEvidence, only: { dmy: counted(dmy), mdy: counted(mdy) } });
  });
  return found && { ambiguousDates: found.name };
}

/** Notes the units in which the table counts time, so that other files can be converted to them. */
function withTimeUnits(schema: TableSchema, { timeUnits = [] }: Table): TableSchema {
  const columns = schema.columns.map((column, index) =>
    timeUnits[index] === undefined || column.type === 'date'
      ? column
      : { ...column, timeUnit: timeUnits[index] },
  );
  return { ...schema, columns };
}

async function profilesOf(table: Table, { decimal }: TableChoices): Promise<ColumnProfile[]> {
  const checkSize = (rows: number): void => {
    if (rows * table.names.length > maximumCells) refuseLargeTable(table.path);
  };
  // Parquet tells its size before it is read.
  if (isParquet(table.path)) checkSize(table.maximumRows);
  const marks = await decimalMarksOf(table, decimal && (decimal === 'comma' ? ',' : '.'));
  const profiles = await profileColumns(table, marks);
  checkSize(profiles[0]!.rows);
  return profiles;
}

/**
 * The names of the columns in the test split, and in a contest's example of answers. A file that
 * cannot be read has none, which matters only if the run is evaluated on it.
 */
async function namesBeside(
  { format }: Table,
  { test = [], exampleAnswers }: TableFiles,
  encoding: string | undefined,
): Promise<Pick<Evidence, 'testNames' | 'answerNames'>> {
  if (test.length === 0) return {};
  const namesIn = async (paths: readonly string[], sheet?: string) => {
    const table = await sniffTable(paths, encoding, sheet).catch(asRefusal);
    return table instanceof Error ? undefined : table.names;
  };
  return {
    testNames: await namesIn(test, format.sheet),
    answerNames: exampleAnswers === undefined ? undefined : await namesIn([exampleAnswers]),
  };
}

/** Finds what the SHA-256 must cover: the schema, unless the files alone lead to it. */
function alsoHashed(
  { profiles }: Evidence,
  schema: TableSchema,
  choices: TableChoices,
  isPrivate: boolean,
): ColumnTableSpec['alsoHashed'] {
  const hasOnlyNumbers = ({ hasPlainNumbers, otherCount }: ColumnProfile): boolean =>
    hasPlainNumbers && otherCount === 0;
  // Only a table that is generated has keys, or takes numbers for dates and codes without a target.
  const isRetyped = schema.columns.some(
    ({ type, role, reason }, index) =>
      reason === 'key' ||
      (!isPrivate && role === 'input' && type !== 'number' && hasOnlyNumbers(profiles[index]!)),
  );
  const chosen = [targetOf(schema), choices.columns, choices.decimal, schema.sheet];
  if (isRetyped || chosen.some((each) => each !== undefined)) return 'schema';
  const losesUnit = (profile: ColumnProfile, index: number): boolean =>
    areFewWithUnit(profile) && (isPrivate || schema.columns[index]!.type !== 'category');
  return profiles.some(losesUnit) ? 'units' : undefined;
}

function doubtsAbout(
  schema: TableSchema,
  profiles: Evidence['profiles'],
): ColumnTableSpec['doubts'] {
  const { columns } = schema;
  const charactersOf = (isRead: boolean): number =>
    profiles
      .filter((_, index) => (columns[index]!.role !== 'ignored') === isRead)
      .reduce((sum, { characters }) => sum + characters, 0);
  return {
    rivalTarget: rivalOfTarget(schema, profiles)?.name,
    leadingZeros: columns
      .filter(
        ({ type, role }, index) =>
          type === 'number' && role !== 'ignored' && hasRaggedZeros(profiles[index]!),
      )
      .map(({ name }) => name),
    // Identifiers and names are long beside a few numbers, so only much more is worth a warning.
    isMostLeftOut:
      charactersOf(false) > 4 * charactersOf(true) &&
      !columns.some(({ reason }) => reason === 'option' || reason === 'key'),
  };
}
