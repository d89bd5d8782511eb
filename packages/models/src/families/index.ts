/** The list of the families of models, and their built-in recipes. */
import {
  closestNames,
  mnistArguments,
  isRecipeFunction,
  LockstepError,
  type Recipe,
  recipeFor,
  type RecipeFunction,
  type RecipeArguments,
} from '@lockstep/shared';
import { autoencoders } from './autoencoder/index.ts';
import { classifiers } from './classifier/index.ts';
import { recipeNames } from './descriptions.ts';
import { diffusions } from './diffusion/index.ts';
import type { Family, PublishedForm } from './family.ts';
import { gans } from './gan/index.ts';
import { gpts } from './gpt/index.ts';
import { llamas } from './llama/index.ts';
import { composers } from './music/index.ts';
import { resnets } from './resnet/index.ts';
import { sounds } from './sound/index.ts';
import { stylegans } from './stylegan/index.ts';
import { tabular } from './tabular/index.ts';
import { translators } from './translation/index.ts';
import { videos } from './video/index.ts';

export const families: readonly Family[] = [
  autoencoders,
  gans,
  stylegans,
  translators,
  classifiers,
  resnets,
  diffusions,
  tabular,
  gpts,
  llamas,
  composers,
  sounds,
  videos,
];

const all: Family['recipes'] = Object.fromEntries(
  families.flatMap(({ recipes }) => Object.entries(recipes)),
);

/**
 * How the weights of a published model are translated. Those of no known family get GPT-2's table,
 * which passes other names on.
 */
export function publishedFormOf({
  model_type: type,
}: Readonly<Record<string, unknown>>): PublishedForm {
  return (
    families.find(({ published }) => published?.modelTypes.includes(String(type)))?.published ??
    gpts.published!
  );
}

/**
 * Finds a built-in recipe or recipe function by its name, in any letter case. Throws
 * `recipe-invalid` with the known names.
 */
export function builtIn(name: string): Recipe | RecipeFunction {
  const known = name.toLowerCase();
  if (Object.hasOwn(all, known)) return all[known]!;
  const [near] = closestNames(name, recipeNames);
  const guess = near === undefined ? '' : ` Did you mean '${near}'?`;
  throw new LockstepError(
    'recipe-invalid',
    `There is no recipe '${name.slice(0, 128)}'.${guess} Recipes are ${recipeNames.join(', ')}; a recipe of your own is given by its path, such as ./my-recipe.mjs.`,
  );
}

/** Makes a built-in recipe for the given data, or for MNIST. Throws `recipe-invalid`. */
export function builtInRecipe(name: string, args?: RecipeArguments): Recipe {
  const found = builtIn(name);
  return isRecipeFunction(found)
    ? recipeFor(found, args ?? mnistArguments(found.settings), `Recipe '${name}'`)
    : found;
}
