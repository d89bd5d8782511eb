/** Describes the data to a recipe function, as its needs ask, in the terms of any earlier run. */
import {
  classesOfRows,
  countClasses,
  type Dataset,
  type Decision,
  formatTopic,
  givenData,
  inputsOfImages,
  isCaption,
  leftOutLabelsTopic,
  type Listings,
  loadDataset,
  measureImages,
  planData,
  withQuantiles,
} from '@lockstep/data/core';
import { isRecipePath, type RecipeDefinition } from '@lockstep/models/core';
import {
  type DataInput,
  dataInputs,
  elementCount,
  type PretrainedBase,
  LockstepError,
  type Needs,
  type Recipe,
  type RecipeArguments,
  type RowLengths,
  type Settings,
  settingsOf,
  shellWord,
} from '@lockstep/shared';
import { keepFormerTable } from '../../migrate/index.ts';
import type { Options } from '../../options/option-table.ts';
import { type DataFlags, requestOf, tableChoicesOf } from '../../training/data/open-data.ts';
import { warnOfSmallClasses } from '../class-sizes.ts';
import type {
  DataDescription,
  PlanContext,
  Pretrained,
  ResolvedDataFlags,
  SelectedRecipe,
} from '../plan.ts';
import { needsClasses } from '../recipe-needs.ts';
import { findTokenizer } from '../resources.ts';
import { inheritSettings } from '../fine-tuning/earlier-run.ts';
import { inherit } from '../fine-tuning/inherit.ts';
import { describeTrainedRows, type ValidationFlags } from '../trained-rows.ts';
import type { TrainingSplit } from '../training-split.ts';
import { makeTrial } from '../trial-recipe.ts';

type Flags = DataFlags & ValidationFlags & Pick<Options, 'recipe' | 'delta'>;

interface DescriptionRequest {
  readonly flags: Flags;
  readonly needs: Needs;
  readonly settings: Settings;
  readonly draftInputs?: readonly DataInput[];
  /** The `earlyStopping` of the recipe that these arguments would give. */
  readonly findEarlyStopping: (given: RecipeArguments) => Recipe['earlyStopping'];
}

/** A description before anything is inherited. */
type OwnDescription = DataDescription & { readonly given: RecipeArguments };

export async function describeData(
  typed: Flags,
  pretrained: Pretrained,
  { definition, needs, set }: SelectedRecipe,
  split: TrainingSplit,
  context: PlanContext,
): Promise<DataDescription> {
  const flags = { ...typed, set };
  if (definition.settings === undefined)
    return { resolvedFlags: pickResolved(flags), decisions: [] };
  const ifPrivate = flags.epsilon === undefined ? {} : needs.settingsIfPrivate;
  const defaults = { ...definition.settings, ...ifPrivate } as Settings;
  const { earlier, base } = pretrained;
  const taken = earlier && inheritSettings(earlier, flags, defaults, needs);
  const settings = { ...settingsOf(defaults, set ?? [], 'the recipe'), ...taken?.settings };
  const target = chooseTarget(flags, needs, settings, defaults);
  const findEarlyStopping = (given: RecipeArguments): Recipe['earlyStopping'] => {
    try {
      return makeTrial(definition, given, base, context.source).recipe.earlyStopping;
    } catch {
      // The next stage meets the recipe's error again, and reports it.
      return undefined;
    }
  };
  const request = { flags: { ...flags, target }, needs, settings, findEarlyStopping };
  const own = await (needs.packedRows === undefined
    ? describeForInputs(request, definition, pretrained, split, context)
    : describePackedRows(request, base, split.listings, context));
  if (earlier === undefined) return own;
  const inherited = inherit(earlier, own.given, taken!);
  const before = earlier.run?.about.given;
  const isTable = [flags, earlier.run?.options].every(
    (each) => each?.recipe?.toLowerCase() === 'table',
  );
  const given = isTable && before ? keepFormerTable(before, inherited.given) : inherited.given;
  return { ...own, ...inherited, given, decisions: [...own.decisions, ...inherited.decisions] };
}

function pickResolved({ set, pictureSize, target, columns }: Flags): ResolvedDataFlags {
  return { set, pictureSize, target, columns };
}

/** Returns `--target`, for which a recipe may have a setting of its own. */
function chooseTarget(
  flags: Flags,
  { target }: Needs,
  settings: Settings,
  defaults: Settings,
): string | undefined {
  const isSet = typeof target === 'string' && settings[target] !== defaults[target];
  return isSet && tableChoicesOf(flags).target === undefined
    ? String(settings[target])
    : flags.target;
}

/**
 * Only a recipe knows whether it reads an array as pixels or as numbers. So a draft of it is made
 * for the arrays as they are stored, and those that the draft reads as pixels are described again,
 * as images. A recipe that cannot be made for the stored arrays is tried with images too.
 */
async function describeForInputs(
  request: DescriptionRequest,
  definition: RecipeDefinition,
  pretrained: Pretrained,
  split: TrainingSplit,
  context: PlanContext,
): Promise<OwnDescription> {
  const { flags, needs, settings } = request;
  const describe = (draftInputs?: readonly DataInput[]): Promise<OwnDescription> =>
    describeSamples(
      { ...request, ...(draftInputs && { draftInputs }) },
      pretrained,
      split,
      context,
    );
  // The built-in recipes with classes all read images, and need their heights and widths.
  if (!isRecipePath(flags.recipe ?? '') && needsClasses(needs, settings))
    return describe(inputsOfImages);
  let stored: OwnDescription;
  try {
    stored = await describe();
  } catch (error) {
    if (!(error instanceof LockstepError) || split.lacksArrays()) throw error;
    return describe(inputsOfImages);
  }
  if (split.lacksArrays()) return stored;
  let inputs: DataInput[];
  try {
    inputs = dataInputs(
      makeTrial(definition, stored.given, pretrained.base, context.source).recipe,
    );
  } catch {
    // If the arrays are no images, the next stage meets the recipe's error again, and reports it.
    return describe(inputsOfImages).catch(() => stored);
  }
  return inputs.some(({ spec }) => 'range' in spec) ? describe(inputs) : stored;
}

/** Describes images, arrays, a table, media or text. */
async function describeSamples(
  request: DescriptionRequest,
  { earlier }: Pretrained,
  split: TrainingSplit,
  { secret, log }: PlanContext,
): Promise<OwnDescription> {
  const { needs, settings } = request;
  const { dataset, filledIn } = await split.openFor(request, earlier?.run);
  const flags = { ...request.flags, ...filledIn };
  const heldOut = dataset.fields.some(isCaption)
    ? await openTestSplit(flags, split.listings)
    : undefined;
  try {
    const { epsilon, delta } = flags;
    const options = { epsilon, delta, needs, settings, heldOut, secret, log };
    const { given: described, statisticsNoise } =
      epsilon === undefined && !needs.columns
        ? { given: givenData(dataset, heldOut), statisticsNoise: undefined }
        : (await import('../tables/describe-table.ts')).describeTable(dataset, options);
    const args = describeLabels(dataset, described, request);
    if (needs.classes === true && args.data.label.classes === 1) refuseOneClass(dataset);
    const target = args.target?.field ?? flags.target;
    const targetSetting = typeof needs.target === 'string' &&
      target !== undefined && { [needs.target]: target };
    const given = {
      ...args,
      ...(needs.imagePairs && { hasTestPairs: dataset.hasTestSplit === true }),
      settings: { ...withFieldNames(settings, dataset), ...targetSetting },
    };
    const hasColumns =
      args.target !== undefined || Object.values(args.data).some((spec) => 'mean' in spec);
    const earlyStopping =
      hasColumns && epsilon === undefined && !needs.columns
        ? request.findEarlyStopping(given)
        : undefined;
    const trained = earlyStopping && describeTrainedRows(dataset, args.data, flags, earlyStopping);
    const { data, dataset: rows } = trained ?? { data: args.data, dataset };
    const bins =
      needs.quantiles === undefined || epsilon !== undefined
        ? 0
        : Number(settings[needs.quantiles]);
    return {
      given: { ...given, data: bins === 0 ? data : withQuantiles(data, rows, bins) },
      validation: trained?.validation,
      resolvedFlags: pickResolved(flags),
      decisions: [
        // From now on the recipe has the format of media, so no later opening says how it was chosen.
        ...(dataset.decisions ?? []).filter(({ topic }) => topic === formatTopic),
        ...warnOfLabels(dataset, args, request),
        ...(trained?.decisions ?? []),
      ],
      statisticsNoise,
    };
  } finally {
    heldOut?.close();
  }
}

/** Reads labels as classes and counts them. Adds the statistics of images if the recipe needs them. */
function describeLabels(
  dataset: Dataset,
  args: Omit<RecipeArguments, 'settings'>,
  { needs, flags }: DescriptionRequest,
): Omit<RecipeArguments, 'settings'> {
  const isMeasured = needs.statistics === true && flags.epsilon === undefined;
  const measured = isMeasured ? measureImages(dataset, args.data.label) : undefined;
  const label =
    (needs.classes === true ? classesOfRows(dataset) : measured?.label) ?? args.data.label;
  // The bundled MNIST has no small or empty class, and a private run must not tell of one.
  const isCounted =
    flags.data !== undefined &&
    flags.epsilon === undefined &&
    label.classes > 1 &&
    findImages(dataset) !== undefined;
  const counts = isCounted
    ? (measured?.statistics.classCounts ?? countClasses(dataset, label))
    : undefined;
  return {
    ...args,
    data: { ...args.data, label: { ...label, ...(counts && { counts }) } },
    ...(measured && { statistics: measured.statistics }),
  };
}

const findImages = ({ fields }: Dataset) =>
  fields.find(({ dtype, shape }) => dtype === 'uint8' && elementCount(shape) > 1);

/** Names a field that may hold the labels, from its shape alone. */
function adviseFields(dataset: Dataset): string | undefined {
  const image = findImages(dataset);
  const label = dataset.fields.find(
    ({ name, shape }) => name !== 'label' && elementCount(shape) === 1,
  );
  return (
    image &&
    label &&
    `If ${label.name} holds them, give --fields ${shellWord(`image=${image.storedName ?? image.name},label=${label.name}`)}.`
  );
}

/** Warns of classes that are too small, and of labels that a private run does not search for. */
function warnOfLabels(
  dataset: Dataset,
  { data }: Pick<RecipeArguments, 'data'>,
  { needs, settings, flags }: DescriptionRequest,
): Decision[] {
  // A generator learns captions in place of classes.
  const learnsCaptions = needs.classes !== true && dataset.fields.some(isCaption);
  if (!needsClasses(needs, settings) || learnsCaptions) return [];
  if (flags.epsilon === undefined) return warnOfSmallClasses(data.label);
  const advice = data.label.classes === 1 ? adviseFields(dataset) : undefined;
  const summary = `A private run does not search for labels. ${advice}`;
  return advice === undefined ? [] : [{ topic: leftOutLabelsTopic, summary, isWarning: true }];
}

/** Describes chats or texts that are packed into rows for the pretrained model `base`. */
async function describePackedRows(
  { flags, needs, settings }: DescriptionRequest,
  base: PretrainedBase | undefined,
  listings: Listings,
  { source, log }: PlanContext,
): Promise<OwnDescription> {
  const example = '--init-from hf:HuggingFaceTB/SmolLM2-135M-Instruct --data chats.jsonl';
  if (base === undefined || flags.data === undefined)
    throw new LockstepError(
      'usage',
      `Fine-tuning needs a pretrained model with its config.json, and data: ${example}.`,
    );
  let packing: RowLengths;
  try {
    packing = needs.packedRows!({ base, settings });
  } catch (error) {
    throw error instanceof LockstepError
      ? error
      : new LockstepError('usage', `--set ${(error as Error).message}.`, { cause: error });
  }
  const tokenizer = await findTokenizer(flags, source, log);
  const request = { ...requestOf({ ...flags, tokenizer: tokenizer?.path }, 'train'), packing };
  const dataset = await loadDataset(await planData(request, listings), { logLine: log.info });
  try {
    const args = { ...givenData(dataset), settings, base };
    return { given: args, resolvedFlags: pickResolved(flags), decisions: [], tokenizer };
  } finally {
    dataset.close();
  }
}

/** Refuses a classifier with one class, whose every answer would be right. */
function refuseOneClass(dataset: Dataset): never {
  const { source, decisions = [] } = dataset;
  const unused = decisions.find(({ topic }) =>
    ['unused', leftOutLabelsTopic].includes(topic),
  )?.summary;
  throw new LockstepError(
    'data-invalid',
    `A classifier needs two classes or more, and ${source} has fewer. ${unused ?? adviseFields(dataset) ?? 'Put the samples of each class into a folder, or say where the labels are with --labels or --fields label=NAME.'}`,
  );
}

/**
 * Settings may name a column as the table does: 'petal length (cm)' is the field petal_length_cm.
 */
function withFieldNames(settings: Settings, { fields }: Dataset): Settings {
  const named = (value: Settings[string]): Settings[string] =>
    fields.find(({ storedName }) => storedName === value)?.name ?? value;
  return Object.fromEntries(
    Object.entries(settings).map(([setting, value]) => [setting, named(value)]),
  );
}

async function openTestSplit(flags: Flags, listings: Listings): Promise<Dataset | undefined> {
  return loadDataset(
    await planData(requestOf({ ...flags, pictureSize: '8' }, 'test'), listings),
  ).catch((error: unknown) => {
    if (error instanceof LockstepError && error.code === 'data-invalid') return undefined;
    throw error;
  });
}
