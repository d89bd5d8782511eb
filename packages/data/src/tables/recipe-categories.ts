/** The categories of a training table that is gone, as the recipe of its run names them. */
import type { ReadOptions } from '../common/data-request.ts';
import { refuseData } from '../common/refuse-data.ts';
import { quoted } from '../rows/table.ts';
import type { ColumnSchema } from '../specs/table-schema.ts';
import { isByte, type AllowedLabels } from './pixel-table.ts';
import { fieldNames, findSourceColumn } from './table-schema.ts';

type Options = Pick<ReadOptions, 'recipe' | 'fields'>;

/**
 * The categories of each column that the recipe reads, by the name of the column's field. Throws
 * `data-invalid` if the recipe only counts them.
 */
export function findCategories(
  columns: readonly ColumnSchema[],
  { recipe, fields }: Options,
): ReadonlyMap<string, readonly string[]> {
  const names = fieldNames(columns);
  const categories = new Map<string, readonly string[]>();
  for (const [field, spec] of Object.entries(recipe?.data ?? {})) {
    const { column } = findSourceColumn(field, columns, fields);
    if (column?.type !== 'category') continue;
    if (!('names' in spec) || spec.names === undefined)
      refuseData(
        `The recipe does not name the categories of the column ${quoted(column.name)}, and the run's table, which has them, has moved or changed. Put that table back.`,
      );
    categories.set(names[columns.indexOf(column)]!, spec.names);
  }
  return categories;
}

/** The labels of a table of pixels. Bytes are read as numbers, as they were in training. */
export function findPixelLabels({ recipe }: Options): AllowedLabels {
  const label = recipe?.data?.['label'];
  const names = (label !== undefined && 'names' in label ? label.names : undefined) ?? [];
  return names.every(isByte) ? 'bytes' : names;
}
