/** Makes the spec of a table from what a former release has stored, and the rules that it had. */
import { z } from 'zod';
import { asRefusal } from '../common/refuse-data.ts';
import { sniffTable } from '../tables/infer-format.ts';
import type { TableRules } from '../tables/infer-rules.ts';
import { inferColumns, inferPixels, type TableRequest } from '../tables/infer-table.ts';
import { readTable } from '../tables/read-table.ts';
import { type KnownTable, type TableFiles, tableLayout, type TableSpec } from '../tables/spec.ts';
import { tableSchema } from '../tables/table-schema.ts';
import { type FormerRun, keeps, storedValue } from './former-rules.ts';
import { asStored, type StoredData } from './stored-data.ts';

export function tableRulesOf(run: StoredData | undefined): TableRules {
  return {
    findsTablesInText: !keeps(run, 'missesTablesInText'),
    findsSpaces: !keeps(run, 'missesSpaces'),
    findsNumberedNames: !keeps(run, 'takesNamesForData'),
    findsSparseUnits: !keeps(run, 'missesSparseUnits'),
    findsRepeatedWords: !keeps(run, 'takesWordsForNames'),
    keepsRowsWhole: !keeps(run, 'cutsRows'),
    // Runs of 0.9.0 have the edition of new runs, and differ from them by having no spec.
    findsLongRows: run === undefined || run.spec !== undefined,
    checksPixelNames: !keeps(run, 'takesAllForPixels'),
    findsLastLabel: !keeps(run, 'missesLastLabel'),
    readsPixelNames: run === undefined || run.spec !== undefined,
    stripsUnits: !keeps(run, 'takesUnitsForWords'),
    findsCodes: !keeps(run, 'roundsCodes'),
    dropsTotals: !keeps(run, 'learnsTotals'),
  };
}

/** What a run of any release knows of its table without the files. Empty for other data. */
export function knownTableOf(run: StoredData | undefined): KnownTable {
  const reader = run?.spec?.reader;
  if (reader?.kind === 'pixel-table') return { ...reader, pixels: run?.spec?.pixels?.[0] };
  if (reader !== undefined) return reader.kind === 'table' ? reader : {};
  return {
    schema: storedValue(run, 'columns', tableSchema),
    layout: storedValue(run, 'table layout', tableLayout),
    isLabelLast: run?.decisions.some(({ topic }) => topic === 'pixel label'),
  };
}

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
