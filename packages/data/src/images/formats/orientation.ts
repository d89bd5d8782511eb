/**
 * The eight orientations of EXIF: phones store pixels as the sensor has them, and say how to turn
 * them.
 */
import type { Extent, RasterImage } from './format.ts';

/**
 * The orientation in EXIF data: tag 0x0112 of the first directory of its TIFF header (Exif 2.32,
 * 4.6.4). JPEG has a prefix before that header, and some programs copy it into other formats.
 */
export function exifOrientation(exif: Buffer): number | undefined {
  const tiff = exif.subarray(exif.toString('latin1', 0, 4) === 'Exif' ? 6 : 0);
  const view = new DataView(tiff.buffer, tiff.byteOffset, tiff.length);
  const isWithin = (end: number): boolean => end <= view.byteLength;
  if (!isWithin(8)) return undefined;
  const isLittle = view.getUint16(0) === 0x4949;
  const directory = view.getUint32(4, isLittle);
  if (!isWithin(directory + 2)) return undefined;
  const entries = view.getUint16(directory, isLittle);
  for (
    let entry = directory + 2;
    entry < directory + 2 + 12 * entries && isWithin(entry + 12);
    entry += 12
  ) {
    if (view.getUint16(entry, isLittle) !== 0x0112) continue;
    const value = view.getUint16(entry + 8, isLittle);
    return value >= 1 && value <= 8 ? value : undefined;
  }
  return undefined;
}

/** The size of a stored image once it is upright. */
export const uprightSize = (width: number, height: number, orientation: number): Extent =>
  orientation > 4 ? { width: height, height: width } : { width, height };

export function turnUpright(stored: RasterImage, orientation: number): RasterImage {
  if (orientation === 1) return stored;
  const { width, height } = uprightSize(stored.width, stored.height, orientation);
  const fromRight = [2, 3, 7, 8].includes(orientation);
  const fromBottom = [3, 4, 6, 7].includes(orientation);
  const rgba = new Uint8Array(stored.rgba.length);
  for (let y = 0; y < height; y += 1)
    for (let x = 0; x < width; x += 1) {
      const column = orientation > 4 ? y : x;
      const row = orientation > 4 ? x : y;
      const from =
        (fromBottom ? stored.height - 1 - row : row) * stored.width +
        (fromRight ? stored.width - 1 - column : column);
      for (let channel = 0; channel < 4; channel += 1)
        rgba[(y * width + x) * 4 + channel] = stored.rgba[from * 4 + channel]!;
    }
  return { width, height, rgba };
}
