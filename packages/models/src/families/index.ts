/** The list of the families of models, and their built-in recipes. */
import {
  closestNames,
  invalidRecipe,
  mnistArguments,
  isRecipeFunction,
  type Recipe,
  recipeFor,
  type RecipeFunction,
  type RecipeArguments,
} from '@lockstep/shared';
import { aae } from './autoencoder/aae.ts';
import { digits } from './autoencoder/digits.ts';
import { vae } from './autoencoder/vae.ts';
import { classifier } from './classifier/classifier.ts';
import { smallClassifier } from './classifier/small-classifier.ts';
import { recipeNames } from './descriptions.ts';
import { diffusion } from './diffusion/diffusion.ts';
import { flow } from './diffusion/flow.ts';
import { pictures } from './diffusion/pictures.ts';
import { points } from './diffusion/points.ts';
import type { Family } from './family.ts';
import { gans } from './gan/index.ts';
import { gpts } from './gpt/index.ts';
import { dpo } from './llama/dpo.ts';
import { llama } from './llama/llama.ts';
import { music } from './music/music.ts';
import { resnetClassifier } from './resnet/resnet-classifier.ts';
import { sound } from './sound/sound.ts';
import { stylegan } from './stylegan/stylegan.ts';
import { tabular } from './tabular/index.ts';
import { cyclegan } from './translation/cyclegan.ts';
import { pix2pix } from './translation/pix2pix.ts';
import { video } from './video/video.ts';

export const families: readonly Family[] = [
  // Models that learn to restore their input from a short code.
  { recipes: { digits, aae, vae } },
  gans,
  // Style-based generators.
  { recipes: { stylegan } },
  // GANs that translate one image into another.
  { recipes: { pix2pix, cyclegan } },
  // Classifiers of images.
  { recipes: { classifier, 'small-classifier': smallClassifier } },
  // Pretrained ResNets as frozen bases, and a classifier on their features.
  { recipes: { 'resnet-classifier': resnetClassifier } },
  // Models that lead from noise to samples in steps: diffusion and normalizing flows.
  { recipes: { diffusion, flow, pictures, points } },
  tabular,
  gpts,
  // Open language models with Llama's architecture, as frozen bases under adapters.
  { recipes: { llama, dpo } },
  // Models of music.
  { recipes: { music } },
  // Models of short sounds.
  { recipes: { sound } },
  // Models of video.
  { recipes: { video } },
];

const all: Family['recipes'] = Object.fromEntries(
  families.flatMap(({ recipes }) => Object.entries(recipes)),
);

/**
 * Finds a built-in recipe or recipe function by its name, in any letter case. Throws
 * `recipe-invalid` with the known names.
 */
export function builtIn(name: string): Recipe | RecipeFunction {
  const known = name.toLowerCase();
  if (Object.hasOwn(all, known)) return all[known] as Recipe | RecipeFunction;
  const [near] = closestNames(name, recipeNames);
  const guess = near === undefined ? '' : ` Did you mean '${near}'?`;
  throw invalidRecipe(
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
