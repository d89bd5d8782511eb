/** Makes the spec of a table from what a former release has stored, and the rules that it had. */
import { z } from 'zod';
import { asRefusal } from '../common/refuse-data.ts';
import { sniffTable } from '../rows/infer-format.ts';
import { readTable } from '../rows/read-table.ts';
import type { TableFiles, TableSpec } from '../specs/tables.ts';
import { inferColumns, inferPixels, type TableRequest } from '../tables/infer-table.ts';
import { type FormerRun, storedValue } from './former-rules.ts';
import { knownTableOf, tableRulesOf } from './known-data.ts';
import { asStored } from './stored-data.ts';

/**
 * What the run has not stored is inferred by its rules. So is what no longer fits the file, which
 * is then other data, as its SHA-256 will show. Throws `data-invalid`.
 */
export async function upgradeTable(
  run: FormerRun,
  files: TableFiles,
  request: TableRequest,
): Promise<TableSpec> {
  const rules = tableRulesOf(run);
  const { schema, layout, isLabelLast = false } = knownTableOf(run);
  const sniffed = await sniffTable(files.train, schema?.sheet ?? request.table?.sheet, rules);
  const read =
    layout && (await readTable(files.train, { ...sniffed.format, layout }).catch(asRefusal));
  const stored = read instanceof Error ? undefined : read;
  const table = stored ?? sniffed;
  if (schema === undefined) {
    const furtherColumns = storedValue(run, 'further columns', z.array(z.int())) ?? [];
    // A run that has stored a layout, and no columns, has read pixels.
    if (stored) return { kind: 'pixel-table', ...stored.format, furtherColumns, isLabelLast };
    const pixels = await inferPixels(table, furtherColumns, request, rules);
    if (pixels !== undefined) return pixels;
  }

  const known = schema?.columns.length === table.names.length ? schema : undefined;
  return inferColumns(table, files, asStored(run, request), rules, known);
}
