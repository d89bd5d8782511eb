/**
 * Finds the recipe of a run. Code is never sent: the worker has the recipe itself, built in or in
 * its --recipe, and the hashes must match.
 */
import { dirname, join } from 'node:path';
import {
  type LoadedRecipe,
  loadRecipe,
  nameRecipeFile,
  openRecipe,
  recipeNames,
} from '@lockstep/models/core';
import { exists, LockstepError, type Recipe, type RunSettings } from '@lockstep/shared';

/**
 * Loads the worker's own copy of a run's recipe. Throws `recipe-mismatch` if its hash is not that
 * of the coordinator's.
 */
export async function findRecipe(
  wanted: RunSettings['recipe'],
  recipeFile: string | undefined,
): Promise<Recipe> {
  const { recipe, hash } =
    recipeFile === undefined
      ? await builtIn(wanted)
      : await loadRecipe(recipeFile, wanted.given && (() => wanted.given!));
  if (hash === wanted.hash) return recipe;
  if (recipe.isFromScript) return findScriptRecipe(wanted, dirname(recipeFile!));
  const hint =
    recipeFile === undefined
      ? "if the coordinator has a recipe file, give this worker a copy of it with --recipe; otherwise install the coordinator's version of Lockstep"
      : `use the coordinator's copy of ${recipeFile}, byte for byte. Line endings matter, and a git checkout may change them: copy the file itself, with scp`;
  throw new LockstepError(
    'recipe-mismatch',
    `The recipe '${recipe.name}' on this machine (${hash.slice(0, 12)}) differs from the run's '${wanted.name}' (${wanted.hash.slice(0, 12)}): ${hint}.`,
  );
}

/** Loads a further model of a script, from the folder that has the recipe of its first. */
async function findScriptRecipe({ hash }: RunSettings['recipe'], folder: string): Promise<Recipe> {
  const name = nameRecipeFile(hash);
  const file = join(folder, name);
  const loaded = (await exists(file)) ? await loadRecipe(file) : undefined;
  if (loaded?.hash === hash) return loaded.recipe;
  throw new LockstepError(
    'recipe-mismatch',
    `The script trains a model whose recipe is not in ${folder} on this machine. Share the script's newest folder workers-N with this machine, or copy all of its files recipe*.cjs there.`,
  );
}

/**
 * Loads a built-in recipe by name, never by path: otherwise the coordinator could make this worker
 * run any local module.
 */
async function builtIn({ name, given }: RunSettings['recipe']): Promise<LoadedRecipe> {
  if (recipeNames.includes(name)) return (await openRecipe(name)).make(given);
  throw new LockstepError(
    'recipe-mismatch',
    `The run uses the recipe '${name}', which is not built in: start the worker with --recipe FILE.`,
  );
}
