/** The size to which images are scaled: that of `--picture-size`, of the recipe, or their own. */
import { dataInputs, type DataSpecs, type RealSpec } from '@lockstep/shared';
import { refuseData } from '../common/refuse-data.ts';
import type { ImageSize } from '../specs/images.ts';
import type { Extent } from './formats/format.ts';

/** The part of an image that is scaled, in pixels. */
export interface Part extends Extent {
  readonly top: number;
  readonly left: number;
}

/**
 * The size that `--picture-size` gives, or the recipe. `64x48` stretches images to this size, `64`
 * crops them to a square.
 */
export function sizeGiven(
  pictureSize: string | undefined,
  recipe: DataSpecs | undefined,
): ImageSize | undefined {
  const inRecipe = recipe && sizeInRecipe(recipe);
  if (pictureSize === undefined) return inRecipe;
  const [width, height] = pictureSize.split('x').map(Number);
  return {
    width: width!,
    height: height ?? width!,
    isCropped: height === undefined,
    channels: inRecipe?.channels,
  };
}

/** The shape to which a model's images were scaled. Undefined if its input is no image. */
export function scalingFor(
  real: RealSpec,
  pictureSize: string | undefined,
): { shape: [number, number, number]; isCropped: boolean } | undefined {
  const size = sizeGiven(pictureSize, { real });
  return (
    size?.channels && { shape: [size.height, size.width, size.channels], isCropped: size.isCropped }
  );
}

/** The size of the images that a recipe reads; undefined if it has fields of several shapes. */
export function sizeInRecipe(recipe: DataSpecs): ImageSize | undefined {
  const [input, ...others] = dataInputs(recipe).filter(
    ({ dtype, spec }) => dtype === 'uint8' && spec.shape.length > 0,
  );
  if (
    input === undefined ||
    others.some(({ spec }) => spec.shape.join() !== input.spec.shape.join())
  )
    return undefined;
  const { shape } = input.spec;
  if (shape.length === 1) {
    // Recipes with dense layers read a square image as a list of its pixels.
    const channels = ([1, 3] as const).find((each) =>
      Number.isInteger(Math.sqrt(shape[0]! / each)),
    );
    const side = Math.sqrt(shape[0]! / (channels ?? 1));
    return channels && { width: side, height: side, isCropped: true, channels };
  }
  const [height, width, channels = 1] = shape;
  const isImage = shape.length <= 3 && (channels === 1 || channels === 3);
  return isImage ? { width: width!, height: height!, isCropped: true, channels } : undefined;
}

/** The size that all images have. Throws `data-invalid` if they differ. */
export function commonSize(images: readonly (Extent & { readonly path: string })[]): ImageSize {
  const { width, height, path } = images[0]!;
  const other = images.find((each) => each.width !== width || each.height !== height);
  if (other === undefined) return { width, height, isCropped: false };
  refuseData(
    `${other.path} has ${other.width} x ${other.height} pixels, but ${path} has ${width} x ${height}. Give one size: --picture-size 64 crops the middle of each to a square of 64 x 64, and --picture-size WIDTHxHEIGHT scales all of it, by averaging areas.`,
  );
}

/**
 * Finds the part of an image that is scaled: its middle if images are cropped, otherwise the whole
 * image.
 */
export function partOf(image: Extent, { width, height, isCropped }: ImageSize): Part {
  if (!isCropped) return { ...image, top: 0, left: 0 };
  const scale = Math.min(image.width / width, image.height / height);
  const part = {
    width: Math.max(1, Math.round(width * scale)),
    height: Math.max(1, Math.round(height * scale)),
  };
  return {
    ...part,
    top: Math.floor((image.height - part.height) / 2),
    left: Math.floor((image.width - part.width) / 2),
  };
}
