/** PBM, PGM and PPM, binary and plain: a header in ASCII, and the pixels row by row. */
import {
  emptyRange,
  type Extent,
  type ImageFormat,
  includeLevel,
  type RasterImage,
} from './format.ts';

export const netpbm: ImageFormat = {
  ending: 'pnm',
  signature: /^P[1-6]\s+(#|\d+\s)/,
  isOpaque: true,
  header(bytes) {
    const { width, height, channels, maximum } = layoutOf(bytes);
    const hasSixteenBits = maximum === 65_535;
    return { width, height, isGrey: channels === 1, hasSixteenBits, orientation: 1 };
  },
  load: async () => decode,
};

interface Layout extends Extent {
  readonly channels: 1 | 3;
  readonly isPlain: boolean;
  /** A bitmap has a bit for each pixel, and 1 is black. */
  readonly isBitmap: boolean;
  readonly maximum: number;
  /** Offset of the white space that ends the header. */
  readonly end: number;
}

const longestHeader = 65_536;

function layoutOf(bytes: Buffer): Layout {
  const text = bytes.toString('latin1', 0, longestHeader);
  const kind = Number(text[1]);
  const isBitmap = kind % 3 === 1;
  const field = /(?:\s|#[^\r\n]*[\r\n])+(\d+)(?=[\s#])/y;
  field.lastIndex = 2;
  const next = (): number => {
    const found = field.exec(text);
    if (found === null)
      throw new RangeError('the header lacks the width, the height or the maximum value');
    return Number(found[1]);
  };
  const width = next();
  const height = next();
  const maximum = isBitmap ? 1 : next();
  if (maximum < 1 || maximum > 65_535)
    throw new Error(`its header has the invalid maximum value ${maximum}`);
  return {
    width,
    height,
    maximum,
    isBitmap,
    channels: kind % 3 === 0 ? 3 : 1,
    isPlain: kind <= 3,
    end: field.lastIndex,
  };
}

function decode(bytes: Buffer): RasterImage {
  const layout = layoutOf(bytes);
  const { width, height, channels, isBitmap, maximum } = layout;
  const sampleAt = layout.isPlain ? plainSamples(bytes, layout) : binarySamples(bytes, layout);
  const rgba = new Uint8Array(4 * width * height).fill(255);
  const levels = maximum === 65_535 ? emptyRange() : undefined;
  for (let pixel = 0; pixel < width * height; pixel += 1)
    for (let channel = 0; channel < 3; channel += 1) {
      const sample = sampleAt(channels * pixel + (channel % channels));
      if (!(sample <= maximum))
        throw new Error(`it has a pixel that is not a number from 0 to ${maximum}`);
      rgba[4 * pixel + channel] = Math.round((255 * (isBitmap ? 1 - sample : sample)) / maximum);
      if (levels !== undefined) includeLevel(levels, sample);
    }
  return { width, height, rgba, ...(levels && { levels }) };
}

function plainSamples(
  bytes: Buffer,
  { width, height, channels, isBitmap, end }: Layout,
): (index: number) => number {
  const text = bytes.toString('latin1', end).replaceAll(/#.*/g, '');
  // The digits of a bitmap need no space between them.
  const words = text.match(isBitmap ? /\S/g : /\S+/g) ?? [];
  if (words.length < width * height * channels) throw new Error('it is truncated');
  return (index) => (/^\d+$/.test(words[index]!) ? Number(words[index]) : NaN);
}

function binarySamples(
  bytes: Buffer,
  { width, height, channels, isBitmap, maximum, end }: Layout,
): (index: number) => number {
  const rowBytes = isBitmap ? Math.ceil(width / 8) : width * channels * (maximum > 255 ? 2 : 1);
  const raster = rasterOf(bytes.subarray(end), rowBytes * height);
  if (isBitmap)
    return (index) =>
      (raster[Math.floor(index / width) * rowBytes + ((index % width) >> 3)]! >>
        (7 - ((index % width) % 8))) &
      1;
  return maximum > 255 ? (index) => raster.readUInt16BE(2 * index) : (index) => raster[index]!;
}

/**
 * The pixels follow one byte of white space. The header looks like text, so tools that convert line
 * ends take these files for text, and put a 13 before each pixel of level 10, which shifts all
 * later ones. That is undone where the length proves it.
 */
function rasterOf(rest: Buffer, length: number): Buffer {
  if (rest.length <= length) throw new Error('it is truncated');
  if (rest[0] === '#'.charCodeAt(0))
    throw new Error(
      'its header ends with a comment, which is not supported; ImageMagick converts it: mogrify -format png FILE',
    );
  if (rest.length === length + 1 || rest.toString('latin1', 0, 2) !== '\r\n')
    return rest.subarray(1);
  if (rest.length === length + 2) return rest.subarray(2);
  const restored = Buffer.from(rest.toString('latin1', 2).replaceAll('\r\n', '\n'), 'latin1');
  if (restored.length !== length)
    throw new Error(
      'its line ends were converted as if it were text, which has damaged its pixels',
    );
  return restored;
}
