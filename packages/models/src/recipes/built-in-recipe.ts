import type { RecipeArguments } from '@lockstep/shared';
import { builtIn } from '../families/index.ts';
import { type LoadedRecipe, makeBuiltIn } from './recipe-file.ts';

/** Loads a built-in recipe by its name, at once and never from a file. */
export function loadBuiltInRecipe(name: string, args?: RecipeArguments): LoadedRecipe {
  return makeBuiltIn(name, builtIn(name), args);
}
