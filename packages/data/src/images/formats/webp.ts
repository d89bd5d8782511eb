/** WebP (RFC 9649), decoded by libwebp. Of an animation, the first frame is read. */
import {
  type ImageData,
  loadCodec,
  type RasterImage,
  type ImageFormat,
  type ImageHeader,
  imageOf,
} from './format.ts';
import { exifOrientation, turnUpright, uprightSize } from './orientation.ts';

/** Flags of the chunk VP8X, which begins files with more than pixels. */
const hasAlpha = 0x10;
const hasExif = 0x08;
const hasFrames = 0x02;

export const webp: ImageFormat = {
  ending: 'webp',
  signature: /^RIFF.{4}WEBP/s,
  header,
  isAnimated: (start) =>
    start.toString('latin1', 12, 16) === 'VP8X' && ((start[20] ?? 0) & hasFrames) !== 0,
  looksIntact: (start, _, size) => 8 + start.readUInt32LE(4) <= size,
  async load() {
    const codec = await loadCodec<{ decode(bytes: Uint8Array): ImageData }>(
      '@jsquash/webp/codec/dec/webp_dec',
    );
    const decode = (bytes: Buffer): RasterImage => imageOf(codec.decode(bytes));
    return (bytes, { orientation }) => {
      const frame = chunkOf(bytes, 'ANMF');
      return turnUpright(
        frame === undefined ? decode(bytes) : onCanvas(bytes, frame, decode(asFile(frame))),
        orientation,
      );
    };
  },
};

function header(bytes: Buffer): ImageHeader | undefined {
  const kind = bytes.toString('latin1', 12, 16);
  const plain = { isGrey: false, orientation: 1 };
  if (kind === 'VP8 ')
    return {
      ...plain,
      width: bytes.readUInt16LE(26) & 0x3fff,
      height: bytes.readUInt16LE(28) & 0x3fff,
    };
  if (kind === 'VP8L')
    return {
      ...plain,
      width: (bytes.readUInt32LE(21) & 0x3fff) + 1,
      height: ((bytes.readUInt32LE(21) >> 14) & 0x3fff) + 1,
    };
  // EXIF data comes after the pixels.
  if ((bytes.readUInt8(20) & hasExif) !== 0 && bytes.length < 8 + bytes.readUInt32LE(4))
    return undefined;
  const exif = chunkOf(bytes, 'EXIF');
  const orientation = (exif && exifOrientation(exif)) ?? 1;
  return {
    ...uprightSize(bytes.readUIntLE(24, 3) + 1, bytes.readUIntLE(27, 3) + 1, orientation),
    isGrey: false,
    orientation,
  };
}

/** The contents of the chunks with this name. */
export function* riffChunks(bytes: Buffer, name: string): Generator<Buffer, undefined> {
  for (let at = 12; at + 8 <= bytes.length;) {
    const size = bytes.readUInt32LE(at + 4);
    if (bytes.toString('latin1', at, at + 4) === name) yield bytes.subarray(at + 8, at + 8 + size);
    at += 8 + size + (size % 2);
  }
}

const chunkOf = (bytes: Buffer, name: string): Buffer | undefined =>
  riffChunks(bytes, name).next().value;

/** A frame of an animation as a file of its own, since the decoder reads no animations. */
export function asFile(frame: Buffer): Buffer {
  const extended = [Buffer.of(10, 0, 0, 0, hasAlpha, 0, 0, 0), frame.subarray(6, 12)];
  const file = Buffer.concat([Buffer.from('RIFF....WEBPVP8X'), ...extended, frame.subarray(16)]);
  file.writeUInt32LE(file.length - 8, 4);
  return file;
}

/** Puts the pixels of a frame, which may be smaller than the animation, in their place. */
function onCanvas(bytes: Buffer, frame: Buffer, part: RasterImage): RasterImage {
  const width = bytes.readUIntLE(24, 3) + 1;
  const height = bytes.readUIntLE(27, 3) + 1;
  const left = 2 * frame.readUIntLE(0, 3);
  const top = 2 * frame.readUIntLE(3, 3);
  const rgba = new Uint8Array(width * height * 4);
  for (let y = 0; y < part.height; y += 1)
    rgba.set(
      part.rgba.subarray(y * part.width * 4, (y + 1) * part.width * 4),
      ((top + y) * width + left) * 4,
    );
  return { width, height, rgba };
}
