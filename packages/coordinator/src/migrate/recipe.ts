/** The settings and the hashes by which earlier releases knew a run's recipe. */
import type { RecipeFiles } from '@lockstep/models/core';
import {
  hashWithArguments,
  type RecipeArguments,
  type Settings,
  sha256,
  version,
} from '@lockstep/shared';
import { fieldsOf, type Stored } from './settings.ts';

/** The settings that built-in recipes have gained, with the values that describe their earlier runs. */
const gainedSettings: ReadonlyMap<unknown, Settings> = new Map<string, Settings>([
  ['conv-gan', { decay: false, classes: false }],
  ['pictures', { temperature: 1, gate: false }],
  ['numbers', { pieces: 0, weightDecay: 0, average: 0 }],
  ['pix2pix', { flip: true }],
  ['cyclegan', { flip: true }],
]);

/** Returns `about` with every setting that the run's built-in recipe has today. */
export function withAllSettings(about: Stored, { recipe }: Stored): Stored {
  const given = fieldsOf(about['given']);
  const gained = gainedSettings.get(recipe);
  if (gained === undefined || given['settings'] === undefined) return about;
  const stored = fieldsOf(given['settings']);
  const missing = Object.entries(gained).filter(([name]) => !Object.hasOwn(stored, name));
  return { ...about, given: { ...given, settings: { ...stored, ...Object.fromEntries(missing) } } };
}

/** Turns the description of a model's folder that any release has written into one of this release. */
export const migrateModel = (stored: Stored): Stored => withAllSettings(stored, stored);

/**
 * Whether a stored hash is that of these files, called with these arguments. Up to 0.6.2, it was a
 * hash of their bytes, with the line ends of one system. 0.1.0 left out the files that they import.
 */
export function isCodeWithHash(
  stored: string | undefined,
  code: RecipeFiles,
  given: RecipeArguments | undefined,
): boolean {
  const matches = (hash: string): boolean =>
    stored === (given === undefined ? hash : hashWithArguments(hash, given));
  return (
    matches(code.hash) ||
    [undefined, '\n', '\r\n'].some((lineEnd) => matches(code.hashOfBytes(lineEnd))) ||
    matches(sha256(code.ownBytes))
  );
}

/** What a config.json or a checkpoint says of its recipe. */
interface StoredRecipe {
  readonly recipeHash?: string | undefined;
  readonly lockstepVersion?: string | undefined;
}

interface PresentRecipe {
  readonly hash: string;
  readonly given?: RecipeArguments | undefined;
}

/**
 * Whether a run was trained with this recipe, as far as its hash tells. `code`: undefined for a
 * built-in one, whose hash holds only within a release. Across releases, the caller compares its
 * name, its settings are the run's, and `fitNetwork` checks the layout of its weights.
 */
export function isSameRecipeAs(
  { recipeHash, lockstepVersion = version }: StoredRecipe,
  { hash, given }: PresentRecipe,
  code: RecipeFiles | undefined,
): boolean {
  if (recipeHash === undefined || recipeHash === hash) return true;
  return code === undefined ? lockstepVersion !== version : isCodeWithHash(recipeHash, code, given);
}
