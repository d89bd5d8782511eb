import type { Recipe, RecipeFunction } from '@lockstep/shared';
import { gans } from './gan/index.ts';

/** Finds a built-in recipe as `builtIn` does. Most runs train a GAN, and then load no other family. */
export async function loadBuiltIn(name: string): Promise<Recipe | RecipeFunction> {
  return Object.hasOwn(gans.recipes, name)
    ? (gans.recipes[name] as Recipe | RecipeFunction)
    : (await import('./index.ts')).builtIn(name);
}
