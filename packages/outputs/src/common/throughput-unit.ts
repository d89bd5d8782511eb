/**
 * The unit in which the speed of a recipe is shown. Public fields that are called `images` count
 * samples, whatever the unit.
 */
import { elementCount, imageInput, type Recipe, textGenerator } from '@lockstep/shared';

export interface ThroughputUnit {
  readonly unit: 'images' | 'tokens' | 'samples';
  readonly perSample: number;
}

export function throughputUnit(recipe: Pick<Recipe, 'data' | 'real' | 'generate'>): ThroughputUnit {
  const text = textGenerator(recipe);
  // A sample has one token more, which is only predicted.
  if (text !== undefined)
    return {
      unit: 'tokens',
      perSample: Math.min(text.context, elementCount(recipe.data![text.continues]!.shape)),
    };
  const image = imageInput(recipe as Recipe);
  return {
    unit: image === undefined || image.spec.medium !== undefined ? 'samples' : 'images',
    perSample: 1,
  };
}
