/** Says what was decided about data with a file for each sample, and warns of what was not used. */
import { nameFirst } from '@lockstep/shared';
import type { FileList, ListedFile } from '../common/file-list.ts';
import { shortList } from '../common/refuse-data.ts';
import type { Decision } from '../common/understanding.ts';
import { counted, fileGroups, shownName, someFiles } from '../common/wording.ts';
import { textsOf } from './annotation-rows.ts';
import { type Annotation, type Annotations, areBoxes } from './annotations.ts';
import { type CaptionSource, describeCaptions } from './captions.ts';
import { describeLabels, type LabelMap, type LabelSource } from './labels.ts';
import type { SampleKind } from './sample-kind.ts';
import type { SampleSet } from './sample-set.ts';
import { describeSplit, partOfList, type SplitChoice, type SplitSource } from './splits.ts';

export function onCompanions(companions: ReadonlyMap<string, readonly ListedFile[]>): Decision[] {
  const reasons = [...companions].map(([reason, files]) => `${someFiles(files)}: ${reason}`);
  if (reasons.length === 0) return [];
  const details = fileGroups([...companions.values()].flat());
  return [
    {
      topic: 'companions',
      option: "--include '*' reads them",
      details,
      summary: `Not samples, since they belong to others: ${reasons.join('; ')}.`,
    },
  ];
}

interface HeldOut {
  readonly source: SplitSource;
  readonly read: readonly ListedFile[];
}

/**
 * `count`: the samples of the training split. `test`: which of the `candidates` is the test split.
 */
export function onSplits(
  { train, heldOut: sources, setAside, remark = '' }: SplitChoice,
  count: number,
  candidates: readonly HeldOut[],
  test: HeldOut | undefined,
  holdOut: number | undefined,
): Decision {
  const heldOut =
    test === undefined
      ? 'none'
      : `${test.read.length.toLocaleString('en')}${describeSplit(test.source)}`;
  const use =
    holdOut === undefined
      ? ` for training, and ${heldOut} for testing`
      : `, of which a share of ${holdOut} is to be held out`;
  const counts = `Splits: ${counted(count, 'sample')}${describeSplit(train)}${use}.`;
  const unlabelled = candidates
    .filter(({ read }) => read.length === 0)
    .map(({ source }) => `Those${describeSplit(source)} have no labels.`);
  const summary = [counts, ...unlabelled, remark].join(' ').trim();
  // Training may be all that remains, so a resume must know all that is taken away.
  const others = setAside ?? sources.filter((source) => source !== test?.source);
  const value = { train, test: test?.source, ...(others.length > 0 && { setAside: others }) };
  return { topic: 'splits', option: '--splits', value, summary };
}

/** `areAlbums`: whether folders were passed over, since each split has its own. */
export function onLabels(
  source: LabelSource,
  labels: LabelMap,
  classes: readonly string[],
  samples: readonly ListedFile[],
  areAlbums: boolean,
): Decision {
  const decision = { topic: 'labels', option: '--labels', value: source };
  const why = areAlbums ? ', since each split has folders of its own' : '';
  if (source === 'none') return { ...decision, summary: `Classes: none${why}.` };
  const counts = new Map<string, number>();
  for (const label of labels.values()) counts.set(label, (counts.get(label) ?? 0) + 1);
  const without = samples.filter((file) => !labels.has(file)).map(({ name }) => name);
  const leftOut =
    without.length === 0
      ? ''
      : ` ${counted(without.length, 'sample is', 'samples are')} left out for want of a label: ${nameFirst(without)}.`;
  return {
    ...decision,
    summary: `Classes: ${classes.length.toLocaleString('en')}, from ${describeLabels(source)}: ${shortList(classes)}.${leftOut}`,
    details: classes.map(
      (name, index) => `${index} ${name}: ${counted(counts.get(name)!, 'sample')}`,
    ),
    isWarning: without.length > 0,
  };
}

export function onCaptions(
  source: CaptionSource,
  { captions = [], files }: SampleSet,
  readsCaptions: boolean,
): Decision {
  const decision = { topic: 'captions', option: '--captions', value: source };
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

export function onUnused(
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
    : [
        ...(hasColumns
          ? [
              `--labels FILE:COLUMN${hasCaptions ? ' or --captions FILE:COLUMN' : ''} reads a column`,
            ]
          : []),
        ...(areSplits ? ['--splits train=FILE,test=FILE reads lists'] : []),
      ].join(', and ');
  // Notes in prose are no tables, and need not be.
  const errors = [...damaged]
    .filter(([name]) => !name.endsWith('.txt') || name.includes('*'))
    .map(([, error]) => error.message);
  const summary = `Not used, although ${named.length === 1 ? 'it names' : 'they name'} samples: ${nameFirst(named)}. ${advice}.`;
  return [
    ...(named.length === 0 ? [] : [{ topic: 'unused', isWarning: true, details: named, summary }]),
    ...(errors.length === 0
      ? []
      : [
          { topic: 'damaged', isWarning: true, details: errors, summary: `Not used: ${errors[0]}` },
        ]),
  ];
}

/** Warns of files whose names promise labels, in formats that are not read. */
export function onOtherFormats({ files }: FileList): Decision[] {
  const unread = files.filter(({ name }) =>
    /(label|anno).*\.(mat|pkl|pickle|h5|xls)$|\.xml$/i.test(name),
  );
  const summary = `Labels in this format are not read: ${someFiles(unread)}. Save them as labels.csv, with the columns file_name and label.`;
  return unread.length === 0 ? [] : [{ topic: 'other formats', isWarning: true, summary }];
}
