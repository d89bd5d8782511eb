/** Conditional models (`conditionedOn`): the class or the caption of each image that they draw. */
import { captionOf } from './captions.ts';
import type { CaptionSpec, ClassSpec, Recipe } from './recipe.ts';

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
 * The number of images in a grid: by default, each class or example caption has the same number of
 * rows.
 */
export function gridPictures(recipe: ConditionedRecipe): number {
  const { classes, captions } = conditionOf(recipe);
  const kinds = classes?.classes ?? Math.max(1, captions?.examples?.length ?? 0);
  const rows =
    kinds > defaultRows ? Math.min(kinds, mostRows) : kinds * Math.floor(defaultRows / kinds);
  return (recipe.gridRows ?? rows) * gridColumns;
}

function wantedInRow({ classes, captions }: Condition, row: number): Wanted {
  if (classes !== undefined) return row % classes.classes;
  const { examples = [] } = captions!;
  return examples[row % examples.length] ?? [];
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
  for (let index = 0; index < count; index += 1) {
    const own =
      wanted ?? wantedInRow(conditionOf(recipe), Math.floor((start + index) / gridColumns));
    values.set([own].flat().slice(0, length), index * length);
  }
  return { [conditionedOn]: values };
}

/** Names of the rows of a grid: their classes or captions. Undefined if all rows show the same. */
export function rowNames(recipe: ConditionedRecipe): readonly string[] | undefined {
  const condition = conditionOf(recipe);
  const { classes, captions } = condition;
  if ((classes === undefined || classes.classes < 2) && captions?.examples === undefined)
    return undefined;
  return Array.from({ length: gridPictures(recipe) / gridColumns }, (_, row) => {
    const wanted = wantedInRow(condition, row);
    return typeof wanted === 'number'
      ? (classes!.names?.[wanted] ?? String(wanted))
      : captionOf(wanted, captions!);
  });
}
