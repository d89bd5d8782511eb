import {
  closestNames,
  givenMnist,
  isRecipeFunction,
  LockstepError,
  type Recipe,
  recipeFor,
  type RecipeFunction,
  type RecipeGiven as Given,
} from '@lockstep/shared';
import { aae } from './autoencoder/aae.ts';
import { classifier } from './classifier/classifier.ts';
import { conditionalGan } from './gan/conditional-gan.ts';
import { dcgan } from './gan/dcgan.ts';
import { denseGan } from './gan/dense-gan.ts';
import { diffusion } from './diffusion/diffusion.ts';
import { digits } from './autoencoder/digits.ts';
import { flow } from './diffusion/flow.ts';
import { gan } from './gan/gan.ts';
import { gpt } from './gpt/gpt.ts';
import { llama } from './llama/llama.ts';
import { numbers } from './tabular/numbers.ts';
import { pictures } from './diffusion/pictures.ts';
import { points } from './diffusion/points.ts';
import { vae } from './autoencoder/vae.ts';
import { wganGp } from './gan/wgan-gp.ts';

/** Settings of `distilgpt2` and `gpt2`, for fine-tuning published weights, which allow a context of up to 1024 tokens. */
const published = {
  heads: 12,
  width: 768,
  context: 128,
  vocabulary: 50_257,
  batchSize: 8,
  epochs: 3,
  optimizer: { kind: 'adam', learningRate: 5e-5, clipNorm: 1 },
} as const;

/** Arguments of the functions that make some of the built-in recipes, such as `gan` and `gpt`. */
export const settings = {
  // Chosen by the images after 8 epochs. With beta1 0.9, the generator stopped learning within two epochs, at several rates and batch sizes.
  // A rate of 1e-3 gave clearer digits after 4 epochs than 5e-4 after 8.
  gan: {
    name: 'gan',
    slope: 0.2,
    batchSize: 256,
    epochs: 8,
    optimizer: { kind: 'adam', learningRate: 1e-3, beta1: 0.5 },
  },
  // The first settings of the project, which learn slowly.
  'gan-seed': {
    name: 'gan-seed',
    slope: 0,
    batchSize: 128,
    epochs: 10,
    optimizer: { kind: 'adam', learningRate: 1e-4 },
  },
  dcgan: 64,
  'wgan-gp': 512,
  // For a book of about a megabyte. On ten plays of Shakespeare, the loss after 2,000 steps is 1.74; with batches of 12 and a rate of 1e-3, 1.93.
  gpt: {
    name: 'gpt',
    layers: 4,
    heads: 4,
    width: 128,
    context: 64,
    vocabulary: 256,
    batchSize: 32,
    epochs: 5,
    optimizer: {
      kind: 'adamw',
      learningRate: 2e-3,
      beta2: 0.99,
      weightDecay: 0.1,
      clipNorm: 1,
      schedule: { kind: 'cosine', warmupSteps: 100, steps: 2000, to: 0.1 },
    },
  },
  distilgpt2: { name: 'distilgpt2', layers: 6, ...published },
  gpt2: { name: 'gpt2', layers: 12, ...published },
} as const;

const all: Readonly<Record<string, Recipe | RecipeFunction>> = {
  digits,
  aae,
  gan: gan(settings.gan),
  'gan-seed': gan(settings['gan-seed']),
  dcgan: dcgan(settings.dcgan),
  'wgan-gp': wganGp(settings['wgan-gp']),
  'conditional-gan': conditionalGan,
  vae,
  classifier,
  'dense-gan': denseGan,
  diffusion,
  flow,
  // Its settings have fixed types, and `RecipeFunction` takes any.
  pictures: pictures as unknown as RecipeFunction,
  numbers,
  points,
  gpt: gpt(settings.gpt),
  distilgpt2: gpt(settings.distilgpt2),
  gpt2: gpt(settings.gpt2),
  llama: llama as unknown as RecipeFunction,
};

export const recipeNames: readonly string[] = Object.keys(all);

/** Finds a built-in recipe or recipe function by its name, in any letter case. Throws `recipe-invalid` with the known names. */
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
export function builtInRecipe(name: string, given?: Given): Recipe {
  const found = builtIn(name);
  return isRecipeFunction(found) ? recipeFor(found, given ?? givenMnist(found.settings), `Recipe '${name}'`) : found;
}
