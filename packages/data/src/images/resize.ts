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
  const rows = spansOf(part.top, part.height, height);
  const columns = spansOf(part.left, part.width, width);
  // A pixel is read at once, and from one class of array, whichever the decoder gives.
  const rgba = new DataView(image.rgba.buffer, image.rgba.byteOffset, image.rgba.length);
  const rowBytes = 4 * image.width;
  for (let y = 0; y < height; y += 1) resizeRow(rgba, rowBytes, rows, y, columns, channels, out);
}

/** Writes row `y` of the scaled image. The order of the additions decides the bits. */
function resizeRow(
  rgba: DataView,
  rowBytes: number,
  rows: Spans,
  y: number,
  { firsts, bounds, weights }: Spans,
  channels: number,
  out: Uint8Array,
): void {
  const top = rows.firsts[y]! * rowBytes;
  const lineWeights = rows.weights;
  const firstDown = rows.bounds[y]!;
  const endDown = rows.bounds[y + 1]!;
  for (let x = 0; x < firsts.length; x += 1) {
    const firstAcross = bounds[x]!;
    const endAcross = bounds[x + 1]!;
    let lineStart = top + 4 * firsts[x]!;
    let red = 0;
    let green = 0;
    let blue = 0;
    for (let down = firstDown; down < endDown; down += 1, lineStart += rowBytes) {
      let lineRed = 0;
      let lineGreen = 0;
      let lineBlue = 0;
      // With `| 0`, V8 does not check for an overflow.
      for (
        let across = firstAcross, at = lineStart;
        across < endAcross;
        across = (across + 1) | 0, at = (at + 4) | 0
      ) {
        const weight = weights[across]!;
        const pixel = rgba.getInt32(at, true);
        lineRed += weight * (pixel & 255);
        lineGreen += weight * ((pixel >> 8) & 255);
        lineBlue += weight * ((pixel >> 16) & 255);
      }
      const lineWeight = lineWeights[down]!;
      red += lineWeight * lineRed;
      green += lineWeight * lineGreen;
      blue += lineWeight * lineBlue;
    }
    const to = (y * firsts.length + x) * channels;
    // Storing a byte drops the fraction.
    out[to] = red + 0.5;
    if (channels === 1) continue;
    out[to + 1] = green + 0.5;
    out[to + 2] = blue + 0.5;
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

/** The pixels of the original that each pixel of a scaled line covers. */
interface Spans {
  /** For each scaled pixel, the index of the first of them. */
  readonly firsts: Int32Array;
  /** Where each scaled pixel's weights begin, and where those of the last one end. */
  readonly bounds: Int32Array;
  /** The weight of each covered pixel. Those of a scaled pixel have the sum 1. */
  readonly weights: Float64Array;
}

/** Scales a line of `from` pixels, which begins at `offset`, to `to` pixels. */
function spansOf(offset: number, from: number, to: number): Spans {
  const firsts = new Int32Array(to);
  const bounds = new Int32Array(to + 1);
  // Neighbours share at most one pixel.
  const weights = new Float64Array(from + to);
  let count = 0;
  for (let index = 0; index < to; index += 1) {
    const start = (index * from) / to;
    const end = ((index + 1) * from) / to;
    const first = Math.floor(start);
    const last = Math.max(first + 1, Math.min(from, Math.ceil(end)));
    for (let pixel = first; pixel < last; pixel += 1, count += 1)
      weights[count] =
        Math.max(0, Math.min(end, pixel + 1) - Math.max(start, pixel)) / (end - start);
    firsts[index] = offset + first;
    bounds[index + 1] = count;
  }
  return { firsts, bounds, weights };
}
