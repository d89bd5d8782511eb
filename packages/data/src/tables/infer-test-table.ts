/**
 * Infers how the test split of a table is read. It follows the training split's schema, but may
 * have been saved in another way, with its columns in another order.
 */
import { sha256OfFiles } from '../common/file-identity.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import { sniffOtherTable } from '../rows/infer-format.ts';
import { firstRowOf } from '../rows/table.ts';
import type { TableFiles, TableSpec } from '../specs/tables.ts';
import { profileColumns } from './column-profile.ts';
import { refuseUnanswered } from './describe-table.ts';
import { withDateOrdersOf } from './infer-date-orders.ts';
import { withMarksOf } from './infer-decimal-marks.ts';
import {
  holdsPixels,
  inferFurtherColumns,
  inferOtherForm,
  inferPixelColumns,
} from './infer-pixels.ts';
import type { TableRequest } from './infer-table.ts';
import { lineOfTotals } from './infer-totals.ts';
import { withoutColumns } from './pixel-table.ts';
import { findColumns, namesBy, namesOf } from './table-schema.ts';

/** Returns the spec with its `test`, for `files.test`. Throws `data-invalid`. */
export async function inferTestTable(
  spec: TableSpec,
  { train, test: paths = [] }: TableFiles,
  request: Pick<TableRequest, 'table' | 'encoding'>,
): Promise<TableSpec> {
  const table = await sniffOtherTable(paths, request.encoding, request.table?.sheet, spec.sheet);
  await firstRowOf(table);
  const file = { ...table.format, sha256: await sha256OfFiles(paths) };
  const training = ['the training table', ...train.slice(0, 1)].join(' ');
  if (spec.kind === 'pixel-table') {
    const form = await inferOtherForm(table, true);
    if (form !== undefined) return { ...spec, test: { ...file, ...form } };
    const furtherColumns = inferFurtherColumns(table);
    if (!(await holdsPixels(table, furtherColumns, 'pictures')))
      refuseData(`${table.path} does not hold pixels, but ${training} does.`);
    const byName = spec.pixelColumns && {
      pixelColumns: inferPixelColumns(withoutColumns(table, furtherColumns), spec.isLabelLast),
    };
    return { ...spec, test: { ...file, furtherColumns, ...byName } };
  }
  const { schema, layout } = spec;
  const indexes = findColumns(namesOf(schema.columns), namesBy(schema, table));
  if (indexes[schema.columns.findIndex(({ role }) => role === 'target')] === -1)
    refuseUnanswered(table, schema, 'has no column');
  const marked = await withMarksOf(table, schema.columns, indexes, layout?.separator);
  if (marked.every(({ role }, at) => role === 'ignored' || indexes[at] === -1))
    refuseData(
      `${table.path} has none of the columns of ${training}. Its columns are ${shortList(table.names)}.`,
    );
  const marks = table.names.map((_, index) => ({
    decimal: marked[indexes.indexOf(index)]?.decimal ?? ('.' as const),
    isCertain: true,
  }));
  const read = indexes.map((index, at) => (marked[at]!.role === 'ignored' ? -1 : index));
  const dated = await withDateOrdersOf(table, marked, read);
  const columns = dated.map(({ decimal, dateOrder }, at) => ({
    index: indexes[at]!,
    decimal,
    ...(dateOrder !== marked[at]!.dateOrder && { dateOrder }),
  }));
  const totalsLine = lineOfTotals(await profileColumns(table, marks));
  return { ...spec, test: { ...file, columns, totalsLine } };
}
