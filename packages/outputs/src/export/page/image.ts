import type { RasterImage } from '@lockstep/data/core';
import type { ExportedRun } from '../exported-run.ts';

/**
 * Draws an image on the page. Like in the PNGs of a run, values are scaled linearly between black
 * and white, and clamped.
 */
export function showImage(
  canvas: HTMLCanvasElement,
  values: ArrayLike<number>,
  { shape, range }: NonNullable<ExportedRun['pictures']>,
): void {
  const [height, width, channels = 1] = shape as [number, number, number?];
  const [black, white] = range;
  const image = new ImageData(width, height);
  for (let pixel = 0; pixel < width * height; pixel += 1) {
    for (let channel = 0; channel < 3; channel += 1) {
      const value = values[pixel * channels + (channels === 1 ? 0 : channel)]!;
      // The array rounds and clamps to bytes.
      image.data[pixel * 4 + channel] = ((value - black) / (white - black)) * 255;
    }
    image.data[pixel * 4 + 3] = 255;
  }
  canvas.width = width;
  canvas.height = height;
  canvas.getContext('2d')!.putImageData(image, 0, 0);
}

/** Shows the file of an image, and returns its pixels on a background: white, as in training. */
export async function showFile(
  canvas: HTMLCanvasElement,
  file: File,
  background = 'white',
): Promise<RasterImage> {
  const bitmap = await createImageBitmap(file, { colorSpaceConversion: 'none' });
  const { width, height } = bitmap;
  Object.assign(canvas, { width, height, hidden: false });
  const context = canvas.getContext('2d', { willReadFrequently: true })!;
  context.fillStyle = background;
  context.fillRect(0, 0, width, height);
  context.drawImage(bitmap, 0, 0);
  return { width, height, rgba: context.getImageData(0, 0, width, height).data };
}
