/**
 * Reads rows that people have written, in a file or in a form, whose decimal marks and dates may be
 * those of another country than in training. It also runs in a browser.
 */
import type { ModelSample } from '../loading/new-samples.ts';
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
  const marked = await withMarksOf(
    table,
    stored.map((column) => column.schema),
    positions,
    separator,
  );
  const schemas = await withDateOrdersOf(table, marked, positions);
  const columns = stored.map((column, index) => ({ ...column, schema: schemas[index]! }));
  const rows = await readNewRows(table, columns, positions);
  return {
    warnings: rows.warnings,
    hasDecimalComma: schemas.some(({ decimal }) => decimal === ','),
    batches: rows.batches,
  };
}

/**
 * Reads the fields of a form, one for each column, as a table of one row that has the `separator`
 * of training. Throws `data-invalid` as `readNewRows` does.
 */
export async function readForm(
  columns: readonly ModelColumn[],
  fields: readonly string[],
  separator: string | undefined,
): Promise<Pick<ModelSample, 'values'> & Pick<NewRows, 'warnings'>> {
  // A category is chosen from a list, and its name may end with a space.
  const cells = fields.map((text, at) =>
    columns[at]!.categories.includes(text) ? text : text.trim(),
  );
  const table = {
    path: 'The form',
    names: columns.map(({ schema }) => schema.name),
    separator: separator ?? ',',
    maximumRows: 1,
    portions: () => [[{ line: 1, cells }]],
    locationOf: () => 'its field',
  };
  const { batches, warnings } = await readOtherRows(table, columns, [...cells.keys()], separator);
  const { value } = await batches(1).next();
  return { values: (value as { readonly sample: ModelSample }).sample.values, warnings };
}
