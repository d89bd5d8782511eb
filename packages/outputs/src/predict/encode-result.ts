/** The file of a translated image. */
import { readFile } from 'node:fs/promises';
import {
  addMetadata,
  encodeJpeg,
  type PixelImage,
  readImageFile,
  readMetadata,
  toPixels,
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

/** The bytes of a PNG around its compressed pixels. */
const pngFrameBytes = 57;

/** Whether a file has the encoding of a result: the same bytes for PNG, the same tables for JPEG. */
export async function resemblesResult(path: string): Promise<boolean> {
  const bytes = await readFile(path);
  if (!isJpeg(path)) {
    // A result has one chunk of pixels and no other, which spares decoding most other files.
    if (bytes.length < pngFrameBytes || bytes.readUInt32BE(33) !== bytes.length - pngFrameBytes)
      return false;
    const image = await readImageFile(path).catch(() => undefined);
    return (
      image !== undefined &&
      [3, 1].some((channels) => bytes.equals(encodePng(toPixels(image, channels))))
    );
  }
  const own = Buffer.from(await encodeJpeg({ width: 1, height: 1, rgba: new Uint8Array(4) }));
  const tablesEnd = own.indexOf(Buffer.of(0xff, 0xc0)) + 2;
  return bytes.subarray(0, tablesEnd).equals(own.subarray(0, tablesEnd));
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
