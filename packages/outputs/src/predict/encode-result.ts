/** The file of a translated image. */
import {
  addMetadata,
  encodeJpeg,
  type PixelImage,
  readMetadata,
  toRaster,
} from '@lockstep/data/core';
import { PNG } from 'pngjs';
import { withAlpha } from '../tiles/transparency.ts';

export const isJpeg = (name: string): boolean => /\.jpe?g$/i.test(name);

/** Encodes an output as `path` says, with the alpha channel and the metadata of its input's file. */
export async function encodeResult(
  path: string,
  output: PixelImage,
  alpha: PixelImage | undefined,
  inputFile: Buffer,
): Promise<ReturnType<typeof addMetadata>> {
  const metadata = readMetadata(inputFile);
  if (isJpeg(path)) {
    if (alpha !== undefined) metadata.lost.add('transparency, which JPEG cannot hold');
    return addMetadata(Buffer.from(await encodeJpeg(toRaster(output))), metadata);
  }
  const image =
    alpha === undefined
      ? output
      : { ...output, channels: 4, pixels: withAlpha(output, alpha).rgba as Uint8Array };
  return addMetadata(encodePng(image), metadata);
}

function encodePng({ width, height, channels, pixels }: PixelImage): Buffer {
  const colorType = channels === 1 ? 0 : channels === 3 ? 2 : 6;
  const data = Buffer.from(pixels.buffer, pixels.byteOffset, pixels.length);
  // Paeth's filter alone is several times as fast as trying all five.
  const settings = {
    colorType,
    inputColorType: colorType,
    inputHasAlpha: channels === 4,
    filterType: 4,
  } as const;
  return PNG.sync.write({ width, height, data } as PNG, settings);
}
