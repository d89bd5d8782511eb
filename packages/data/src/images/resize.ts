/**
 * Scales images by averaging areas, in float64, rounded to the nearest byte, halves upwards. Runs
 * depend on every bit of the result.
 */
import { type Part, partOf } from './image-size.ts';
import type { RasterImage } from './formats/format.ts';

/**
 * Scales an image to the shape [height, width, channels], and writes it to `out`. For one channel,
 * `image` becomes grey.
 */
export function scaleInto(
  image: RasterImage,
  shape: readonly number[],
  isCropped: boolean,
  out: Uint8Array,
): void {
  const [height, width, channels] = shape as readonly [number, number, number];
  if (channels === 1) toGrey(image.rgba);
  resizeInto(image, partOf(image, { width, height, isCropped }), shape, out);
}

/**
 * Scales a part of an image and writes it to `out`, [height, width, channels]. A single channel is
 * the red one.
 */
export function resizeInto(
  image: RasterImage,
  part: Part,
  shape: readonly number[],
  out: Uint8Array,
): void {
  const [height, width, channels] = shape as readonly [number, number, number];
  const rows = spans(part.top, part.height, height);
  const columns = spans(part.left, part.width, width);
  for (const [y, { first: top, weights: down }] of rows.entries()) {
    for (const [x, { first: left, weights: across }] of columns.entries()) {
      for (let channel = 0; channel < channels; channel += 1) {
        let sum = 0;
        for (let j = 0; j < down.length; j += 1) {
          let line = 0;
          for (let i = 0; i < across.length; i += 1)
            line += across[i]! * image.rgba[((top + j) * image.width + left + i) * 4 + channel]!;
          sum += down[j]! * line;
        }
        out[(y * width + x) * channels + channel] = Math.floor(sum + 0.5);
      }
    }
  }
}

/**
 * Replaces red, green and blue by their brightness (ITU-R BT.601), in place and in whole numbers.
 * Grey pixels do not change.
 */
export function toGrey(rgba: RasterImage['rgba']): void {
  for (let at = 0; at < rgba.length; at += 4)
    rgba[at] =
      rgba[at + 1] =
      rgba[at + 2] =
        Math.floor((299 * rgba[at]! + 587 * rgba[at + 1]! + 114 * rgba[at + 2]! + 500) / 1000);
}

interface Span {
  /** Index of the first pixel of the original that a scaled pixel covers. */
  readonly first: number;
  /** Weight of each pixel of the original in the scaled pixel, from `first` on. Their sum is 1. */
  readonly weights: readonly number[];
}

/**
 * Scales a line of `from` pixels, which begins at `offset`, to `to` pixels: returns which pixels
 * each of the new ones covers.
 */
function spans(offset: number, from: number, to: number): Span[] {
  return Array.from({ length: to }, (_, index) => {
    const start = (index * from) / to;
    const end = ((index + 1) * from) / to;
    const first = Math.floor(start);
    const last = Math.max(first + 1, Math.min(from, Math.ceil(end)));
    const weights = Array.from({ length: last - first }, (_each, offset) => {
      const pixel = first + offset;
      return Math.max(0, Math.min(end, pixel + 1) - Math.max(start, pixel)) / (end - start);
    });
    return { first: offset + first, weights };
  });
}
