/** Decides which images cannot be used, and to which size the others are scaled. */
import { readWhole } from '../common/data-file.ts';
import type { DataRequest } from '../common/data-request.ts';
import { inferUnusable } from '../common/infer-unusable.ts';
import type { Listings } from '../common/listings.ts';
import { type CheckedSplit, collecting, type UnusableFiles } from '../common/unusable-files.ts';
import type { SampleSets } from '../layouts/sample-set.ts';
import type { ImageSize, ImagesSpec } from '../specs/images.ts';
import type { Extent } from './formats/format.ts';
import { type ImageFile, readHeaders } from './headers.ts';
import { createDecoder } from './images.ts';
import { sizeGiven } from './image-size.ts';
import { refuseNarrowLevels } from './narrow-levels.ts';

/** Throws `data-invalid` if many images cannot be used. */
export async function inferImages(
  { train, test }: SampleSets,
  request: DataRequest,
  listings: Listings,
): Promise<ImagesSpec> {
  const splits = test === undefined ? [train] : [train, test];
  const { unusable, usable } = await findUsable(splits, request, listings);
  return { kind: 'images', ...inferSize(usable, request), unusable };
}

/**
 * Returns the images that are left out of `splits`, and the headers of the first split's others.
 * Throws `data-invalid` if many cannot be used, or if bytes would lose their levels.
 */
export async function findUsable(
  splits: readonly CheckedSplit[],
  request: DataRequest,
  listings: Listings,
): Promise<{ readonly unusable: UnusableFiles; readonly usable: readonly ImageFile[] }> {
  const problems = new Map<string, string>();
  const headers = splits.map((split) => readHeaders(split, problems, listings));
  // Decoding all images would take as long as an epoch.
  const doubtful = headers.flat().filter(({ looksIntact }) => request.skipUnusable || !looksIntact);
  const decode = await createDecoder(doubtful.map(({ format }) => format));
  for (const { path } of doubtful)
    collecting(problems, () =>
      listings.once(['decodes', path], () => void decode(path, readWhole(path))),
    );
  const unusable = inferUnusable(problems, splits, 'image', request);
  const usable = headers[0]!.filter(({ path }) => !problems.has(path));
  await refuseNarrowLevels(usable);
  return { unusable, usable };
}

function inferSize(
  training: readonly Extent[],
  { pictureSize, recipe, earlierImages, largestImage }: DataRequest,
): Pick<ImagesSpec, 'size' | 'isSizeChosen'> {
  const size = sizeGiven(pictureSize, recipe ?? { real: earlierImages });
  if (size !== undefined || largestImage === undefined) return { size };
  const chosen = sizeChosen(training, largestImage);
  return { size: chosen, isSizeChosen: chosen !== undefined };
}

/**
 * Sides of the squares from which a size is chosen, in pixels. Networks halve them several times.
 */
const sides = [16, 32, 48, 64, 96, 128, 192, 256] as const;

/**
 * Chooses the largest square that half of the images fill, with sides up to `largest`. Undefined if
 * all have one size, and it fits.
 */
export function sizeChosen(images: readonly Extent[], largest: number): ImageSize | undefined {
  const { width, height } = images[0]!;
  const isCommon = images.every((each) => each.width === width && each.height === height);
  if (isCommon && Math.max(width, height) <= largest && width % 4 === 0 && height % 4 === 0)
    return undefined;
  const shorter = images
    .map((each) => Math.min(each.width, each.height))
    .toSorted((left, right) => left - right);
  const medianSide = Math.min(largest, shorter[Math.floor(shorter.length / 2)]!);
  const side = sides.findLast((each) => each <= medianSide) ?? sides[0];
  return { width: side, height: side, isCropped: true };
}
