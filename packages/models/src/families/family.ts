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
}

/**
 * The recipes that one function makes from several arguments, by name. `file`: the name of the
 * function's file.
 */
export function madeBy<Argument>(
  file: string,
  make: (argument: Argument) => Recipe | RecipeFunction,
  named: Readonly<Record<string, Argument>>,
): Required<Family> {
  const entries = Object.entries(named);
  return {
    recipes: Object.fromEntries(entries.map(([name, argument]) => [name, make(argument)])),
    made: Object.fromEntries(entries.map(([name, argument]) => [name, { file, argument }])),
  };
}
