/** Adds to a spec how the test split's own tables are read. */
import type { DataRequest } from '../common/data-request.ts';
import { isTextTable } from '../common/file-kinds.ts';
import { asRefusal } from '../common/refuse-data.ts';
import type { TableRules } from '../tables/infer-rules.ts';
import { inferTestTable } from '../tables/infer-test-table.ts';
import { sha256OfFiles } from '../tables/table.ts';
import { inferFormats } from '../text/infer-text.ts';
import { fieldIn } from '../text/text-dataset.ts';
import type { DataPlan } from './find-files.ts';
import { type FoundSplits, textsOfSplit } from './find-splits.ts';
import type { DatasetSpec, ReaderSpec } from './spec.ts';

/**
 * Guesses only if the spec does not describe these files yet: they are new, or have been replaced.
 * If they cannot be read, the plan has a refusal in their place, since training does not need them.
 */
export async function withTestFiles(
  plan: DataPlan,
  request: Pick<DataRequest, 'table'>,
  rules: TableRules,
): Promise<DataPlan> {
  const { spec, found } = plan;
  if (found.kind !== 'splits' || spec.holdOut !== undefined) return plan;
  try {
    const reader = await withTestFormats(spec, found, request, rules);
    return { ...plan, spec: { ...spec, reader } };
  } catch (error) {
    return { ...plan, found: { ...found, test: { refusal: asRefusal(error).message } } };
  }
}

/** Returns the spec's reader, with its `test` if that split has tables of its own. */
async function withTestFormats(
  { reader, fields }: DatasetSpec,
  found: FoundSplits,
  request: Pick<DataRequest, 'table'>,
  rules: TableRules,
): Promise<ReaderSpec> {
  if ('refusal' in found.test) return reader;
  const { format, paths, isOfSplit } = found.test;
  const areTables =
    (reader.kind === 'table' || reader.kind === 'pixel-table') && format === 'table';
  const areTexts = (reader.kind === 'text' || reader.kind === 'chats') && isOfSplit;
  if (!areTables && !(areTexts && paths.some(isTextTable))) return reader;
  const sha256 = await sha256OfFiles(paths);
  if (reader.test?.sha256 === sha256) return reader;
  if (reader.kind === 'table' || reader.kind === 'pixel-table')
    return inferTestTable(reader, { train: found.train.paths, test: paths }, request, rules);
  const formats = await (reader.kind === 'chats'
    ? inferFormats(paths)
    : inferFormats(paths, fieldIn(textsOfSplit(found, 'test'), fields).from, rules));
  return { ...reader, test: { sha256, formats } };
}
