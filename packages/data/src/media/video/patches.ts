/**
 * The frames of GIF, WebP and APNG files as patches. The decoders of still images decode their
 * pixels.
 */
import { crc32 } from 'node:zlib';
import type { GifReader } from 'omggif';
import type { Decode } from '../../images/formats/format.ts';
import { checkCodes } from '../../images/formats/gif-codes.ts';
import { pngChunk, pngChunks, pngSignature, upToEnd } from '../../images/formats/png.ts';
import { asFile, riffChunks } from '../../images/formats/webp.ts';
import { type Patch, paste } from './animation.ts';

/**
 * Throws an Error that says what is wrong with the file. `decode`: the decoder of the format's
 * still images.
 */
export type ReadPatches = (bytes: Buffer, decode: Decode) => Patch[];

const upright = { isGrey: false, orientation: 1 };
const truncated = 'the file ends before its last frame does';

/** Loads the reader of a format, by its usual ending. */
export async function patchReader(ending: string): Promise<ReadPatches> {
  return ending === 'gif'
    ? gifPatches((await import('omggif')).GifReader)
    : ending === 'webp'
      ? webpPatches
      : apngPatches;
}

function gifPatches(Reader: typeof GifReader): ReadPatches {
  return (bytes) => {
    let reader: GifReader;
    try {
      reader = new Reader(bytes);
    } catch (cause) {
      throw new Error('it is truncated or damaged', { cause });
    }
    return Array.from({ length: reader.numFrames() }, (_, index): Patch => {
      const { x, y, width, height, delay, disposal, data_offset: offset } = reader.frameInfo(index);
      return {
        left: x,
        top: y,
        width,
        height,
        delayMs: 10 * delay,
        disposal: disposal === 2 ? 'clear' : disposal === 3 ? 'restore' : 'keep',
        paint({ rgba }) {
          checkCodes(bytes, offset, width * height);
          reader.decodeAndBlitFrameRGBA(index, rgba);
        },
      };
    });
  };
}

/** RFC 9649, section 2.7.1.1. The background colour is a hint, which browsers ignore too. */
const webpPatches: ReadPatches = (bytes, decode) => {
  if (bytes.length < 8 + bytes.readUInt32LE(4)) throw new Error(truncated);
  return [...riffChunks(bytes, 'ANMF')].map((frame): Patch => {
    const left = 2 * frame.readUIntLE(0, 3);
    const top = 2 * frame.readUIntLE(3, 3);
    const size = { width: frame.readUIntLE(6, 3) + 1, height: frame.readUIntLE(9, 3) + 1 };
    const flags = frame.readUInt8(15);
    return {
      left,
      top,
      ...size,
      delayMs: frame.readUIntLE(12, 3),
      disposal: (flags & 1) === 0 ? 'keep' : 'clear',
      paint: (canvas) =>
        paste(canvas, decode(asFile(frame), { ...size, ...upright }), left, top, (flags & 2) === 0),
    };
  });
};

/**
 * www.w3.org/TR/png-3, section 11.3.6. Each frame becomes a PNG file of its own. An image before
 * the first frame is no part of the animation.
 */
const apngPatches: ReadPatches = (bytes, decode) => {
  const chunks = [...pngChunks(upToEnd(bytes))];
  const palette = chunks
    .filter(({ type }) => type === 'PLTE' || type === 'tRNS')
    .map(({ type, data }) => pngChunk(type, data));
  const frames: { readonly control: Buffer; readonly parts: Buffer[] }[] = [];
  for (const { type, data, end } of chunks) {
    if (crc32(data, crc32(type)) !== bytes.readUInt32BE(end - 4))
      throw new Error('it is damaged: a checksum is wrong');
    if (type === 'fcTL') frames.push({ control: data, parts: [] });
    if (type === 'IDAT' || type === 'fdAT')
      frames.at(-1)?.parts.push(data.subarray(type === 'fdAT' ? 4 : 0));
  }
  return frames.map(({ control, parts }): Patch => {
    const width = control.readUInt32BE(4);
    const height = control.readUInt32BE(8);
    const left = control.readUInt32BE(12);
    const top = control.readUInt32BE(16);
    return {
      left,
      top,
      width,
      height,
      delayMs: (1000 * control.readUInt16BE(20)) / (control.readUInt16BE(22) || 100),
      disposal: (['keep', 'clear', 'restore'] as const)[control.readUInt8(24)] ?? 'keep',
      paint(canvas) {
        const file = [
          pngSignature,
          pngChunk('IHDR', control.subarray(4, 12), chunks[0]!.data.subarray(8)),
          ...palette,
          pngChunk('IDAT', Buffer.concat(parts)),
          pngChunk('IEND'),
        ];
        paste(
          canvas,
          decode(Buffer.concat(file), { width, height, ...upright }),
          left,
          top,
          control.readUInt8(25) === 1,
        );
      },
    };
  });
};
