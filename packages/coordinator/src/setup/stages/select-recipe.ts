/** Opens the recipe of `--recipe`, or else the default for the pretrained model or the data. */
import { openRecipe } from '@lockstep/models';
import type { DeviceKind, Needs } from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import { takesGpuDefaults } from '../batch.ts';
import { chooseDefaultRecipe } from '../default-recipe.ts';
import type { InitSource, PlanContext, SelectedRecipe } from '../plan.ts';
import { recipeNeeds } from '../recipe-needs.ts';
import { namesSet } from '../second-stage/earlier-stage.ts';
import type { SplitFlags, TrainingSplit } from '../training-split.ts';

type Flags = SplitFlags & Pick<Options, 'recipe' | 'batchSize'>;

export async function selectRecipe(
  flags: Flags,
  { base }: InitSource,
  split: TrainingSplit,
  { devices, log }: PlanContext,
): Promise<SelectedRecipe> {
  const name = flags.recipe ?? (await chooseDefaultRecipe(flags, base, split, log));
  const definition = await openRecipe(name);
  const needs = recipeNeeds(definition, base);
  return { definition, needs, set: addGpuSettings(flags, needs, devices) };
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
  if (!takesGpuDefaults(flags, devices) || flags.initFrom !== undefined) return flags.set;
  const added = Object.entries(settingsOnGpu).filter(([name]) => !namesSet(flags).includes(name));
  return added.length === 0
    ? flags.set
    : [...added.map((pair) => pair.join('=')), ...(flags.set ?? [])];
}
