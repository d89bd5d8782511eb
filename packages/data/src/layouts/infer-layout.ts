/**
 * Decides where the splits, classes, captions and groups of sample files are. Each is what a flag
 * says, or else a guess.
 */
import type { DataChoices, DataRequest } from '../common/data-request.ts';
import { checkReadable } from '../common/file-list.ts';
import { noGroups } from '../common/groups.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { CaptionSource, LayoutSpec } from '../specs/layouts.ts';
import type { FileInventory } from './file-inventory.ts';
import { wordsOfName } from './file-names.ts';
import {
  areCaptions,
  captionsNamed,
  checkNoLostCaptions,
  guessCaptions,
} from './infer-captions.ts';
import { guessGroups } from './infer-groups.ts';
import {
  checkNoEmptyClass,
  guessLabels,
  guessTestLabels,
  labelsNamed,
  shareFewFolders,
  withoutFolders,
} from './infer-labels.ts';
import { guessSplits, type SplitChoice, splitsNamed } from './infer-splits.ts';
import { classesOf, type LabelMap, labelsOf } from './labels.ts';
import { readTestSplit, shareHeldOut } from './layout.ts';
import { describeSplit, type Samples, splitOf, trainingSplitOf } from './splits.ts';

type Flags = DataChoices & Pick<DataRequest, 'recipe'>;

/** `readsCaptions`: whether the recipe may read captions. Throws `data-invalid`. */
export function inferLayout(
  survey: FileInventory,
  flags: Flags,
  readsCaptions: boolean,
): LayoutSpec {
  const { list, all } = survey;
  checkReadable(list);
  const splits =
    flags.splits === undefined
      ? guessSplits(all, flags.folders ?? 'auto')
      : splitsNamed(all, flags.splits);
  const training = trainingSplitOf(all, splits.train, splits.heldOut);
  if (training.samples.length === 0)
    refuseData(
      `${list.path} has no samples to train on${describeSplit(splits.train)}. Check --data and --splits.`,
    );

  const written = inferWrittenCaptions(survey, training, flags, readsCaptions);
  const heldOut = splits.heldOut.map((source) => splitOf(all, source));
  const labelling = inferLabels(training, heldOut, flags, (written ?? 'none') !== 'none');
  const { labels } = labelling;
  const trained = labelsOf(training, labels);
  if (labels === 'folders') checkNoEmptyClass(list.path, list.empty, trained);
  const classes = classesOf(trained, labels);
  const captions =
    flags.captions !== undefined || mayGuessWords(flags, 'caption')
      ? (written ?? guessCaptionsInNames(training, classes))
      : 'none';

  const test = chooseTestSplit(all, splits, { labels, captions }, classes);
  const samples = training.samples.filter((file) => labels === 'none' || trained.has(file));
  const groupBy = inferGroups(
    { ...training, samples },
    trained,
    test.splits.test !== undefined,
    flags,
  );
  return { ...test, ...labelling, captions, groupBy };
}

/**
 * Whether a field's words may be taken from captions or file names without a flag. They often name
 * people, and would be in the model. So a private run does that only for a recipe that already has
 * the classes of that field.
 */
function mayGuessWords({ isPrivate, recipe }: Flags, field: 'caption' | 'label'): boolean {
  const spec = recipe?.data?.[field];
  return (
    isPrivate !== true || (spec !== undefined && !('range' in spec) && (spec.classes ?? 1) > 1)
  );
}

/** The source of captions that a flag or a file gives. Undefined leaves it to the files' names. */
function inferWrittenCaptions(
  { annotations }: FileInventory,
  training: Samples,
  flags: DataChoices,
  readsCaptions: boolean,
): CaptionSource | undefined {
  if (!training.kind.hasCaptions) return 'none';
  if (flags.captions !== undefined) return captionsNamed(training, flags.captions);
  if (readsCaptions) checkNoLostCaptions(training, annotations);
  return guessCaptions(training);
}

const guessCaptionsInNames = ({ samples }: Samples, classes: readonly string[]): CaptionSource =>
  classes.length < 2 && areCaptions(samples.map(({ name }) => wordsOfName(name)))
    ? 'names'
    : 'none';

function inferLabels(
  training: Samples,
  heldOut: readonly Samples[],
  flags: Flags,
  hasCaptions: boolean,
): Pick<LayoutSpec, 'labels' | 'areLabelsGiven' | 'areAlbums'> {
  if (flags.labels !== undefined)
    return { labels: labelsNamed(training, flags.labels), areLabelsGiven: true };
  const areAlbums = shareFewFolders(training, heldOut);
  const split = flags.folders === 'none' || areAlbums ? withoutFolders(training) : training;
  const labels = guessLabels(split, hasCaptions);
  return {
    labels: labels !== 'names' || mayGuessWords(flags, 'label') ? labels : 'none',
    areAlbums,
  };
}

/** Takes the first candidate that has labels, preferably with captions, and sets the others aside. */
function chooseTestSplit(
  all: Samples,
  { train, heldOut, remark }: SplitChoice,
  sources: Pick<LayoutSpec, 'labels' | 'captions'>,
  classes: readonly string[],
): Pick<LayoutSpec, 'splits' | 'testLabels'> {
  const candidates = heldOut.map((source) => {
    const testLabels = guessTestLabels(splitOf(all, source), sources.labels, classes);
    const split = readTestSplit(all, source, { ...sources, testLabels }, classes);
    return { source, testLabels, split };
  });
  const test =
    candidates.find(({ split }) => split?.set.captions !== undefined) ??
    candidates.find(({ split }) => split !== undefined);
  const remarks = candidates
    .filter(({ split }) => split === undefined)
    .map(({ source }) => `The samples${describeSplit(source)} have no labels.`)
    .concat(remark ?? []);
  const splits = {
    train,
    test: test?.source,
    // The training split may be all that remains, so the spec names all that is taken away.
    setAside: heldOut.filter((source) => source !== test?.source),
    remark: remarks.join(' ') || undefined,
  };
  return { splits, testLabels: test?.testLabels };
}

/** Returns a value of `--group-by`. A private run makes no guess, since one sample could tip it. */
function inferGroups(
  training: Samples,
  labels: LabelMap,
  hasTestSplit: boolean,
  { groupBy, holdOut, isPrivate }: DataChoices,
): string {
  if (shareHeldOut(training, hasTestSplit, holdOut) !== undefined)
    return (
      groupBy ??
      (isPrivate === true ? undefined : guessGroups(training, labels)?.groupBy) ??
      noGroups
    );
  if ((groupBy ?? noGroups) === noGroups) return noGroups;
  return refuseData(
    `--group-by ${groupBy} groups the samples that --hold-out sets aside, but ${hasTestSplit ? `${training.path} has its own test split` : 'no samples are held out'}. Add --hold-out 0.1, or drop --group-by.`,
  );
}
