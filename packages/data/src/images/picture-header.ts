/** Reads size, colours and orientation of PNG and JPEG files from their first bytes. */
import { UnusablePicture } from './unusable-pictures.ts';

export interface PictureHeader {
  /** Width of the upright image, in pixels. */
  readonly width: number;
  readonly height: number;
  readonly isGrey: boolean;
  /** Whether the pixels have to be rotated or mirrored (EXIF orientation), as in the files of most phones. */
  readonly isTurned: boolean;
  /** Offset of the frame header in a JPEG file, in bytes; 0 for PNG. */
  readonly frame: number;
}

/** The most pixels of an image, more than the 108 million of some phones. Decoding takes up to 16 bytes of memory for each. */
const maximumPixels = 2 ** 27;

/** Reads the header of a PNG or JPEG file from its first bytes. Undefined if the header is longer than `bytes`. Throws `data-invalid`. */
export function pictureHeader(path: string, bytes: Uint8Array): PictureHeader | undefined {
  if (!isPng(bytes) && !isJpeg(bytes)) throw new UnusablePicture(path, foreignKind(bytes));
  const header = isPng(bytes) ? pngHeader(bytes) : jpegHeader(path, bytes);
  if (header === undefined) return undefined;
  const { width, height } = header;
  if (width === 0 || height === 0) throw new UnusablePicture(path, `its header says ${width} x ${height} pixels`);
  if (width * height > maximumPixels)
    throw new UnusablePicture(
      path,
      `it has ${Math.round((width * height) / 1e6)} million pixels, and up to ${Math.floor(maximumPixels / 1e6)} are read; ImageMagick makes it smaller: mogrify -format png -resize 4096x4096 FILE`,
    );
  return header;
}

/** Image formats that are not read, and the letters that their files have at an offset. */
const foreign = [
  ['WebP', 8, 'WEBP'],
  ['GIF', 0, 'GIF8'],
  ['BMP', 0, 'BM'],
  ['TIFF', 0, 'II*'],
  ['TIFF', 0, 'MM\0*'],
  ['HEIC or AVIF', 4, 'ftyp'],
] as const;

function foreignKind(bytes: Uint8Array): string {
  const start = Buffer.from(bytes.subarray(0, 16)).toString('latin1');
  const kind = foreign.find(([, at, letters]) => start.startsWith(letters, at))?.[0];
  if (kind === undefined) return 'it is neither PNG nor JPEG';
  return `it is ${kind}, and only PNG and JPEG are read; ImageMagick converts it: mogrify -format png FILE`;
}

export function isPng(bytes: Uint8Array): boolean {
  return [0x89, 0x50, 0x4e, 0x47, 0x0d, 0x0a, 0x1a, 0x0a].every((byte, index) => bytes[index] === byte);
}

function isJpeg(bytes: Uint8Array): boolean {
  return bytes[0] === 0xff && bytes[1] === 0xd8;
}

function pngHeader(bytes: Uint8Array): PictureHeader | undefined {
  if (bytes.length < 26) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  // Colour types 0 and 4 are grey, without and with alpha.
  return { width: view.getUint32(16), height: view.getUint32(20), isGrey: (bytes[25]! & 0b11) === 0, isTurned: false, frame: 0 };
}

/** Reads the segments of a JPEG file up to the frame header (ITU T.81, B.2.2), whose marker is FF C0 to FF CF, apart from C4, C8 and CC. */
function jpegHeader(path: string, bytes: Uint8Array): PictureHeader | undefined {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let orientation = 1;
  for (let at = 2; at + 10 <= bytes.length;) {
    const marker = bytes[at + 1]!;
    // Decoders skip bytes between segments, too.
    if (bytes[at] !== 0xff || marker === 0xff || marker === 0) {
      at += 1;
      continue;
    }
    const length = view.getUint16(at + 2);
    if (marker >= 0xc0 && marker <= 0xcf && ![0xc4, 0xc8, 0xcc].includes(marker)) {
      const [height, width, colours] = [view.getUint16(at + 5), view.getUint16(at + 7), bytes[at + 9]];
      if (colours === 4)
        throw new UnusablePicture(
          path,
          'it is a CMYK JPEG, for printing; ImageMagick converts it: mogrify -format png -colorspace sRGB FILE',
        );
      const [shownWidth, shownHeight] = orientation > 4 ? [height, width] : [width, height];
      return { width: shownWidth, height: shownHeight, isGrey: colours === 1, isTurned: orientation > 1, frame: at };
    }
    if (marker === 0xe1) orientation = exifOrientation(bytes.subarray(at + 4, at + 2 + length)) ?? orientation;
    at += 2 + length;
  }
  return undefined;
}

/** The orientation, 1 to 8, of an EXIF segment: tag 0x0112 of the first directory of its TIFF header (Exif 2.32, 4.6.4). */
function exifOrientation(segment: Uint8Array): number | undefined {
  if (Buffer.from(segment.subarray(0, 6)).toString('latin1') !== 'Exif\0\0') return undefined;
  const view = new DataView(segment.buffer, segment.byteOffset + 6, segment.length - 6);
  const isWithin = (end: number): boolean => end <= view.byteLength;
  if (!isWithin(8)) return undefined;
  const isLittle = view.getUint16(0) === 0x4949;
  const directory = view.getUint32(4, isLittle);
  if (!isWithin(directory + 2)) return undefined;
  const entries = view.getUint16(directory, isLittle);
  for (let entry = directory + 2; entry < directory + 2 + 12 * entries && isWithin(entry + 12); entry += 12) {
    if (view.getUint16(entry, isLittle) !== 0x0112) continue;
    const value = view.getUint16(entry + 8, isLittle);
    return value >= 1 && value <= 8 ? value : undefined;
  }
  return undefined;
}
