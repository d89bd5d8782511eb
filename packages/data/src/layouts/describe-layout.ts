/** Says what was decided about data with a file for each sample, and warns of what was not used. */
import { nameFirst } from '@lockstep/shared';
import type { FileList, ListedFile } from '../common/file-list.ts';
import { labelsTopic } from '../common/label-values.ts';
import { shortList } from '../common/refuse-data.ts';
import type { Decision } from '../common/understanding.ts';
import { counted, fileGroups, present, shownName, someFiles } from '../common/wording.ts';
import type { CaptionSource, LabelSource, LayoutSpec, SplitSource } from '../specs/layouts.ts';
import { type Annotation, type Annotations, areBoxes } from './annotations.ts';
import { textsOf } from './annotation-rows.ts';
import { describeCaptions } from './captions.ts';
import type { FileInventory } from './file-inventory.ts';
import { describeLabels } from './labels.ts';
import type { Layout } from './layout.ts';
import { onGroups } from './sample-groups.ts';
import type { SampleKind } from './sample-kind.ts';
import type { SampleSet } from './sample-set.ts';
import { describeSplit, type Samples } from './splits.ts';
import { partOfList, tellsSplits } from './split-columns.ts';

/** `readsCaptions`: whether the recipe may read captions. */
export function describeLayout(
  survey: FileInventory,
  spec: LayoutSpec,
  layout: Layout,
  readsCaptions: boolean,
): Decision[] {
  const { list, all, companions, annotations } = survey;
  const { train, test, classes, holdOut, grouping } = layout;
  const isBare = classes.length < 2 && spec.captions === 'none' && spec.areLabelsGiven !== true;
  const unused = unusedAnnotations(all, spec, layout, isBare);
  return [
    ...onCompanions(companions),
    onSplits(spec, layout),
    onLabels(spec, layout),
    ...(holdOut === undefined ? [] : [onGroups(grouping, train.read)]),
    ...(all.kind.hasCaptions ? [onCaptions(spec.captions, train.set, readsCaptions)] : []),
    ...onUnused(unused, annotations.damaged, all.kind, test !== undefined),
    ...(isBare ? onOtherFormats(list) : []),
  ];
}

/** The annotations that give splits, labels, captions or groups. */
export function usedAnnotations(
  { annotations }: Samples,
  { splits, labels, captions }: LayoutSpec,
  { test, grouping }: Layout,
): Annotation[] {
  const sources = [labels, captions, splits.train, test && splits.test];
  const names = new Set([...sources.flatMap(tablesOf), ...(grouping?.tables ?? [])]);
  const labelsTestSplit = ({ rows }: Annotation): boolean =>
    labels === 'folders' && test?.set.labels?.areFolders === false && test.labels.has(rows[0]![0]);
  return annotations.filter((each) => names.has(each.name) || labelsTestSplit(each));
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
function unusedAnnotations(
  all: Samples,
  spec: LayoutSpec,
  layout: Layout,
  isBare: boolean,
): Annotation[] {
  const used = new Set([
    ...spec.splits.setAside.flatMap(tablesOf),
    ...usedAnnotations(all, spec, layout).flatMap(({ name, files }) => [
      name,
      ...files.map((file) => file.name),
    ]),
  ]);
  const hasMore = ({ name, columns }: Annotation): boolean =>
    columns.some((column) => !tellsSplits({ tables: [name], columns: [column] }));
  // Where no captions are read, a text for each sample is its transcript.
  const isTranscripts = ({ isSidecars, columns }: Annotation): boolean =>
    !all.kind.hasCaptions && isSidecars && columns.join() === 'text';
  return all.annotations.filter(
    (each) => !isTranscripts(each) && (!used.has(each.name) || (isBare && hasMore(each))),
  );
}

function onCompanions(companions: ReadonlyMap<string, readonly ListedFile[]>): Decision[] {
  const reasons = [...companions].map(([reason, files]) => `${someFiles(files)}: ${reason}`);
  if (reasons.length === 0) return [];
  const details = fileGroups([...companions.values()].flat());
  const summary = `Not samples, since these files accompany other samples: ${reasons.join('; ')}.`;
  return [{ topic: 'companions', option: "--include '*' reads them", details, summary }];
}

function onSplits({ splits }: LayoutSpec, { train, test, holdOut }: Layout): Decision {
  const heldOut =
    test === undefined
      ? 'none'
      : `${test.read.length.toLocaleString('en')}${describeSplit(splits.test!)}`;
  const use =
    holdOut === undefined
      ? ` for training, and ${heldOut} for testing`
      : `, of which a share of ${holdOut} is to be held out`;
  const counts = `Splits: ${counted(train.read.length, 'sample')}${describeSplit(splits.train)}${use}.`;
  return {
    topic: 'splits',
    option: '--splits',
    summary: `${counts} ${splits.remark ?? ''}`.trim(),
  };
}

function onLabels({ labels: source, areAlbums }: LayoutSpec, { train, classes }: Layout): Decision {
  const {
    labels,
    all: { samples },
  } = train;
  const decision = { topic: labelsTopic, option: '--labels' };
  const why = areAlbums ? ', since each split has folders of its own' : '';
  if (source === 'none') return { ...decision, summary: `Classes: none${why}.` };
  const counts = new Map<string, number>();
  for (const label of labels.values()) counts.set(label, (counts.get(label) ?? 0) + 1);
  const without = samples.filter((file) => !labels.has(file)).map(({ name }) => name);
  const leftOut =
    without.length === 0
      ? ''
      : ` ${counted(without.length, 'sample is', 'samples are')} left out for lack of a label: ${nameFirst(without)}.`;
  return {
    ...decision,
    summary: `Classes: ${classes.length.toLocaleString('en')}, from ${describeLabels(source)}: ${shortList(classes)}.${leftOut}`,
    details: classes.map(
      (name, index) => `${index} ${name}: ${counted(counts.get(name)!, 'sample')}`,
    ),
    isWarning: without.length > 0,
  };
}

function onCaptions(
  source: CaptionSource,
  { captions = [], files }: SampleSet,
  readsCaptions: boolean,
): Decision {
  const decision = { topic: 'captions', option: '--captions' };
  if (source === 'none') return { ...decision, summary: 'Captions: none.' };
  if (!readsCaptions)
    return {
      ...decision,
      summary: `Captions: the recipe does not read those in ${describeCaptions(source)}.`,
    };
  const count = captions.reduce((sum, { length }) => sum + length, 0);
  const several = captions.some(({ length }) => length > 1)
    ? ' Each time an image is read, the seed chooses one of its captions.'
    : '';
  const isWarning = 2 * captions.filter(({ length }) => length > 0).length < files.length;
  return {
    ...decision,
    isWarning,
    summary: `Captions: ${count.toLocaleString('en')}, from ${describeCaptions(source)}.${several}`,
  };
}

function onUnused(
  unused: readonly Annotation[],
  damaged: Annotations['damaged'],
  { hasCaptions }: SampleKind,
  hasTestSplit: boolean,
): Decision[] {
  const named = unused.map(
    ({ name, columns }) =>
      shownName(name) + (columns.length === 0 ? '' : ` (${nameFirst(columns, 6)})`),
  );
  const hasColumns = unused.some(({ columns }) => columns.length > 0);
  const parts = new Set(unused.map(({ name }) => partOfList(name)));
  const areSplits =
    !hasColumns || (!hasTestSplit && (parts.has('test') || parts.has('validation')));
  const holdsBoxes = ({ rows }: Annotation): boolean =>
    rows.slice(0, 100).some(([, row]) => areBoxes(textsOf(row['text']).join(' ')));
  const advice = unused.every(holdsBoxes)
    ? 'These are boxes or outlines of objects, which are not read'
    : present([
        hasColumns &&
          `--labels FILE:COLUMN${hasCaptions ? ' or --captions FILE:COLUMN' : ''} reads a column`,
        areSplits && '--splits train=FILE,test=FILE reads lists',
      ]).join(', and ');
  // Notes in prose are no tables, and need not be.
  const errors = [...damaged]
    .filter(([name]) => !name.endsWith('.txt') || name.includes('*'))
    .map(([, error]) => error.message);
  const summary = `Not used, although ${named.length === 1 ? 'this file lists' : 'these files list'} samples: ${nameFirst(named)}. ${advice}.`;
  return present([
    named.length > 0 && { topic: 'unused', isWarning: true, details: named, summary },
    errors.length > 0 && {
      topic: 'damaged',
      isWarning: true,
      details: errors,
      summary: `Not used: ${errors[0]}`,
    },
  ]);
}

/** Warns of files whose names promise labels, in formats that are not read. */
function onOtherFormats({ files }: FileList): Decision[] {
  const unread = files.filter(({ name }) =>
    /(label|anno).*\.(mat|pkl|pickle|h5|xls)$|\.xml$/i.test(name),
  );
  const summary = `Labels in this format are not read: ${someFiles(unread)}. Save them as labels.csv, with the columns file_name and label.`;
  return unread.length === 0 ? [] : [{ topic: 'other formats', isWarning: true, summary }];
}
