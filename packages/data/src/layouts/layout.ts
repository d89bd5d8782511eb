/**
 * Understands data with a file for each sample: its splits, classes and captions. Each is what the
 * stored run has, or else what an option says, or else a guess. All three go the same way from
 * there.
 */
import { join } from 'node:path';
import type { DataChoices } from '../common/data-request.ts';
import { type FileList, folderOf, type ListedFile } from '../common/file-list.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import { type Decision, storedValue } from '../common/understanding.ts';
import { type Annotation, type Annotations, findAnnotations } from './annotations.ts';
import {
  type CaptionSource,
  captionSourceSchema,
  captionsNamed,
  captionsOf,
  checkNoLostCaptions,
  guessCaptions,
} from './captions.ts';
import { findCompanions } from './companions.ts';
import {
  onCaptions,
  onCompanions,
  onLabels,
  onOtherFormats,
  onSplits,
  onUnused,
} from './describe-layout.ts';
import { areCaptions, wordsOfName } from './file-names.ts';
import { createFoldersOf } from './folder-names.ts';
import {
  checkNoEmptyClass,
  classesOf,
  guessLabels,
  type LabelMap,
  type LabelSource,
  labelSourceSchema,
  labelsNamed,
  labelsOf,
  withoutFolders,
} from './labels.ts';
import { createClassIndex, type SampleSet, type SampleSets } from './sample-set.ts';
import {
  describeSplit,
  guessSplits,
  type Samples,
  samplesIn,
  type SplitChoice,
  type SplitSource,
  splitsNamed,
  splitsSchema,
  tellsSplits,
} from './splits.ts';

/** The files of a folder, sorted into samples, what belongs to them, and what describes them. */
export interface Survey {
  readonly list: FileList;
  readonly samples: readonly ListedFile[];
  readonly companions: ReadonlyMap<string, readonly ListedFile[]>;
  readonly annotations: Annotations;
}

export async function surveyOf(
  list: FileList,
  isSample: (name: string) => boolean,
  { include, understood }: DataChoices,
): Promise<Survey> {
  const all = list.files.filter(({ name }) => isSample(name));
  // What `--include` names is read.
  const companions =
    include === undefined ? findCompanions(all, understood) : new Map<string, ListedFile[]>();
  const leftOut = new Set([...companions.values()].flat());
  const samples = all.filter((file) => !leftOut.has(file));
  return { list, samples, companions, annotations: await findAnnotations(samples, list.files.filter(({ name }) => !isSample(name))) }; // prettier-ignore
}

export interface Layout extends SampleSets {
  readonly decisions: readonly Decision[];
  /** The samples of both splits, and the files that give their labels and captions. */
  readonly read: readonly ListedFile[];
}

/** `usualHoldOut`: the share that is held out where there is no test split. */
type Choices = DataChoices & { readonly usualHoldOut?: number };

/** `readsCaptions`: whether the recipe may read captions. Throws `data-invalid`. */
export function layoutOf(
  { list, samples, companions, annotations }: Survey,
  choices: Choices,
  readsCaptions: boolean,
): Layout {
  const { understood, folders = 'auto' } = choices;
  for (const error of list.unreadable.values()) throw error;
  const all: Samples = {
    path: list.path,
    samples,
    annotations: annotations.found.filter(({ rows }) => rows.length > 0),
    foldersOf: createFoldersOf(),
  };
  const stored = storedValue(understood, 'splits', splitsSchema);
  const splits: SplitChoice =
    (stored && { train: stored.train, heldOut: stored.test === undefined ? [] : [stored.test] }) ??
    (choices.splits === undefined ? guessSplits(all, folders) : splitsNamed(all, choices.splits));
  // `--splits test=FOLDER` leaves all others for training.
  const heldOut = new Set(splits.heldOut.flatMap((source) => samplesIn(all, source)));
  const training = splitOf(
    { ...all, samples: samples.filter((file) => !heldOut.has(file)) },
    splits.train,
  );
  if (training.samples.length === 0)
    refuseData(
      `${list.path} has no samples to train on${describeSplit(splits.train)}. Check --data and --splits.`,
    );

  let captions = storedValue(understood, 'captions', captionSourceSchema);
  if (captions === undefined && choices.captions === undefined && readsCaptions)
    checkNoLostCaptions(training, annotations);
  captions ??=
    choices.captions === undefined
      ? guessCaptions(training)
      : captionsNamed(training, choices.captions);
  const flat = folders === 'none' ? withoutFolders(training) : training;
  const labels =
    storedValue(understood, 'labels', labelSourceSchema) ??
    (choices.labels === undefined
      ? guessLabels(flat, captions !== undefined && captions !== 'none')
      : labelsNamed(training, choices.labels));
  const trained = labelsOf(training, labels);
  const classes = classesOf(trained, labels);
  if (labels === 'folders' && understood === undefined)
    checkNoEmptyClass(list.path, list.empty, trained);
  captions ??=
    classes.length < 2 && areCaptions(training.samples.map(({ name }) => wordsOfName(name)))
      ? 'names'
      : 'none';

  const sources = { labels, captions, classes };
  const train = setOf(training, splits.train, trained, sources);
  const candidates = splits.heldOut.map((source) => {
    const split = splitOf(all, source);
    return { source, ...setOf(split, source, labelsOf(split, labels, classes), sources) };
  });
  const usable = candidates.filter(({ read }) => read.length > 0);
  const test = usable.find(({ set }) => set.captions !== undefined) ?? usable[0];
  const tables = [labels, captions, splits.train, test?.source]
    .flatMap(tablesOf)
    .concat(test?.tables ?? []);
  const used = all.annotations.filter(({ name }) => tables.includes(name));
  const isBare = classes.length < 2 && captions === 'none' && choices.labels === undefined;
  const unused = unusedOf(
    all.annotations,
    new Set([
      ...tables,
      ...splits.heldOut.flatMap(tablesOf),
      ...used.flatMap(({ files }) => files.map(({ name }) => name)),
    ]),
    isBare,
  );
  return {
    train: train.set,
    test: test?.set,
    read: [...train.read, ...(test?.read ?? []), ...used.flatMap(({ files }) => files)],
    decisions: [
      ...onCompanions(companions),
      onSplits(
        splits,
        train.read.length,
        candidates,
        test,
        choices.holdOut ?? (test === undefined ? choices.usualHoldOut : undefined),
      ),
      onLabels(labels, trained, classes, training.samples),
      onCaptions(captions, train.set, readsCaptions),
      ...onUnused(unused, annotations.damaged),
      ...(isBare ? onOtherFormats(list) : []),
    ],
  };
}

const tablesOf = (source: LabelSource | SplitSource | undefined): readonly string[] =>
  typeof source !== 'object' || 'folder' in source || 'folders' in source
    ? []
    : 'list' in source
      ? [source.list]
      : source.tables;

/**
 * `isBare`: whether no labels or captions were found. A table that gives the splits may then have
 * some, under an unusual name.
 */
function unusedOf(
  annotations: readonly Annotation[],
  used: ReadonlySet<string>,
  isBare: boolean,
): Annotation[] {
  const hasMore = ({ name, columns }: Annotation): boolean =>
    columns.some((column) => !tellsSplits({ tables: [name], columns: [column] }));
  return annotations.filter((each) => !used.has(each.name) || (isBare && hasMore(each)));
}

/** The samples of a split, with their folders below that of the split, or around it. */
function splitOf(all: Samples, source: SplitSource): Samples {
  const depth = 'folder' in source && source.folder !== '' ? source.folder.split('/').length : 0;
  const samples = samplesIn(all, source);
  const below = new Map(
    [...new Set(samples.map(all.foldersOf))].map((folders) => [
      folders,
      folders.slice(depth).filter((name) => !('folders' in source) || name !== source.folders),
    ]),
  );
  return { ...all, samples, foldersOf: (file) => below.get(all.foldersOf(file))! };
}

interface Sources {
  readonly labels: LabelSource;
  readonly captions: CaptionSource;
  readonly classes: readonly string[];
}

/**
 * Puts a split together. Where there are classes, samples without one are left out. `tables`:
 * annotations of this split alone.
 */
function setOf(
  split: Samples,
  source: SplitSource,
  labels: LabelMap,
  { classes, ...sources }: Sources,
) {
  const read =
    sources.labels === 'none' ? split.samples : split.samples.filter((file) => labels.has(file));
  const folder =
    'folder' in source &&
    source.folder !== '' &&
    read.every(({ name }) => name.startsWith(`${source.folder}/`))
      ? source.folder
      : '';
  const directory = folder === '' ? split.path : join(split.path, folder);
  const [own, isTrained] = [[...new Set(labels.values())].toSorted(), createClassIndex(classes)];
  const [added, isOwn] = [own.filter((name) => isTrained(name) < 0), createClassIndex(own)];
  const missing = classes.filter((name) => isOwn(name) < 0);
  const numberOf = createClassIndex([...classes, ...added]);
  const captions = captionsOf(split, sources.captions);
  const areFolders =
    sources.labels === 'folders' &&
    read.every((file) => folderOf(file.name).includes(`${labels.get(file)}/`));
  const set: SampleSet = {
    directory,
    prefix: folder === '' ? '' : `${folder}/`,
    files:
      folder === ''
        ? read
        : read.map((file) => ({ ...file, name: file.name.slice(folder.length + 1) })),
    labels:
      sources.labels === 'none'
        ? undefined
        : { classes, numbers: read.map((file) => numberOf(labels.get(file)!)), areFolders },
    captions: captions.size === 0 ? undefined : read.map((file) => captions.get(file) ?? []),
    notes: [
      ...(missing.length === 0
        ? []
        : [`${directory} has no samples of these classes: ${shortList(missing)}.`]),
      ...(added.length === 0
        ? []
        : [
            `${directory} has classes that the training split lacks, numbered after its own: ${shortList(added)}.`,
          ]),
    ],
  };
  const isOfSplit = ({ rows }: Annotation): boolean => labels.has(rows[0]![0]);
  return {
    set,
    read,
    tables:
      sources.labels === 'folders' && !areFolders
        ? split.annotations.filter(isOfSplit).map(({ name }) => name)
        : [],
  };
}
