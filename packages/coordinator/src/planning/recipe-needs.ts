import type { DataRequest } from '@lockstep/data/core';
import { impliedNeeds, type RecipeDefinition } from '@lockstep/models/core';
import { LockstepError, type Needs, type PretrainedBase, type Settings } from '@lockstep/shared';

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

/** Returns a need that is a side in pixels, or names the setting with one. Throws `usage`. */
export function readSide(
  need: number | string | undefined,
  settings: Settings,
): number | undefined {
  if (typeof need !== 'string') return need;
  const side = settings[need] as number;
  if (Number.isInteger(side) && side >= 8) return side;
  throw new LockstepError(
    'usage',
    `--set ${need}=${side}: this setting takes a whole number of pixels, at least 8.`,
  );
}

/** How a recipe with these settings reads two images in each sample, if it needs them. */
export function neededPairs(
  { imagePairs, cropSize }: Needs,
  settings: Settings,
): DataRequest['pairs'] {
  return imagePairs && { matching: imagePairs, cropSize: readSide(cropSize, settings) };
}
