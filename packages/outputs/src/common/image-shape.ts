/** The shape in which samples are drawn as images. */
import { elementCount } from '@lockstep/shared';

/** Shape of an image: height, width, and 3 for colours. */
export type ImageShape = readonly [number, number] | readonly [number, number, 3];

/**
 * Returns the shape in which samples are drawn. If the recipe's is flat, such as [784], it is that
 * of the data, or else one row.
 */
export function imageShape(real: readonly number[], data: readonly number[]): ImageShape {
  return (
    asColourShape(real) ??
    asColourShape(data) ??
    asGreyShape(data) ??
    asGreyShape(real) ?? [1, elementCount(real)]
  );
}

function asColourShape(shape: readonly number[]): ImageShape | undefined {
  const [height, width, channels] = shape;
  return shape.length === 3 && channels === 3 ? [height!, width!, 3] : undefined;
}

function asGreyShape(shape: readonly number[]): ImageShape | undefined {
  const [height, width, channels = 1] = shape;
  return (shape.length === 2 || shape.length === 3) && channels === 1
    ? [height!, width!]
    : undefined;
}

/** Guesses height and width of flat images, such as [784], whose data is gone: a square. */
export function guessSquare(shape: readonly number[]): readonly number[] {
  const side = Math.sqrt(elementCount(shape));
  return shape.length === 1 && Number.isInteger(side) ? [side, side] : shape;
}
