import { builtInRecipe } from '@lockstep/models';
import {
  completeRecipe,
  isRecipeFunction,
  type Recipe,
  recipeFor,
  type RecipeFunction,
} from '@lockstep/shared';
import type { ExportedRun } from '../exported-run.ts';

/** Loads the recipe of an export. Its files lie beside every bundle that has this function. */
export async function recipeOf({ recipe, recipeFile, given }: ExportedRun): Promise<Recipe> {
  if (recipeFile === undefined) return builtInRecipe(recipe, given);
  const { default: exported } = (await import(new URL(recipeFile, import.meta.url).href)) as {
    readonly default: Recipe | RecipeFunction;
  };
  return completeRecipe(
    isRecipeFunction(exported) ? recipeFor(exported, given!, recipe) : exported,
  );
}
