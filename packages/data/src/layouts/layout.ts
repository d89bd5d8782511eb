/**
 * Understands data with a file for each sample: its splits, classes and captions. Each is what the
 * stored run has, or else what an option says, or else a guess. All three go the same way from
 * there.
 */
import { join } from 'node:path';
import type { DataChoices } from '../common/data-request.ts';
import { type FileList, filesOf, folderOf, type ListedFile } from '../common/file-list.ts';
import { noGroups } from '../common/groups.ts';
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
  shareFewFolders,
  withoutFolders,
} from './labels.ts';
import { groupingOf, onGroups } from './sample-groups.ts';
import type { SampleKind } from './sample-kind.ts';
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
  readonly kind: SampleKind;
  readonly samples: readonly ListedFile[];
  readonly companions: ReadonlyMap<string, readonly ListedFile[]>;
  readonly annotations: Annotations;
}

/** `all`: the files of the list that are of this kind. What `--include` names is no companion. */
export async function surveyOf(
  list: FileList,
  all: readonly ListedFile[],
  kind: SampleKind,
  { include, understood }: DataChoices,
  hasCompanions = true,
): Promise<Survey> {
  const companions =
    hasCompanions && include === undefined
      ? findCompanions(all, kind, understood)
      : new Map<string, ListedFile[]>();
  const leftOut = new Set([...companions.values()].flat());
  const own = new Set(filesOf(all));
  const samples = all.filter((file) => !leftOut.has(file));
  const others = list.files.filter((file) => !own.has(file));
  const annotations = await findAnnotations(samples, others, understood);
  return { list, kind, samples, companions, annotations };
}

export interface Layout extends SampleSets {
  readonly decisions: readonly Decision[];
  /** The samples of both splits, and the files that give their labels and captions. */
  readonly read: readonly ListedFile[];
}

/** `readsCaptions`: whether the recipe may read captions. Throws `data-invalid`. */
export function layoutOf(
  { list, kind, samples, companions, annotations }: Survey,
  choices: DataChoices,
  readsCaptions: boolean,
): Layout {
  const { understood, folders = 'auto' } = choices;
  for (const error of list.unreadable.values()) throw error;
  const all: Samples = {
    path: list.path,
    kind,
    samples,
    annotations: annotations.found.filter(({ rows }) => rows.length > 0),
    foldersOf: createFoldersOf(),
  };
  const stored = storedValue(understood, 'splits', splitsSchema);
  const splits: SplitChoice =
    (stored && {
      train: stored.train,
      heldOut: stored.test === undefined ? [] : [stored.test],
      setAside: stored.setAside,
    }) ??
    (choices.splits === undefined ? guessSplits(all, folders) : splitsNamed(all, choices.splits));
  // `--splits test=FOLDER` leaves all others for training.
  const heldOut = new Set(
    [...splits.heldOut, ...(splits.setAside ?? [])].flatMap((source) => samplesIn(all, source)),
  );
  const training = splitOf(
    { ...all, samples: samples.filter((file) => !heldOut.has(file)) },
    splits.train,
  );
  if (training.samples.length === 0)
    refuseData(
      `${list.path} has no samples to train on${describeSplit(splits.train)}. Check --data and --splits.`,
    );

  let captions = kind.hasCaptions
    ? storedValue(understood, 'captions', captionSourceSchema)
    : 'none';
  if (captions === undefined && choices.captions === undefined && readsCaptions)
    checkNoLostCaptions(training, annotations);
  captions ??=
    choices.captions === undefined
      ? guessCaptions(training)
      : captionsNamed(training, choices.captions);
  const given = storedValue(understood, 'labels', labelSourceSchema);
  const areAlbums =
    given === undefined &&
    choices.labels === undefined &&
    shareFewFolders(
      training,
      splits.heldOut.map((source) => splitOf(all, source)),
    );
  const flat = folders === 'none' || areAlbums ? withoutFolders(training) : training;
  const labels =
    given ??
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
  const holdOut = choices.holdOut ?? (test === undefined ? kind.usualHoldOut : undefined);
  const labelled = { ...training, samples: train.read };
  if (
    holdOut === undefined &&
    (choices.groupBy ?? noGroups) !== noGroups &&
    understood === undefined
  )
    refuseData(
      `--group-by ${choices.groupBy} says how a share of the samples is held out, and ${test === undefined ? 'none is' : `${list.path} has a test split`}. Add --hold-out 0.1, or drop it.`,
    );
  const grouping = holdOut === undefined ? undefined : groupingOf(labelled, trained, choices);
  const tables = [labels, captions, splits.train, test?.source, ...(splits.setAside ?? [])]
    .flatMap(tablesOf)
    .concat(test?.tables ?? [], grouping?.tables ?? []);
  const names = new Set(tables);
  const used = all.annotations.filter(({ name }) => names.has(name));
  const isBare = classes.length < 2 && captions === 'none' && choices.labels === undefined;
  // Where no captions are read, a text for each sample is its transcript.
  const isTranscripts = ({ isSidecars, columns }: Annotation): boolean =>
    !kind.hasCaptions && isSidecars && columns.join() === 'text';
  const unused = unusedOf(
    all.annotations.filter((each) => !isTranscripts(each)),
    new Set([
      ...tables,
      ...splits.heldOut.flatMap(tablesOf),
      ...used.flatMap(({ files }) => files.map(({ name }) => name)),
    ]),
    isBare,
  );
  return {
    train: { ...train.set, groups: grouping?.keys },
    test: test?.set,
    read: [...train.read, ...(test?.read ?? []), ...used.flatMap(({ files }) => files)],
    decisions: [
      ...onCompanions(companions),
      onSplits(splits, train.read.length, candidates, test, holdOut),
      onLabels(labels, trained, classes, training.samples, areAlbums),
      ...(holdOut === undefined ? [] : [onGroups(grouping, labelled)]),
      ...(kind.hasCaptions ? [onCaptions(captions, train.set, readsCaptions)] : []),
      ...onUnused(unused, annotations.damaged, kind, test !== undefined),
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
  const own = [...new Set(labels.values())].toSorted();
  const isTrained = createClassIndex(classes);
  const added = own.filter((name) => isTrained(name) < 0);
  const isOwn = createClassIndex(own);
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
