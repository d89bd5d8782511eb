/** Opens a split of a data set as its spec says. Nothing that this file imports guesses. */
import { openChats } from '../chats/chat-dataset.ts';
import { withClassOrder, withNamedCategories } from '../common/class-order.ts';
import type { ReadOptions } from '../common/data-request.ts';
import type { Dataset, Split } from '../common/dataset.ts';
import { checkGroupBy } from '../common/groups.ts';
import { independentReading } from '../common/private-reading.ts';
import { asRefusal, refuseData } from '../common/refuse-data.ts';
import { withGroupsOfField, withHeldOut, withNames } from '../common/selection.ts';
import { readsCaptions } from '../images/caption-field.ts';
import { type ImageSets, openImages } from '../images/image-dataset.ts';
import { openSampleArrays } from '../images/sample-arrays.ts';
import { withClassLabels } from '../labels/class-labels.ts';
import { openMedia } from '../media/media-dataset.ts';
import { describePairs } from '../pairs/describe-pairs.ts';
import { openPairs } from '../pairs/pair-dataset.ts';
import type { PairsSpec } from '../pairs/spec.ts';
import { withPixels } from '../pixels/read-pixels.ts';
import { hasOwnTestRows, openTable } from '../tables/table-dataset.ts';
import { openText } from '../text/text-dataset.ts';
import type { OpenOptions } from '../text/token-file.ts';
import type { DataPlan, DataUse, FoundSamples } from './find-files.ts';
import type { FoundPairs } from './find-pairs.ts';
import { filesOfSplit, type FoundSplits, textsOfSplit } from './find-splits.ts';
import { openArrays } from './readers.ts';
import type { DatasetSpec, PairFiles } from './spec.ts';

/**
 * Opens the split `plan.split`. Throws `data-invalid`, or `disk` if text has too many tokens for
 * memory, and they cannot be written.
 */
export async function openDataset(plan: DataPlan, opening: OpenOptions = {}): Promise<Dataset> {
  const { spec, found } = plan;
  const dataset = await (found.kind === 'samples'
    ? openSampleFiles(plan, found, opening)
    : found.kind === 'pairs'
      ? openPairFiles(plan, found)
      : openSplitFiles(plan, found, opening));
  const decisions = [
    ...found.decisions,
    ...(dataset.decisions ?? []),
    ...(spec.isIndependent ? [independentReading] : []),
  ];
  if (plan.split === 'train') checkGroupBy(spec, { ...dataset, decisions });
  return { ...dataset, decisions };
}

/** The split whose files are read: with `--hold-out`, both are parts of the training split. */
const splitOnDisk = ({ spec, split }: DataPlan): Split =>
  spec.holdOut === undefined ? split : 'train';

function readOptionsOf(
  { fields, holdOut, isPrivate, isIndependent }: DatasetSpec,
  { path, split, recipe, tokenizer, packing }: DataUse,
): ReadOptions {
  return { path, split, recipe, tokenizer, packing, fields, holdOut, isPrivate, isIndependent };
}

async function openSampleFiles(
  plan: DataPlan,
  found: FoundSamples,
  opening: OpenOptions,
): Promise<Dataset> {
  const { spec } = plan;
  const { reader } = spec;
  if (reader.kind === 'media')
    return renamed(await openMedia(reader, found, readOptionsOf(spec, plan), opening), spec);
  const set =
    found[splitOnDisk(plan)] ??
    refuseData(
      `${plan.path} has no test split. Hold out a share of the samples: --hold-out 0.1; or name one with --splits test=FOLDER.`,
    );
  const dataset =
    reader.kind === 'images'
      ? await openImages(
          reader,
          set,
          found as FoundSamples & ImageSets,
          readsCaptions(plan),
          'selection' in plan.spec.files ? plan.spec.files.selection.exclude : undefined,
        )
      : openSampleArrays(set);
  const groups = set.groups && { keys: set.groups, classes: set.labels?.numbers };
  return {
    ...selected({ ...dataset, groups }, plan),
    paths: found.train.files.map(({ path }) => path),
  };
}

async function openPairFiles({ spec, split, path }: DataPlan, found: FoundPairs): Promise<Dataset> {
  const [{ layout, selection }, reader] = [spec.files as PairFiles, spec.reader as PairsSpec];
  const set =
    found[split] ??
    refuseData(
      `${path} has no test split. Hold out a share of the samples: --hold-out 0.1; or name one with --splits test=FOLDER.`,
    );
  const { sides } = layout;
  const source = { path: path!, set, sides, formats: found.formats, excluded: selection.exclude };
  return {
    ...(await openPairs(reader, { ...source, filePixels: found.filePixels[split] })),
    decisions: describePairs(found, layout, reader),
    hasTestSplit: found.test?.isPaired === true,
  };
}

async function openSplitFiles(
  plan: DataPlan,
  found: FoundSplits,
  opening: OpenOptions,
): Promise<Dataset> {
  const { reader } = plan.spec;
  const split = splitOnDisk(plan);
  const isInOneTable = reader.kind === 'pixel-table' && hasOwnTestRows(reader);
  const files = filesOfSplit(found, isInOneTable ? 'train' : split);
  const { format, paths } = files;
  const options = readOptionsOf(plan.spec, plan);
  if (reader.kind === 'text')
    return { ...(await openText(reader, textsOfSplit(found, split), options, opening)), paths };
  if (reader.kind === 'chats')
    return { ...(await openChats(reader, textsOfSplit(found, split), options, opening)), paths };
  if ((reader.kind === 'table' || reader.kind === 'pixel-table') && format === 'table') {
    const tables = { train: found.train.paths, test: split === 'test' ? paths : [] };
    return { ...selected(await openTable(reader, tables, { ...options, split }), plan), paths };
  }
  if (reader.kind === 'arrays' && format !== 'table' && format !== 'text')
    return { ...selected(await openArrays(reader, format, files, split), plan), paths };
  return refuseData(
    `${paths[0]} has a different format from the training split, ${found.train.paths[0]}. Save both in one format.`,
  );
}

/** Applies `--fields`, reads pixels and classes, and gives the classes an earlier run's order. */
function renamed(dataset: Dataset, { fields, pixels, labels, classOrder }: DatasetSpec): Dataset {
  const named = fields === undefined ? dataset : withNames(dataset, fields);
  const read = pixels === undefined ? named : withPixels(named, pixels);
  return withClassOrder(labels === undefined ? read : withClassLabels(read, labels), classOrder);
}

/** Renames fields, and takes the plan's split if a share is held out. */
function selected(dataset: Dataset, { spec, split, recipe }: DataPlan): Dataset {
  const { holdOut, groupBy, isPrivate, isIndependent } = spec;
  const named = withGroupsOfField(
    renamed(dataset, spec),
    holdOut === undefined ? undefined : groupBy,
  );
  const read = isPrivate && recipe !== undefined ? withNamedCategories(named, recipe) : named;
  return holdOut === undefined ? read : withHeldOut(read, holdOut, split, isIndependent);
}

/**
 * Whether the data is known to have a test split that evaluations can read. Decodes no image,
 * tokenizes no text, and asks no data module, whose code may download the split.
 */
export async function hasTestSplit(plan: DataPlan): Promise<boolean> {
  const { spec, found } = plan;
  // Of text and media without a test split, a share is held out.
  if (spec.holdOut !== undefined || ['text', 'chats', 'media'].includes(spec.reader.kind))
    return true;
  if (found.kind !== 'splits') return found.test !== undefined;
  if (spec.files.kind === 'mnist') return true;
  if (found.train.format === 'module') return false;
  // Only its content tells whether an .npz file has the split, or a table the column that is
  // predicted.
  const test = await openSplitFiles({ ...plan, split: 'test' }, found, {}).catch(asRefusal);
  if (test instanceof Error) return false;
  test.close();
  return true;
}
