import { fieldOf } from '@lockstep/data/core';
import { elementCount, gridPictures, imageInput } from '@lockstep/shared';
import { guessSquare, type ImageShape, imageShape } from '../common/image-shape.ts';
import type { RunDescription } from '../common/trained-model.ts';

export interface ImageLayout {
  readonly count: number;
  readonly shape: ImageShape;
  /** The values of black and of white pixels. */
  readonly range: readonly [number, number];
  /** The number of images in the run's previews. */
  readonly gridCount: number;
}

/** Returns the size and the range of `count` images of a recipe that generates images. */
export function imageLayout(
  { recipe, dataset }: Pick<RunDescription, 'recipe' | 'dataset'>,
  count: number,
): ImageLayout {
  const input = imageInput(recipe)!;
  const { shape, range } = input.spec;
  const field = fieldOf(input, dataset);
  const isSame = field !== undefined && elementCount(field.shape) === elementCount(shape);
  return {
    count,
    shape: imageShape(shape, isSame ? field.shape : guessSquare(shape)),
    range,
    gridCount: gridPictures(recipe),
  };
}
