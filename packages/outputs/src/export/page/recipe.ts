import { builtInRecipe } from '@lockstep/models';
import {
  noteWeights,
  provideTensorFlow,
  withFixedConstants,
  withFixedRandom,
} from '@lockstep/models/core';
import {
  completeRecipe,
  isRecipeFunction,
  type Recipe,
  recipeFor,
  type RecipeFunction,
  type Tf,
} from '@lockstep/shared';
import type { ExportedRun } from '../exported-run.ts';

/** Loads the recipe of an export. Its files lie beside every bundle that has this function. */
export async function recipeOf(
  tf: Tf,
  { recipe, recipeFile, given }: ExportedRun,
): Promise<Recipe> {
  if (recipeFile === undefined) return builtInRecipe(recipe, given);
  provideTensorFlow(tf);
  // Random constants get the numbers that they have had in training.
  noteWeights(tf);
  const { default: exported } = (await import(new URL(recipeFile, import.meta.url).href)) as {
    readonly default: Recipe | RecipeFunction;
  };
  const made = isRecipeFunction(exported)
    ? withFixedRandom('recipeFunction', 0, () => recipeFor(exported, given!, recipe))
    : exported;
  return withFixedConstants(completeRecipe(made));
}
