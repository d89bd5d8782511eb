/** `defineRecipe`, which gives a recipe its types, and a recipe function its settings and needs. */
import type { Needs } from './needs.ts';
import type { RealSpec, Recipe, RecipeArguments, Settings } from './recipe.ts';
import { completeRecipe, type ShortRecipe } from './short-recipe.ts';

export interface RecipeFunction<S extends Settings = Settings> {
  (args: RecipeArguments<S>): Recipe;
  /** Defaults of the recipe's settings. */
  readonly settings: S;
  readonly needs?: Needs;
}

// Both cases have one return type: with a type for each, the compiler would not mark a typo where
// it is.
/**
 * Returns the recipe or recipe function that it is given, with its defaults. Editors then check it:
 * each network, input and field must exist. For that check, a function calls it again on the object
 * that it returns.
 *
 * @example
 * import { defineRecipe } from 'lockstep';
 *
 * export default defineRecipe({
 *   batchSize: 64,
 *   epochs: 3,
 *   data: { image: { shape: [28, 28, 1], range: [0, 1] }, label: { shape: [], dtype: 'int32', classes: 10 } },
 *   networks: {
 *     classifier: (tf) =>
 *       tf.sequential({ layers: [tf.layers.flatten({ inputShape: [28, 28, 1] }), tf.layers.dense({ units: 10 })] }),
 *   },
 *   phases: [
 *     { loss: ({ tf, networks, image, label }) => tf.losses.softmaxCrossEntropy(tf.oneHot(label, 10), networks.classifier(image)) },
 *   ],
 *   optimizers: { classifier: { kind: 'adam', learningRate: 1e-3 } },
 * });
 */
export function defineRecipe<
  const N extends string,
  const I extends string = never,
  const D extends string = never,
  const C extends string = never,
  const B extends string = never,
>(
  recipe: ShortRecipe<N, I, D, C, B> | ((args: RecipeArguments) => ShortRecipe),
): Recipe & RecipeFunction;
/**
 * Defines a recipe function that needs `imagePairs`, so that its data has the images A and B.
 *
 * @example
 * import { defineRecipe, type Recipe } from 'lockstep';
 *
 * declare function unet(from: readonly number[], to: readonly number[], width: number): Recipe;
 * export default defineRecipe(
 *   ({ data, settings }) => unet(data.A.shape, data.B.shape, settings.width),
 *   { width: 64 },
 *   { imagePairs: 'paired' },
 * );
 */
export function defineRecipe<S extends Settings>(
  make: (
    args: RecipeArguments<S> & { readonly data: Readonly<Record<'A' | 'B', RealSpec>> },
  ) => ShortRecipe,
  settings: S,
  needs: Needs<NoInfer<S>> & { readonly imagePairs: 'paired' | 'unpaired' },
): RecipeFunction<S>;
/**
 * Defines a recipe as a function of the data and of settings. `settings` holds their defaults,
 * which `--set width=128` changes. `needs` says how the data is to be prepared for it, such as
 * `{ classes: true }` for a classifier.
 *
 * @example
 * import { defineRecipe, type Recipe } from 'lockstep';
 *
 * declare function autoencoder(shape: readonly number[], width: number): Recipe;
 * export default defineRecipe(
 *   ({ data, settings }) => autoencoder(data['image']!.shape, settings.width),
 *   { width: 64 },
 * );
 */
export function defineRecipe<S extends Settings>(
  make: (args: RecipeArguments<S>) => ShortRecipe,
  settings: S,
  needs?: Needs<NoInfer<S>>,
): RecipeFunction<S>;
export function defineRecipe(recipe: object, settings: Settings = {}, needs?: Needs): object {
  return typeof recipe === 'function'
    ? Object.assign(
        (args: RecipeArguments) => completeRecipe(recipe(args)),
        { settings },
        needs && { needs },
      )
    : completeRecipe(recipe as ShortRecipe);
}
