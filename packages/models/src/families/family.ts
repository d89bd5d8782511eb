/** The interface of a family of models. `index.ts` lists the families. */
import type { Recipe, RecipeFunction } from '@lockstep/shared';

export interface Family {
  /**
   * Its built-in recipes, by name. The source of each is the file of that name in the family's
   * folder, unless `made` names another. Functions may have settings of fixed types, although
   * `RecipeFunction` takes any.
   */
  readonly recipes: Readonly<Record<string, Recipe | ((args: never) => Recipe)>>;
  /**
   * For recipes that a function makes: the name of that function's file, and its argument.
   * `coordinator recipe` writes them into a copy.
   */
  readonly made?: Readonly<Record<string, { readonly file: string; readonly argument: unknown }>>;
  /**
   * How its published weights become the start of a recipe's networks. Frozen bases need none: they
   * keep their published names.
   */
  readonly published?: PublishedForm;
}

/**
 * Settings of the layers that published weights come from: with others, weights of the same shapes
 * compute something else.
 */
export interface Architecture {
  readonly heads: number | undefined;
  readonly activation: string | undefined;
  /** The small number that layer normalization adds to the variance. */
  readonly epsilon: number | undefined;
}

export interface Translation {
  /** The name that a published tensor has in the recipe; undefined for one that is no weight. */
  nameOf(tensor: string): string | undefined;
  /** Changes the values of a weight in place, where the recipe's layer computes in another way. */
  convert(weight: {
    readonly name: string;
    readonly shape: readonly number[];
    readonly values: Float32Array;
  }): void;
  readonly architecture: Architecture;
}

export interface PublishedForm {
  /** The family's values of `model_type` in config.json. */
  readonly modelTypes: readonly string[];
  /**
   * Returns how a published model's weights map to the recipe's. `refuse` throws the error for a
   * config.json that cannot be used.
   */
  translation(
    config: Readonly<Record<string, unknown>>,
    refuse: (problem: string) => never,
  ): Translation;
}

/**
 * The recipes that one function makes from several arguments, by name. `file`: the name of the
 * function's file.
 */
export function madeBy<Argument>(
  file: string,
  make: (argument: Argument) => Recipe | RecipeFunction,
  named: Readonly<Record<string, Argument>>,
): Required<Omit<Family, 'published'>> {
  const entries = Object.entries(named);
  return {
    recipes: Object.fromEntries(entries.map(([name, argument]) => [name, make(argument)])),
    made: Object.fromEntries(entries.map(([name, argument]) => [name, { file, argument }])),
  };
}
