/** Opens the recipe of `--recipe`, or else the default for the pretrained model or the data. */
import { openRecipe, type RecipeDefinition } from '@lockstep/models/core';
import type { DeviceKind, Needs } from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import type { DataFlags } from '../../training/data/open-data.ts';
import { chooseDefaultRecipe } from '../default-recipe.ts';
import { settingKey } from '../plan-values.ts';
import type { PlanContext, Pretrained, SelectedRecipe } from '../plan.ts';
import { recipeNeeds } from '../recipe-needs.ts';
import { namesSet } from '../../options/settings.ts';
import type { TrainingSplit } from '../training-split.ts';

type Flags = DataFlags & Pick<Options, 'recipe'>;

export async function selectRecipe(
  flags: Flags,
  { base }: Pretrained,
  split: TrainingSplit,
  context: PlanContext,
): Promise<SelectedRecipe> {
  const { source, devices, log } = context;
  const name = flags.recipe ?? (await chooseDefaultRecipe(flags, source, base, split, log));
  const definition = await openRecipe(name);
  const needs = recipeNeeds(definition, base);
  const own = dropForeignSettings(flags, definition, context);
  // Trained weights fit the settings that they were made with.
  const set = source === undefined ? addGpuSettings({ ...flags, set: own }, needs, devices) : own;
  return { definition, needs, set };
}

/** Leaves out the settings that `--config` has from a run of another recipe, if this one lacks them. */
function dropForeignSettings(
  { set }: Flags,
  { settings = {} }: RecipeDefinition,
  { replacesRecipe, given, log }: PlanContext,
): Flags['set'] {
  if (!replacesRecipe || set === undefined) return set;
  const names = namesSet({ set });
  const isForeign = (name: string): boolean =>
    given?.[settingKey(name)]?.origin === 'file' && !Object.hasOwn(settings, name);
  const [dropped, kept] = [true, false].map((wanted) =>
    set.filter((_, index) => isForeign(names[index]!) === wanted),
  ) as [string[], string[]];
  if (dropped.length > 0)
    log.info(`Left out --set ${dropped.join(' ')} of --config, which this recipe does not have.`);
  return kept.length === 0 ? undefined : kept;
}

/**
 * Puts the recipe's settings for GPUs before those of `--set`. As a flag they reach config.json,
 * and so a run with `--config`.
 */
function addGpuSettings(
  flags: Flags,
  { settingsOnGpu = {} }: Needs,
  devices: DeviceKind,
): Flags['set'] {
  if (devices !== 'gpu') return flags.set;
  const added = Object.entries(settingsOnGpu).filter(([name]) => !namesSet(flags).includes(name));
  return added.length === 0
    ? flags.set
    : [...added.map((pair) => pair.join('=')), ...(flags.set ?? [])];
}
