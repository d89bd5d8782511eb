/**
 * Reads headers and pixels of images in all formats, upright and on white. The content of a file
 * decides its format, not its name.
 */
import { avif } from './formats/avif.ts';
import { bmp } from './formats/bmp.ts';
import type { Decode, RasterImage, ImageFormat, ImageHeader } from './formats/format.ts';
import { gif } from './formats/gif.ts';
import { heic } from './formats/heic.ts';
import { jpeg } from './formats/jpeg.ts';
import { netpbm } from './formats/netpbm.ts';
import { uprightSize } from './formats/orientation.ts';
import { png } from './formats/png.ts';
import { webp } from './formats/webp.ts';
import { layOverWhite } from './pixels.ts';
import { UnusableFile } from '../common/unusable-files.ts';

/** AVIF comes before HEIC, since its files may have HEIF's general signature too. */
const formats: readonly ImageFormat[] = [png, jpeg, webp, avif, heic, gif, bmp, netpbm];

/**
 * The most pixels of an image, more than the 108 million of some phones. Decoding takes up to 16
 * bytes of memory for each.
 */
const maximumPixels = 2 ** 27;

export interface FileHeader extends ImageHeader {
  readonly format: ImageFormat;
}

/** The header of an image that is not turned upright. */
export function storedHeader<Header extends ImageHeader>(header: Header): Header {
  // Exchanging the sides again undoes it.
  return {
    ...header,
    ...uprightSize(header.width, header.height, header.orientation),
    orientation: 1,
  };
}

/** Such files give a data set's SHA-256 the variant `turnedPngs`. */
export const isTurnedPng = ({ format, orientation }: FileHeader): boolean =>
  format === png && orientation > 1;
export const turnedPngs = 'PNG files upright';

/** The format that has this usual ending. */
export const formatWithEnding = (ending: string): ImageFormat =>
  formats.find((format) => format.ending === ending)!;

const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

export function formatOf(bytes: Uint8Array): ImageFormat | undefined {
  const start = asBuffer(bytes).toString('latin1', 0, 32);
  return formats.find(({ signature }) => signature.test(start));
}

/** Whether a file is an animation, judged by its first bytes. */
export const isAnimated = (start: Uint8Array): boolean =>
  formatOf(start)?.isAnimated?.(asBuffer(start)) === true;

/**
 * Reads the header of an image from the first bytes of its file. Undefined if the header is longer.
 * Throws `data-invalid`.
 */
export function imageHeader(path: string, bytes: Uint8Array): FileHeader | undefined {
  const format = formatOf(bytes);
  if (format === undefined) throw new UnusableFile(path, whatElse(asBuffer(bytes)));
  let header: ImageHeader | undefined;
  try {
    header = format.header(asBuffer(bytes));
  } catch (cause) {
    if (!(cause instanceof RangeError))
      throw new UnusableFile(path, (cause as Error).message, cause);
  }
  if (header === undefined) return undefined;
  const { width, height } = header;
  if (width === 0 || height === 0)
    throw new UnusableFile(path, `its header has the invalid size ${width} x ${height}`);
  if (width * height > maximumPixels)
    throw new UnusableFile(
      path,
      `it has ${Math.round((width * height) / 1e6)} million pixels, and the limit is ${Math.floor(maximumPixels / 1e6)} million; ImageMagick makes it smaller: mogrify -define jpeg:size=4096x4096 -resize 4096x4096 FILE`,
    );
  return { ...header, format };
}

/** Reads the header of an image from its whole file. Throws `data-invalid`. */
export function wholeHeader(path: string, bytes: Uint8Array): FileHeader {
  const header = imageHeader(path, bytes);
  if (header === undefined) throw new UnusableFile(path, 'its header is truncated or damaged');
  return header;
}

function whatElse(bytes: Buffer): string {
  const start = bytes.toString('latin1', 0, 32);
  if (start === '') return 'it is empty';
  if (start.startsWith('II*') || start.startsWith('MM\0*'))
    return 'it is TIFF, which is not read; ImageMagick converts it: mogrify -format png FILE';
  if (start.startsWith('version https://git-lfs'))
    return 'it is a Git LFS pointer; git lfs pull fetches the image';
  return 'it is not PNG, JPEG, WebP, AVIF, HEIC, GIF, BMP, PGM, PPM or PBM';
}

export interface DecodedImage extends RasterImage {
  /** Whether the image was rotated, or laid over white. `isTurnedPng` tells of a PNG's rotation. */
  readonly isAdjusted: boolean;
}

/** Decodes the bytes of a file. Throws `data-invalid`, naming `path`. */
export type DecodeImage = (path: string, bytes: Uint8Array) => DecodedImage;

/** Loads the decoders of some formats. */
export async function createDecoder(needed: Iterable<ImageFormat>): Promise<DecodeImage> {
  const decoders = new Map<ImageFormat, Decode>();
  for (const format of new Set(needed)) decoders.set(format, await format.load());
  return (path, bytes) => {
    const header = wholeHeader(path, bytes);
    const decode = decoders.get(header.format);
    if (decode === undefined)
      throw new UnusableFile(path, 'it has changed its format since the data was opened');
    try {
      const image = decode(asBuffer(bytes), header);
      const isOnWhite = header.format.isOpaque !== true && layOverWhite(image.rgba);
      const isTurned = header.orientation > 1 && !isTurnedPng(header);
      return { ...image, isAdjusted: isOnWhite || isTurned };
    } catch (cause) {
      throw new UnusableFile(path, (cause as Error).message, cause);
    }
  };
}
