import { impliedNeeds, type RecipeDefinition } from '@lockstep/models';
import type { PretrainedBase, Needs } from '@lockstep/shared';

/** Returns the needs that a recipe declares, or else those that its settings imply. */
export function recipeNeeds(
  { settings, needs }: RecipeDefinition,
  base: PretrainedBase | undefined,
): Needs {
  return needs ?? (settings === undefined ? {} : impliedNeeds(settings, base));
}
