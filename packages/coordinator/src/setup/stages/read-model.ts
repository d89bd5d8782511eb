/** Makes the recipe of a stored run with the arguments in its config.json. It decides nothing. */
import { openRecipe, usualRecipes } from '@lockstep/models';
import type { Options } from '../../options/option-table.ts';
import type { ConfiguredModel, ResolvedDataFlags } from '../plan.ts';
import { recipeNeeds } from '../recipe-needs.ts';
import type { RunMetadata } from '../run-metadata.ts';

export async function readModel(
  { recipe, set, pictureSize, target, columns }: ResolvedDataFlags & Pick<Options, 'recipe'>,
  { given, bases }: RunMetadata,
): Promise<ConfiguredModel> {
  const definition = await openRecipe(recipe ?? usualRecipes.denseMnist);
  return {
    ...definition.make(given),
    needs: recipeNeeds(definition, given?.base),
    description: { given, resolvedFlags: { set, pictureSize, target, columns }, decisions: [] },
    bases,
  };
}
