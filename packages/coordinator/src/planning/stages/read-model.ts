/** Makes the recipe of a stored run with the arguments in its config.json. It decides nothing. */
import { openRecipe, recipeNames, defaultRecipes } from '@lockstep/models/core';
import { LockstepError, msg, option } from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import type { ConfiguredModel, ResolvedDataFlags } from '../plan.ts';
import { recipeNeeds } from '../recipe-needs.ts';
import type { RunMetadata } from '../run-metadata.ts';

export async function readModel(
  { recipe, set, pictureSize, target, columns }: ResolvedDataFlags & Pick<Options, 'recipe'>,
  { given, bases }: RunMetadata,
): Promise<ConfiguredModel> {
  const definition = await openRecipe(recipe ?? defaultRecipes.denseMnist);
  // A built-in recipe may have gained settings since the run began. A file with more is another.
  const isFile = recipe !== undefined && !recipeNames.includes(recipe.toLowerCase());
  const unknown = Object.keys(definition.settings ?? {}).find(
    (name) => given !== undefined && !Object.hasOwn(given.settings, name),
  );
  if (isFile && unknown !== undefined)
    throw new LockstepError(
      'resume-invalid',
      msg`The recipe ${recipe} is not the one that the run began with, which had no setting '${unknown}'. Restore it, give its location with ${option('recipe')}, or start a new run.`,
    );
  return {
    ...definition.make(given),
    definition,
    needs: recipeNeeds(definition, given?.base),
    description: { given, resolvedFlags: { set, pictureSize, target, columns }, decisions: [] },
    bases,
  };
}
