/** Bicubic enlargement as in Pillow: Keys' kernel with a = -0.5. Pure, and also runs in browsers. */
import type { PixelImage } from '@lockstep/data/core';

export function enlargeBicubic(image: PixelImage, scale: number): PixelImage {
  return scale === 1 ? image : widenAndTranspose(widenAndTranspose(image, scale), scale);
}

const kernel = (x: number): number =>
  x < 1 ? (1.5 * x - 2.5) * x * x + 1 : ((2.5 - 0.5 * x) * x - 4) * x + 2;

function widenAndTranspose(
  { width, height, channels, pixels }: PixelImage,
  scale: number,
): PixelImage {
  const result = new Uint8ClampedArray(scale * pixels.length);
  for (let x = 0; x < scale * width; x += 1) {
    const centre = (x + 0.5) / scale - 0.5;
    const taps = [-1, 0, 1, 2]
      .map((offset) => Math.floor(centre) + offset)
      .filter((tap) => tap >= 0 && tap < width);
    const weights = taps.map((tap) => kernel(Math.abs(tap - centre)));
    const total = weights.reduce((sum, weight) => sum + weight);
    for (let y = 0; y < height; y += 1)
      for (let channel = 0; channel < channels; channel += 1) {
        let sum = 0;
        for (let tap = 0; tap < taps.length; tap += 1)
          sum += weights[tap]! * pixels[(y * width + taps[tap]!) * channels + channel]!;
        result[(x * height + y) * channels + channel] = sum / total;
      }
  }
  return { width: height, height: scale * width, channels, pixels: new Uint8Array(result.buffer) };
}
