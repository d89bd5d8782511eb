/** Reads whole images from a data set, and draws rows of them, such as inputs above their targets. */
import {
  copyWindow,
  createSampleReader,
  type Dataset,
  fieldOf,
  type PixelImage,
  toPixels,
  toRaster,
} from '@lockstep/data/core';
import { joinRows, type Translation } from '@lockstep/shared';
import { encodeGrid } from './grid.ts';

/** Reads one image of a sample: all of it, also if training takes crops. */
export function readImage(dataset: Dataset, input: Translation['input'], id: number): PixelImage {
  if (dataset.readWhole !== undefined) return dataset.readWhole(fieldOf(input, dataset)!.name, id);
  const [height, width, channels] = input.spec.shape as [number, number, number];
  const reader = createSampleReader([input], dataset);
  const pixels = reader.read([Uint32Array.of(id)], new Uint8Array(input.rowBytes));
  return { width, height, channels, pixels };
}

/** Returns the middle of an image. With `step`, the window begins at a multiple of that. */
export function cropMiddle(image: PixelImage, height: number, width: number, step = 1): PixelImage {
  const startOf = (spare: number): number => step * Math.floor(Math.max(0, spare) / step / 2);
  const [top, left] = [startOf(image.height - height), startOf(image.width - width)];
  return copyWindow(image, { top, left, height, width });
}

/** Gives an image the size and the channels of another, such as a small input those of its target. */
export function convertLike(image: PixelImage, like: Omit<PixelImage, 'pixels'>): PixelImage {
  const { width, height, channels } = like;
  const hasSize = image.width === width && image.height === height;
  if (hasSize && image.channels === channels) return image;
  const size = hasSize ? undefined : { width, height, isCropped: false };
  return toPixels(toRaster(image), channels, { size });
}

/** Encodes rows of images as one PNG. All get the size of the largest, and colours if one has any. */
export function encodeRows(rows: readonly (readonly PixelImage[])[]): Promise<Buffer> {
  const images = rows.flat();
  const [width, height, channels] = (['width', 'height', 'channels'] as const).map((name) =>
    Math.max(...images.map((image) => image[name])),
  ) as [number, number, number];
  const values = joinRows(
    images.map((image) => convertLike(image, { width, height, channels }).pixels),
  );
  return encodeGrid(values, {
    count: images.length,
    shape: channels === 1 ? [height, width] : [height, width, 3],
    range: [0, 255],
    columns: rows[0]!.length,
    scale: width > 64 ? 1 : 2,
  });
}
