import { hashWith, type Recipe, type Settings, sha256, withoutCounts } from '@lockstep/shared';

/**
 * Returns the hash by which the runs and workers of one release know a built-in recipe. It covers
 * what the recipe declares, and the `settings` that a recipe function got. Its functions are the
 * release's own.
 */
export function builtInHash(recipe: Recipe, settings: Settings = {}): string {
  const { name, data, real, inputs, phases, optimizers, spectralNormalization } = recipe;
  const declared = {
    name,
    data: data && withoutCounts(data),
    real,
    inputs,
    networks: Object.keys(recipe.networks),
    phases,
    optimizers,
    spectralNormalization,
  };
  return hashWith(sha256(`built-in ${JSON.stringify(declared)}`), settings);
}
