import { builtInRecipe } from '@lockstep/models';
import { provideTensorFlow } from '@lockstep/models/core';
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
  const { default: exported } = (await import(new URL(recipeFile, import.meta.url).href)) as {
    readonly default: Recipe | RecipeFunction;
  };
  return completeRecipe(
    isRecipeFunction(exported) ? recipeFor(exported, given!, recipe) : exported,
  );
}
