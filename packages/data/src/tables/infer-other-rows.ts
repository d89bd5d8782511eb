/**
 * Reads rows that people have written, in a file or in a form, whose decimal marks and dates may be
 * those of another country than in training. It also runs in a browser.
 */
import { refuseData } from '../common/refuse-data.ts';
import type { ModelSample } from '../loading/new-samples.ts';
import { readingOf } from './form-fields.ts';
import { withDateOrdersOf } from './infer-date-orders.ts';
import { withMarksOf } from './infer-decimal-marks.ts';
import { type ModelColumn, type NewRows, readNewRows } from './new-rows.ts';
import type { ColumnSource } from './table-columns.ts';

/** Like `readNewRows`. `separator`: that of the table that the model was trained on. */
export async function readOtherRows(
  table: ColumnSource,
  stored: readonly ModelColumn[],
  positions: readonly number[],
  separator: string | undefined,
): Promise<NewRows & { readonly hasDecimalComma: boolean }> {
  const columns = await adaptColumns(table, stored, positions, separator);
  const rows = await readNewRows(table, columns, positions);
  return { ...rows, hasDecimalComma: columns.some(({ schema }) => schema.decimal === ',') };
}

/** Gives the model's columns the decimal marks and the orders of dates that the table has. */
async function adaptColumns(
  table: ColumnSource,
  stored: readonly ModelColumn[],
  positions: readonly number[],
  separator: string | undefined,
): Promise<ModelColumn[]> {
  const marked = await withMarksOf(
    table,
    stored.map((column) => column.schema),
    positions,
    separator,
  );
  const schemas = await withDateOrdersOf(table, marked, positions);
  return stored.map((column, index) => ({ ...column, schema: schemas[index]! }));
}

interface FormRow extends Pick<ModelSample, 'values'>, Pick<NewRows, 'warnings'> {
  /** How each number and date was read. */
  readonly readings: readonly string[];
}

/**
 * Reads the fields of a form, one for each column, as a table of one row that has the `separator`
 * of training. Throws `data-invalid` as `readNewRows` and `readingOf` do, and for an empty form.
 */
export async function readForm(
  columns: readonly ModelColumn[],
  fields: readonly string[],
  separator: string | undefined,
): Promise<FormRow> {
  // A category is chosen from a list, and its name may end with a space.
  const cells = fields.map((text, at) =>
    columns[at]!.categories.includes(text) ? text : text.trim(),
  );
  if (cells.every((cell) => cell === '')) refuseData('The form is empty. Fill in what you know.');
  const table = {
    path: 'The form',
    names: columns.map(({ schema }) => schema.name),
    separator: separator ?? ',',
    maximumRows: 1,
    portions: () => [[{ line: 1, cells }]],
    locationOf: () => 'its field',
  };
  const positions = [...cells.keys()];
  const adapted = await adaptColumns(table, columns, positions, separator);
  const readings = adapted.flatMap((column, at) =>
    column.schema.type === 'category' || cells[at] === '' ? [] : readingOf(column, cells[at]!),
  );
  const { batches, warnings } = await readNewRows(table, adapted, positions);
  const { value } = await batches(1).next();
  return { values: (value as { readonly sample: ModelSample }).sample.values, warnings, readings };
}
