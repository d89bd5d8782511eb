/** Passes an image's alpha channel by the model. Pure, and also runs in browsers. */
import { type PixelImage, type RasterImage, toPixels, toRaster } from '@lockstep/data/core';
import { enlargeBicubic } from './bicubic.ts';

/** The alpha channel, cut and scaled as the model's input is. Undefined for an opaque image. */
export function alphaOf(
  { width, height, rgba }: RasterImage,
  choice: Parameters<typeof toPixels>[2],
): PixelImage | undefined {
  const pixels = new Uint8Array(width * height).map((_, at) => rgba[4 * at + 3]!);
  return pixels.every((alpha) => alpha === 255)
    ? undefined
    : toPixels(toRaster({ width, height, channels: 1, pixels }), 1, choice);
}

/** The model has seen its input on white. That white is taken out again, or edges would glow. */
export function withAlpha(output: PixelImage, alpha: PixelImage | undefined): RasterImage {
  const raster = toRaster(output);
  if (alpha === undefined) return raster;
  const rgba = new Uint8ClampedArray(raster.rgba.buffer);
  enlargeBicubic(alpha, output.width / alpha.width).pixels.forEach((level, pixel) => {
    rgba[4 * pixel + 3] = level;
    if (level === 0) return;
    for (let at = 4 * pixel; at < 4 * pixel + 3; at += 1)
      rgba[at] = 255 - ((255 - rgba[at]!) * 255) / level;
  });
  return raster;
}
