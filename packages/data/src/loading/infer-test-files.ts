/** Adds to a spec how the test split's own tables are read. */
import { LockstepError } from '@lockstep/shared';
import type { DataRequest } from '../common/data-request.ts';
import { isTextTable } from '../common/file-kinds.ts';
import type { TableRules } from '../tables/infer-rules.ts';
import { inferTestTable } from '../tables/infer-test-table.ts';
import { describesTestFiles, sha256OfFiles } from '../tables/table.ts';
import { inferFormats } from '../text/infer-text.ts';
import { fieldIn } from '../text/text-dataset.ts';
import type { DataPlan } from './find-files.ts';
import { filesOfSplit, type FoundSplits, textsOfSplit } from './find-splits.ts';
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
  if (found.kind === 'samples' || spec.holdOut !== undefined) return plan;
  try {
    if (!(await hasNewTestTables(spec.reader, found))) return plan;
    return {
      ...plan,
      spec: { ...spec, reader: await inferTestReader(spec, found, request, rules) },
    };
  } catch (error) {
    if (!(error instanceof LockstepError)) throw error;
    return { ...plan, found: { ...found, test: { refusal: error.message } } };
  }
}

/** Whether the test split has tables of its own, of which the spec says nothing. */
async function hasNewTestTables(reader: ReaderSpec, { test }: FoundSplits): Promise<boolean> {
  if ('refusal' in test) return false;
  if (reader.kind === 'table' || reader.kind === 'pixel-table')
    return test.format === 'table' && !(await describesTestFiles(reader, test.paths));
  if (reader.kind !== 'text' && reader.kind !== 'chats') return false;
  return (
    test.isOfSplit &&
    test.paths.some(isTextTable) &&
    !(await describesTestFiles(reader, test.paths))
  );
}

async function inferTestReader(
  { reader, fields }: DatasetSpec,
  found: FoundSplits,
  request: Pick<DataRequest, 'table'>,
  rules: TableRules,
): Promise<ReaderSpec> {
  const { paths } = filesOfSplit(found, 'test');
  if (reader.kind === 'table' || reader.kind === 'pixel-table')
    return inferTestTable(reader, { train: found.train.paths, test: paths }, request, rules);
  if (reader.kind !== 'text' && reader.kind !== 'chats') return reader;
  const formats = await (reader.kind === 'chats'
    ? inferFormats(paths)
    : inferFormats(paths, fieldIn(textsOfSplit(found, 'test'), fields).from, rules));
  return { ...reader, test: { sha256: await sha256OfFiles(paths), formats } };
}
