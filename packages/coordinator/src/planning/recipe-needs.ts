import { impliedNeeds, type RecipeDefinition } from '@lockstep/models';
import type { PretrainedBase, Needs, Settings } from '@lockstep/shared';

/** Returns the needs that a recipe declares, or else those that its settings imply. */
export function recipeNeeds(
  { settings, needs }: RecipeDefinition,
  base: PretrainedBase | undefined,
): Needs {
  return needs ?? (settings === undefined ? {} : impliedNeeds(settings, base));
}

/** Whether a recipe with these settings takes its classes from the data's labels. */
export function needsClasses({ classes, optionalClasses }: Needs, settings: Settings): boolean {
  const optional =
    typeof optionalClasses === 'string' ? settings[optionalClasses] : optionalClasses;
  return classes === true || optional === true;
}
