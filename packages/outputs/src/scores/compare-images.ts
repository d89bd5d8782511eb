/** How close an image is to its target. */
import type { PixelImage } from '@lockstep/data/core';
import { ssim, ssimWindow } from './ssim.ts';

export interface ImageScores {
  /** The mean absolute error, for pixels from 0 to 1. */
  readonly mae: number;
  /** The peak signal-to-noise ratio in dB, at most 100. */
  readonly psnr: number;
  /** Absent for an image that is smaller than the window of SSIM. */
  readonly ssim?: number;
}

/** Compares two images of equal size and channels. */
export function compareImages(image: PixelImage, target: PixelImage): ImageScores {
  const { width, height, channels, pixels } = image;
  let [absolute, squared] = [0, 0];
  pixels.forEach((level, at) => {
    const error = (level - target.pixels[at]!) / 255;
    absolute += Math.abs(error);
    squared += error * error;
  });
  const psnr = Math.min(100, -10 * Math.log10(squared / pixels.length));
  const scores = { mae: absolute / pixels.length, psnr };
  if (Math.min(width, height) < ssimWindow) return scores;
  const planeOf = (of: PixelImage, channel: number): Float32Array =>
    new Float32Array(width * height).map((_, at) => of.pixels[at * channels + channel]! / 255);
  let similarity = 0;
  for (let channel = 0; channel < channels; channel += 1)
    similarity += ssim(planeOf(image, channel), planeOf(target, channel), height, width);
  return { ...scores, ssim: similarity / channels };
}
