/** Opens a split of a data set as its spec says, without any guess. */
import type { Dataset } from '../common/dataset.ts';
import { checkGroupBy, groupsTopic } from '../common/groups.ts';
import { independentReading } from '../common/private-reading.ts';
import { asRefusal, refuseData } from '../common/refuse-data.ts';
import type { OpenOptions } from '../text/token-file.ts';
import type { DataPlan } from './found.ts';
import { loadReader } from './readers.ts';

/** Why a run whose spec `hasLearnedTest` has no held-out scores. */
export const learnedTestRefusal =
  'The data was split differently when this run began, or in a run that it began from, so the model has trained on samples that are now held out, and scores on them would be too good. For held-out scores, start a new run without --init-from, or give coordinator evaluate other samples with --data.';

/**
 * Opens the split `plan.split`. Throws `data-invalid`, or `disk` if text has too many tokens for
 * memory, and they cannot be written.
 */
export async function openDataset(plan: DataPlan, opening: OpenOptions = {}): Promise<Dataset> {
  const { spec, found } = plan;
  if (spec.hasLearnedTest && plan.split === 'test') refuseData(learnedTestRefusal);
  const dataset = await (await loadReader(spec.reader.kind)).open(spec.reader, plan, opening);
  // A table knows its groups, whether or not rows are set aside.
  const usesGroups =
    spec.reader.kind !== 'table' || (spec.holdOut ?? spec.validation) !== undefined;
  const decisions = [
    ...found.decisions,
    ...(dataset.decisions ?? []).filter(({ topic }) => topic !== groupsTopic || usesGroups),
    ...(spec.isPrivate ? [independentReading] : []),
  ];
  // Only the recipe tells whether a table has a validation split.
  const isUndecided = spec.reader.kind === 'table' && plan.recipe === undefined;
  if (plan.split === 'train' && !isUndecided) checkGroupBy(spec, { ...dataset, decisions });
  return { ...dataset, decisions, ...(spec.hasLearnedTest && { hasTestSplit: false }) };
}

/** Whether the test split is a share of the training data, and not in files of its own. */
export async function cutsTestSplit({ spec, found }: DataPlan): Promise<boolean> {
  if (spec.holdOut !== undefined) return true;
  const hasTestFiles = found.kind === 'splits' ? found.train.isOfSplit : found.test !== undefined;
  return !hasTestFiles && (await loadReader(spec.reader.kind)).holdsOutByDefault === true;
}

/**
 * Whether the data is known to have a test split that evaluations can read. Decodes no image,
 * tokenizes no text, and asks no data module, whose code may download the split.
 */
export async function hasTestSplit(plan: DataPlan): Promise<boolean> {
  const { spec, found } = plan;
  if (spec.hasLearnedTest) return false;
  if (spec.holdOut !== undefined || (await loadReader(spec.reader.kind)).holdsOutByDefault)
    return true;
  if (found.kind !== 'splits') return found.test !== undefined;
  if (spec.files.kind === 'mnist') return true;
  if (found.train.format === 'module') return false;
  // Only its content tells whether an .npz file has the split, or a table the column that is
  // predicted.
  const test = await openDataset({ ...plan, split: 'test' }).catch(asRefusal);
  if (test instanceof Error) return false;
  test.close();
  return true;
}
