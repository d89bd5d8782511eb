/** Reads the splits, classes, captions and groups of sample files from where a spec says. */
import { join } from 'node:path';
import { checkReadable, folderOf, type ListedFile } from '../common/file-list.ts';
import { shortList } from '../common/refuse-data.ts';
import { present } from '../common/wording.ts';
import type { LayoutSpec, SplitSource } from '../specs/layouts.ts';
import { captionsOf } from './captions.ts';
import type { FileInventory } from './file-inventory.ts';
import { classesOf, type LabelMap, labelsOf, testLabelsOf } from './labels.ts';
import { type Grouping, groupingOf } from './sample-groups.ts';
import { createClassIndex, type SampleSet } from './sample-set.ts';
import { type Samples, splitOf, trainingSplitOf } from './splits.ts';

/** A split as its layout gives it. */
export interface LaidOutSplit {
  readonly set: SampleSet;
  /** All samples of the split, also those without a label. */
  readonly all: Samples;
  /** The samples that are read, with their names below `--data`. */
  readonly read: readonly ListedFile[];
  readonly labels: LabelMap;
}

export interface Layout {
  readonly train: LaidOutSplit;
  readonly test: LaidOutSplit | undefined;
  readonly classes: readonly string[];
  /** The share of the training split that is held out. */
  readonly holdOut: number | undefined;
  readonly grouping: Grouping | undefined;
}

/** `givenHoldOut`: `--hold-out`. Throws `data-invalid`. */
export function readLayout(
  { list, all }: FileInventory,
  spec: LayoutSpec,
  givenHoldOut: number | undefined,
): Layout {
  checkReadable(list);
  const { train: trainSource, test: testSource, setAside } = spec.splits;
  const training = trainingSplitOf(all, trainSource, [testSource ?? [], setAside].flat());
  const trained = labelsOf(training, spec.labels);
  const classes = classesOf(trained, spec.labels);
  const train = layOut(training, trainSource, trained, spec, classes);
  const test = testSource && readTestSplit(all, testSource, spec, classes);
  const holdOut = shareHeldOut(all, test !== undefined, givenHoldOut);
  const grouping =
    holdOut === undefined
      ? undefined
      : groupingOf({ ...training, samples: train.read }, spec.groupBy);
  const set = { ...train.set, groups: grouping?.keys };
  return { train: { ...train, set }, test, classes, holdOut, grouping };
}

/** The share that is held out: that of `--hold-out`, or the default of data without a test split. */
export const shareHeldOut = (
  { kind }: Samples,
  hasTestSplit: boolean,
  holdOut: number | undefined,
): number | undefined => holdOut ?? (hasTestSplit ? undefined : kind.defaultHoldOut);

type Sources = Pick<LayoutSpec, 'labels' | 'testLabels' | 'captions'>;

/** Undefined if it has no samples that can be read. */
export function readTestSplit(
  all: Samples,
  source: SplitSource,
  sources: Sources,
  classes: readonly string[],
): LaidOutSplit | undefined {
  const samples = splitOf(all, source);
  const test = layOut(samples, source, testLabelsOf(samples, sources, classes), sources, classes);
  return test.read.length === 0 ? undefined : test;
}

/** Puts a split together. Where there are classes, samples without one are left out. */
function layOut(
  split: Samples,
  source: SplitSource,
  labels: LabelMap,
  sources: Sources,
  classes: readonly string[],
): LaidOutSplit {
  const hasLabels = sources.labels !== 'none';
  const read = hasLabels ? split.samples.filter((file) => labels.has(file)) : split.samples;
  const prefix = prefixOf(source, read);
  const directory = prefix === '' ? split.path : join(split.path, prefix.slice(0, -1));
  const { added, missing } = compareClasses(labels, classes);
  const numberOf = createClassIndex([...classes, ...added]);
  const captions = captionsOf(split, sources.captions);
  const areFolders =
    sources.labels === 'folders' &&
    read.every((file) => folderOf(file.name).includes(`${labels.get(file)}/`));
  const notes = present([
    missing.length > 0 && `${directory} has no samples of these classes: ${shortList(missing)}.`,
    added.length > 0 &&
      `${directory} has classes that the training split lacks, numbered after its own: ${shortList(added)}.`,
  ]);
  const set: SampleSet = {
    directory,
    prefix,
    files:
      prefix === ''
        ? read
        : read.map((file) => ({ ...file, name: file.name.slice(prefix.length) })),
    labels: hasLabels
      ? { classes, numbers: read.map((file) => numberOf(labels.get(file)!)), areFolders }
      : undefined,
    captions: captions.size === 0 ? undefined : read.map((file) => captions.get(file) ?? []),
    notes,
  };
  return { set, all: split, read, labels };
}

/** The folder of a split with a '/' at the end, if its samples are named so, or else ''. */
function prefixOf(source: SplitSource, samples: readonly ListedFile[]): string {
  const prefix = 'folder' in source && source.folder !== '' ? `${source.folder}/` : '';
  return samples.every(({ name }) => name.startsWith(prefix)) ? prefix : '';
}

/** The classes that a split has beyond those of the training split, and those that it lacks. */
function compareClasses(
  labels: LabelMap,
  classes: readonly string[],
): Record<'added' | 'missing', string[]> {
  const own = [...new Set(labels.values())].toSorted();
  const indexInTraining = createClassIndex(classes);
  const indexInOwn = createClassIndex(own);
  return {
    added: own.filter((name) => indexInTraining(name) < 0),
    missing: classes.filter((name) => indexInOwn(name) < 0),
  };
}
