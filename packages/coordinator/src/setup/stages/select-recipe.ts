/** Opens the recipe of `--recipe`, or else the default for the pretrained model or the data. */
import { openRecipe } from '@lockstep/models';
import type { DeviceKind, Needs } from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import type { DataFlags } from '../../training/data/open-data.ts';
import { chooseDefaultRecipe } from '../default-recipe.ts';
import type { PlanContext, Pretrained, SelectedRecipe } from '../plan.ts';
import { recipeNeeds } from '../recipe-needs.ts';
import { namesSet } from '../../options/settings.ts';
import type { TrainingSplit } from '../training-split.ts';

type Flags = DataFlags & Pick<Options, 'recipe'>;

export async function selectRecipe(
  flags: Flags,
  { base }: Pretrained,
  split: TrainingSplit,
  { source, devices, log }: PlanContext,
): Promise<SelectedRecipe> {
  const name = flags.recipe ?? (await chooseDefaultRecipe(flags, source, base, split, log));
  const definition = await openRecipe(name);
  const needs = recipeNeeds(definition, base);
  // Trained weights fit the settings that they were made with.
  const set = source === undefined ? addGpuSettings(flags, needs, devices) : flags.set;
  return { definition, needs, set };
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
