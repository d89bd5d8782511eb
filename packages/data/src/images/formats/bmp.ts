/** BMP, decoded by bmp-ts. */
import type { ImageFormat } from './format.ts';

export const bmp: ImageFormat = {
  ending: 'bmp',
  signature: /^BM/,
  header(bytes) {
    if (bytes.readUInt32LE(14) === 12)
      throw new Error(
        'it is an OS/2 BMP, which is not supported; ImageMagick converts it: mogrify -format png FILE',
      );
    // The height is negative if the first row is the top one.
    return {
      width: bytes.readUInt32LE(18),
      height: Math.abs(bytes.readInt32LE(22)),
      isGrey: hasGreyPalette(bytes),
      orientation: 1,
    };
  },
  async load() {
    const { decode } = await import('bmp-ts');
    return (bytes) => {
      const { width, height, data } = decode(bytes, { toRGBA: true });
      // Files without alpha have zeros in its place.
      if (data.every((level, at) => at % 4 !== 3 || level === 0))
        for (let at = 3; at < data.length; at += 4) data[at] = 255;
      return { width, height, rgba: data };
    };
  },
};

function hasGreyPalette(bytes: Buffer): boolean {
  const start = 14 + bytes.readUInt32LE(14);
  const bits = bytes.readUInt16LE(28);
  if (bits > 8) return false;
  const palette = bytes.subarray(start, start + 4 * (bytes.readUInt32LE(46) || 2 ** bits));
  return palette.every((level, at) => at % 4 === 3 || level === palette[at - (at % 4)]);
}
