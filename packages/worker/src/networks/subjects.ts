/** How errors name the part of a recipe that has failed. */
import { whereIn } from '@lockstep/models/core';
import type { Recipe } from '@lockstep/shared';

export type NamedRecipe = Pick<Recipe, 'name' | 'isFromScript'>;

/** The subject of a sentence about a part of a recipe: "Recipe 'gan', phase 'generator'". */
export function subjectOf({ name, isFromScript }: NamedRecipe, part: string): string {
  return isFromScript ? 'The model' : `Recipe '${name}', ${part}`;
}

/** Where an error comes from, as ' in patterns.ts:48'. Empty for the file that `fit` has written. */
export function sourceLineOf({ isFromScript }: NamedRecipe, error: unknown): string {
  return isFromScript ? '' : whereIn(error);
}
