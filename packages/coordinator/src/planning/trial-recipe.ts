/** Calls a recipe function while a run is planned, to learn what the recipe reads and needs. */
import { checkBaseConfig, type LoadedRecipe, type RecipeDefinition } from '@lockstep/models/core';
import type { PretrainedBase, RecipeArguments } from '@lockstep/shared';
import type { InitSource } from './initial-weights/source.ts';

/**
 * Makes a recipe with the base that `--init-from` names among its arguments. Only a recipe with
 * `bases` keeps that argument, in its hash too.
 */
export function makeTrial(
  definition: RecipeDefinition,
  args: RecipeArguments | undefined,
  base: PretrainedBase | undefined,
  source: InitSource | undefined,
): LoadedRecipe {
  if (args === undefined || base === undefined || source === undefined)
    return definition.make(args);
  const loaded = definition.make({ ...args, base });
  const { name, text } = source;
  const { bases } = loaded.recipe;
  if (bases === undefined || (name !== undefined && !Object.hasOwn(bases, name)))
    return definition.make(args);
  checkBaseConfig(text, base);
  return loaded;
}
