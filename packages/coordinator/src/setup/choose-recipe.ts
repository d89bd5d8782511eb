/**
 * Loads the recipe of a run. A recipe function first says what it needs, and is then called with a
 * description of the data.
 */
import {
  type DeviceKind,
  type RecipeArguments,
  type GivenBase,
  LockstepError,
  type Logger,
  type Needs,
  type Settings,
  settingsOf,
} from '@lockstep/shared';
import {
  checkBaseConfig,
  impliedNeeds,
  type LoadedRecipe,
  openRecipe,
  type RecipeDefinition,
  usualRecipes,
} from '@lockstep/models';
import {
  type ClassOrder,
  createDetector,
  type Decision,
  type Detector,
  formatTopic,
} from '@lockstep/data';
import type { Options } from '../options/option-table.ts';
import type { Secret } from '../storage/run/privacy-secret.ts';
import { tableChoicesOf } from '../training/data/open-data.ts';
import { batchOf, takesGpuDefaults } from './batch.ts';
import type { About } from './config-file.ts';
import { type Described, type Describing, givenPackedRows, givenSamples } from './given-data.ts';
import { givenBase } from './initial-weights/bases.ts';
import { partsOf } from './initial-weights/read.ts';
import { fitToMemory } from './memory.ts';
import {
  type EarlierStage,
  inheritSettings,
  namesSet,
  readEarlierStage,
} from './second-stage/earlier-stage.ts';
import { inherit } from './second-stage/inherit.ts';
import { createTrainingSplit, type TrainingSplit } from './training-split.ts';
import { usualRecipe } from './usual-recipe.ts';

export interface ChosenRecipe extends LoadedRecipe, Omit<Described, 'given'> {
  readonly needs: Needs;
  /** Knows what has been found of the data so far. */
  readonly detector: Detector;
  /**
   * The options, with those that were decided together with the recipe, such as the size of images.
   */
  readonly options: Options;
  /** What was decided about the data together with the recipe. */
  readonly decisions?: readonly Decision[];
  readonly classOrder?: ClassOrder | undefined;
}

/** `about`: what config.json says of a run that is resumed. Nothing is decided for such a run. */
export function chooseRecipe(
  options: Options,
  about: About | undefined,
  say: Logger,
  devices: DeviceKind,
  secret?: Secret,
): Promise<ChosenRecipe> {
  return about === undefined
    ? newRecipe(options, say, devices, secret)
    : storedRecipe(options, about, say);
}

async function storedRecipe(
  options: Options,
  { given }: About,
  say: Logger,
): Promise<ChosenRecipe> {
  const definition = await openRecipe(options.recipe ?? usualRecipes.denseMnist);
  return {
    ...definition.make(given),
    needs: needsOf(definition, given?.base),
    options,
    detector: createDetector(say),
  };
}

const needsOf = ({ settings, needs }: RecipeDefinition, base: GivenBase | undefined): Needs =>
  needs ?? (settings === undefined ? {} : impliedNeeds(settings, base));

/**
 * The recipe's name, then its settings, then a description of the data for it, then the recipe, and
 * last what fits it to the memory.
 */
async function newRecipe(
  flags: Options,
  say: Logger,
  devices: DeviceKind,
  secret: Secret | undefined,
): Promise<ChosenRecipe> {
  const [base, earlier] = [await givenBase(flags, say), await readEarlierStage(flags)];
  const detector = createDetector(say);
  const data = createTrainingSplit(detector, devices, say);
  try {
    const definition = await openRecipe(
      flags.recipe ?? (await usualRecipe(flags, base, data, say)),
    );
    const needs = needsOf(definition, base);
    const options = withGpuSettings(flags, needs, devices);
    const { given, ...described } = await describeFor(definition, {
      options,
      needs,
      base,
      earlier,
      data,
      secret,
      say,
    });
    const loaded =
      given === undefined || base === undefined
        ? definition.make(given)
        : makeOnBase(definition, given, base, flags.initFrom!);
    checkOptionsApply(described.options, loaded, needs);
    const chosen = { ...described, ...loaded, needs, detector };
    return await fitted(chosen, definition, devices, say);
  } catch (error) {
    const unread = data
      .unusable()
      .find(({ name }) => flags.set?.some((each) => each.endsWith(`=${name}`)));
    throw unread === undefined
      ? error
      : new LockstepError('data-invalid', unread.reason, { cause: error });
  } finally {
    data.close();
  }
}

/**
 * Puts the recipe's settings for GPUs before those of `--set`. As options, they reach config.json,
 * and so a run with `--config`.
 */
function withGpuSettings(
  options: Options,
  { settingsOnGpu = {} }: Needs,
  devices: DeviceKind,
): Options {
  if (!takesGpuDefaults(options, devices) || options.initFrom !== undefined) return options;
  const added = Object.entries(settingsOnGpu).filter(([name]) => !namesSet(options).includes(name));
  return added.length === 0
    ? options
    : { ...options, set: [...added.map((pair) => pair.join('=')), ...(options.set ?? [])] };
}

interface Known extends Pick<Describing, 'options' | 'needs' | 'secret' | 'say'> {
  readonly base: GivenBase | undefined;
  readonly earlier: EarlierStage | undefined;
  readonly data: TrainingSplit;
}

type Description = Partial<Described> & Pick<ChosenRecipe, 'options' | 'decisions' | 'classOrder'>;

/**
 * What a recipe function gets, and the options with what the data has decided, such as the size of
 * images. Other recipes get nothing.
 */
async function describeFor(
  { settings: defaults }: RecipeDefinition,
  { base, earlier, data, ...known }: Known,
): Promise<Description> {
  const { options: flags, needs } = known;
  if (defaults === undefined) return { options: flags };
  const taken = earlier && inheritSettings(earlier, flags, defaults, needs);
  const settings = { ...settingsOf(defaults, flags.set ?? [], 'the recipe'), ...taken?.settings };
  const wanted = { options: withTarget(flags, needs, settings, defaults), needs, settings };
  const { dataset, options } =
    needs.packedRows === undefined
      ? await data.openFor(wanted, earlier?.run)
      : { ...wanted, dataset: undefined };
  const describing = { ...known, options, settings, detector: data.detector };
  const described = await (dataset === undefined
    ? givenPackedRows(base, describing)
    : givenSamples(dataset, describing));
  const inherited = earlier && inherit(earlier, described.given, taken!);
  // From now on the recipe has the format of media, so no later opening says how it was chosen.
  const decisions = [
    ...(dataset?.decisions ?? []).filter(({ topic }) => topic === formatTopic),
    ...(inherited?.decisions ?? []),
  ];
  return { ...described, ...inherited, decisions, options };
}

/**
 * A recipe that estimates its memory, with gradient checkpointing or smaller shards if it needs
 * them.
 */
async function fitted(
  chosen: ChosenRecipe,
  definition: RecipeDefinition,
  devices: DeviceKind,
  say: Logger,
): Promise<ChosenRecipe> {
  const { needs, options, recipe } = chosen;
  if (needs.memory === undefined) return chosen;
  const { batchSize, shardRows } = batchOf(options, recipe, devices);
  // A private run computes one sample at a time.
  const usual = options.epsilon === undefined ? shardRows : 1;
  const { given, rows } = await fitToMemory(needs.memory, chosen.given!, usual, options, say);
  return {
    ...chosen,
    ...definition.make(given),
    options: rows < usual ? { ...options, shards: Math.ceil(batchSize / rows) } : options,
  };
}

/** The setting that a recipe has for its target stands for `--target`. */
function withTarget(
  options: Options,
  { target }: Needs,
  settings: Settings,
  defaults: Settings,
): Options {
  const isSet = typeof target === 'string' && settings[target] !== defaults[target];
  return isSet && tableChoicesOf(options).target === undefined
    ? { ...options, target: String(settings[target]) }
    : options;
}

function checkOptionsApply(
  { set, target }: Options,
  { recipe, given }: LoadedRecipe,
  needs: Needs,
): void {
  if (given === undefined && set !== undefined)
    throw new LockstepError(
      'usage',
      `--set changes settings of a recipe, and '${recipe.name}' has none: change its file instead.`,
    );
  if (target !== undefined && !needs.target)
    throw new LockstepError(
      'usage',
      `--target is for recipes that predict a column, and '${recipe.name}' does not. Drop it, or give --recipe ${usualRecipes.table}.`,
    );
}

/**
 * Makes a recipe, and tells it of the model that `--init-from` names. Only a recipe with `bases`
 * keeps that, in its hash too.
 */
function makeOnBase(
  definition: RecipeDefinition,
  given: RecipeArguments,
  base: GivenBase,
  place: string,
): LoadedRecipe {
  const loaded = definition.make({ ...given, base });
  const { named } = partsOf(place);
  const { bases } = loaded.recipe;
  if (bases === undefined || (named !== undefined && !Object.hasOwn(bases, named)))
    return definition.make(given);
  checkBaseConfig(place, base);
  return loaded;
}
