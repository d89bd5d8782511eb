/** Conditional models (`conditionedOn`): the class or the caption of each image that they draw. */
import { captionOf } from './captions.ts';
import { className, type DataClass, hasSamples, listClasses } from './classes.ts';
import type { CaptionSpec, ClassSpec, Recipe, RecipeArguments } from './recipe.ts';

/** The number of images in each row of a grid. */
export const gridColumns = 8;
const defaultRows = 8;
/** The most rows that a grid has by default, for models with many classes. */
const mostRows = 16;

type ConditionedRecipe = Pick<Recipe, 'gridRows' | 'conditionedOn' | 'isClassOptional' | 'data'>;

/**
 * The condition of an image: a class, or the tokens of a caption. An empty list asks for nothing in
 * particular.
 */
export type Wanted = number | readonly number[];

/**
 * The condition of samples for which nobody has named one. A model that can draw its classes does
 * so. For others it is undefined: each row of a grid then has its own.
 */
export function defaultCondition({ isClassOptional }: ConditionedRecipe): Wanted | undefined {
  return isClassOptional === true ? [] : undefined;
}

interface Condition {
  readonly classes?: ClassSpec;
  readonly captions?: CaptionSpec;
}

/**
 * The classes or captions that a recipe's model draws images for. It has neither if it is not
 * conditional.
 */
export function conditionOf({
  conditionedOn,
  data,
}: Pick<Recipe, 'conditionedOn' | 'data'>): Condition {
  if (conditionedOn === undefined) return {};
  const spec = data![conditionedOn] as ClassSpec | CaptionSpec;
  return spec.shape.length === 0
    ? { classes: spec as ClassSpec }
    : { captions: spec as CaptionSpec };
}

/**
 * All classes of `conditionedOn`. With the recipe's arguments, they have their numbers of samples
 * also where only `statistics` has counted them.
 */
export function conditionClasses(recipe: ConditionedRecipe, given?: RecipeArguments): DataClass[] {
  const { classes } = conditionOf(recipe);
  const counts = recipe.conditionedOn === 'label' ? given?.statistics?.classCounts : undefined;
  return classes === undefined ? [] : listClasses({ ...(counts && { counts }), ...classes });
}

/** The classes that grids, menus and exports show: those with training samples. */
export function generatedClasses(recipe: ConditionedRecipe, given?: RecipeArguments): DataClass[] {
  return conditionClasses(recipe, given).filter(hasSamples);
}

/** The classes or example captions that the rows of a grid take in turn. At least one. */
function rowConditions(recipe: ConditionedRecipe): readonly Wanted[] {
  const { captions } = conditionOf(recipe);
  const conditions = captions?.examples ?? generatedClasses(recipe).map(({ index }) => index);
  return conditions.length === 0 ? [[]] : conditions;
}

/**
 * The number of images in a grid: by default, each class or example caption has the same number of
 * rows.
 */
export function gridPictures(recipe: ConditionedRecipe): number {
  const kinds = rowConditions(recipe).length;
  const rows =
    kinds > defaultRows ? Math.min(kinds, mostRows) : kinds * Math.floor(defaultRows / kinds);
  return (recipe.gridRows ?? rows) * gridColumns;
}

/**
 * The class or caption of images `start` to `start + count` of a grid, by the field's name:
 * `wanted`, or that of the image's row.
 */
export function conditionRows(
  recipe: ConditionedRecipe,
  start: number,
  count: number,
  wanted?: Wanted,
): Readonly<Record<string, Int32Array>> {
  const { conditionedOn, isClassOptional = false, data } = recipe;
  if (conditionedOn === undefined || (isClassOptional && [wanted].flat().length === 0)) return {};
  const length = data![conditionedOn]!.shape[0] ?? 1;
  const values = new Int32Array(count * length);
  const rows = wanted === undefined ? rowConditions(recipe) : [wanted];
  for (let index = 0; index < count; index += 1) {
    const own = rows[Math.floor((start + index) / gridColumns) % rows.length]!;
    values.set([own].flat().slice(0, length), index * length);
  }
  return { [conditionedOn]: values };
}

/** Names of the rows of a grid: their classes or captions. Undefined if all rows show the same. */
export function rowNames(recipe: ConditionedRecipe): readonly string[] | undefined {
  const { classes, captions } = conditionOf(recipe);
  if ((classes === undefined || classes.classes < 2) && captions?.examples === undefined)
    return undefined;
  const rows = rowConditions(recipe);
  return Array.from({ length: gridPictures(recipe) / gridColumns }, (_, row) => {
    const wanted = rows[row % rows.length]!;
    return typeof wanted === 'number' ? className(classes!, wanted) : captionOf(wanted, captions!);
  });
}
