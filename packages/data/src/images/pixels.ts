/** Images as bytes with one or three channels, and windows of them. Also runs in browsers. */
import type { PixelImage } from '../common/dataset.ts';
import type { ImageSize } from '../specs/images.ts';
import type { RasterImage } from './formats/format.ts';
import type { Part } from './image-size.ts';
import { scaleInto, toGrey } from './resize.ts';

interface Choice {
  /** Takes one half of an image that holds two side by side. */
  readonly half?: 'left' | 'right' | undefined;
  /** Scales the image, or that half. */
  readonly size?: ImageSize | undefined;
}

/** Converts a decoded image to 1 or 3 channels. For one channel, `image` may become grey. */
export function toPixels(image: RasterImage, channels: number, choice: Choice = {}): PixelImage {
  const source = choice.half === undefined ? image : halfOf(image, choice.half);
  const { width, height } = choice.size ?? source;
  const pixels = new Uint8Array(height * width * channels);
  if (choice.size !== undefined)
    scaleInto(source, [height, width, channels], choice.size.isCropped, pixels);
  else {
    const { rgba } = source;
    if (channels === 1) toGrey(rgba);
    for (let from = 0, to = 0; to < pixels.length; from += 4)
      for (let channel = 0; channel < channels; channel += 1) pixels[to++] = rgba[from + channel]!;
  }
  return { width, height, channels, pixels };
}

function halfOf(image: RasterImage, half: 'left' | 'right'): RasterImage {
  const width = Math.max(1, Math.floor(image.width / 2));
  const left = half === 'left' ? 0 : image.width - width;
  return cropRaster(image, { top: 0, left, height: image.height, width });
}

export function cropRaster({ width, height, rgba }: RasterImage, window: Part): RasterImage {
  const { pixels } = copyWindow({ width, height, channels: 4, pixels: rgba as Uint8Array }, window);
  return { width: window.width, height: window.height, rgba: pixels };
}

/** The inverse of `toPixels`: opaque red, green, blue and alpha. */
export function toRaster({ width, height, channels, pixels }: PixelImage): RasterImage {
  const rgba = new Uint8Array(4 * width * height).fill(255);
  const step = channels === 1 ? 0 : 1;
  for (let from = 0, to = 0; from < pixels.length; from += channels, to += 4)
    for (let channel = 0; channel < 3; channel += 1)
      rgba[to + channel] = pixels[from + step * channel]!;
  return { width, height, rgba };
}

/** Copies a window of an image. Below and right of the image, its last pixels are repeated. */
export function copyWindow(image: PixelImage, { top, left, height, width }: Part): PixelImage {
  const { channels } = image;
  const pixels = new Uint8Array(height * width * channels);
  const inside = Math.min(width, image.width - left) * channels;
  for (let y = 0; y < height; y += 1) {
    const from = (Math.min(top + y, image.height - 1) * image.width + left) * channels;
    const row = pixels.subarray(y * width * channels, (y + 1) * width * channels);
    row.set(image.pixels.subarray(from, from + inside));
    for (let at = inside; at < row.length; at += 1) row[at] = row[at - channels]!;
  }
  return { width, height, channels, pixels };
}

/** Puts the image on a white background, in place. Returns whether any pixel has changed. */
export function layOverWhite(rgba: RasterImage['rgba']): boolean {
  let isChanged = false;
  for (let pixel = 0; pixel < rgba.length; pixel += 4) {
    const alpha = rgba[pixel + 3]!;
    if (alpha === 255) continue;
    for (let at = pixel; at < pixel + 3; at += 1) {
      const level = rgba[at]!;
      rgba[at] = Math.floor((level * alpha + 255 * (255 - alpha) + 127) / 255);
      isChanged ||= rgba[at] !== level;
    }
  }
  return isChanged;
}
