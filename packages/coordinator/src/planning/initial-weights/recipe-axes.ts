/**
 * The classes, words and features that a recipe has for the data of an earlier run, and for that of
 * the new one.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  dataInputs,
  type DataSpec,
  elementCount,
  listClasses,
  type RecipeArguments,
  type Recipe,
  respellClasses,
} from '@lockstep/shared';
import type { Axis } from './axes.ts';

/** A recipe, and what it was made from. It is undefined if the function fails for that data. */
interface RecipeWithArguments {
  readonly recipe: Recipe | undefined;
  readonly given: RecipeArguments;
}

/** Lists the axes whose names have changed. */
export function changedAxes(earlier: RecipeWithArguments, now: RecipeWithArguments): Axis[] {
  const ofFields = Object.entries(now.given.data).map(([field, spec]): Axis => ({
    kind: field === now.recipe?.conditionedOn ? 'condition' : 'classes',
    there: respellClasses(classesOf(earlier.given.data[field]), classesOf(spec)),
    here: classesOf(spec),
  }));
  const features: Axis = {
    kind: 'features',
    there: featuresOf(earlier.recipe),
    here: featuresOf(now.recipe),
  };
  return [...ofFields, features].filter(
    ({ there, here }) => there.length > 0 && here.length > 0 && !isDeepStrictEqual(there, here),
  );
}

/**
 * Classes without names are called by their numbers. Tokens are no classes: their numbers are the
 * tokenizer's.
 */
function classesOf(spec: DataSpec | undefined): readonly string[] {
  if (spec === undefined || 'range' in spec) return [];
  return spec.shape.length === 0 ? listClasses(spec).map(({ name }) => name) : (spec.names ?? []);
}

function featuresOf(recipe: Recipe | undefined): readonly string[] {
  if (recipe?.featureNames !== undefined || recipe?.predict === undefined)
    return recipe?.featureNames ?? [];
  const inputs = dataInputs(recipe);
  return recipe.predict.inputs.flatMap((field) => {
    const { spec } = inputs.find(({ name }) => name === field)!;
    if ('range' in spec) return [];
    const classes = classesOf(spec).map((name) => `${field}=${name}`);
    return classes.length > 0
      ? classes
      : Array.from({ length: elementCount(spec.shape) }, (_, index) => `${field}[${index}]`);
  });
}
