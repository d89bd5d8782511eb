/**
 * PNG, decoded by pngjs. Of an animation, the image for programs that play none is read: usually
 * the first frame.
 */
import { constants, crc32, inflateSync } from 'node:zlib';
import {
  emptyRange,
  type ImageFormat,
  type ImageHeader,
  includeLevel,
  type RasterImage,
} from './format.ts';
import { exifOrientation, turnUpright, uprightSize } from './orientation.ts';

export const png: ImageFormat = {
  ending: 'png',
  // oxlint-disable-next-line no-control-regex -- the signature has control characters.
  signature: /^\x89PNG\r\n\x1a\n/,
  header,
  // Some programs write EXIF data after the pixels.
  hasHeaderAtEnd: (end) => end.includes('eXIf'),
  isAnimated(start) {
    const control = [...pngChunks(start)].find(({ type }) => type === 'acTL')?.data;
    return control !== undefined && control.length >= 4 && control.readUInt32BE() > 1;
  },
  looksIntact: (start, last, size) =>
    last.toString('latin1', last.length - 8, last.length - 4) === 'IEND' &&
    [...pngChunks(start)].every(({ data, end }) =>
      end > start.length
        ? end <= size
        : crc32(start.subarray(end - data.length - 8, end - 4)) === start.readUInt32BE(end - 4),
    ),
  async load() {
    const { PNG } = await import('pngjs');
    return (bytes, { orientation }) => {
      const file = upToEnd(bytes);
      checkLength(file, compressedPixels(file));
      const hasSixteenBits = file[24] === 16;
      const options = { checkCRC: false, skipRescale: hasSixteenBits };
      const { width, height, data } = PNG.sync.read(file, options);
      const stored = { width, height, ...(hasSixteenBits ? toBytes(data) : { rgba: data }) };
      return { ...stored, ...turnUpright(stored, orientation) };
    };
  },
};

function header(bytes: Buffer): ImageHeader | undefined {
  let exif: Buffer | undefined;
  let reachesPixels = false;
  for (const { type, data, end } of pngChunks(bytes)) {
    if (type === 'eXIf' && end <= bytes.length) exif ??= data;
    reachesPixels ||= type === 'IDAT';
  }
  if (!reachesPixels) return undefined;
  const orientation = (exif && exifOrientation(exif)) ?? 1;
  return {
    ...uprightSize(bytes.readUInt32BE(16), bytes.readUInt32BE(20), orientation),
    // Colour types 0 and 4 are grey, without and with alpha.
    isGrey: (bytes.readUInt8(25) & 0b11) === 0,
    hasSixteenBits: bytes.readUInt8(24) === 16,
    orientation,
  };
}

/** The chunks that decide the pixels. Damage in others does no harm. */
const decisiveChunks = ['IHDR', 'PLTE', 'tRNS', 'eXIf', 'IDAT'];

/** Joins the chunks of pixels. Also checks the checksums, for which pngjs takes far longer. */
function compressedPixels(file: Buffer): Buffer {
  const parts: Buffer[] = [];
  let isFirst = true;
  for (const { type, data, end } of pngChunks(file)) {
    // pngjs would take the size of a second header, which no limit has seen.
    if ((type === 'IHDR') !== isFirst) throw new Error('it is damaged: its header is misplaced');
    isFirst = false;
    if (decisiveChunks.includes(type) && crc32(data, crc32(type)) !== file.readUInt32BE(end - 4))
      throw new Error('it is damaged: a checksum is wrong');
    if (type === 'IDAT') parts.push(data);
  }
  return Buffer.concat(parts);
}

const channelsByColourType: Readonly<Record<number, number>> = { 0: 1, 2: 3, 3: 1, 4: 2, 6: 4 };

/** The first pixel of each pass of Adam7 interlacing, and its steps. */
const interlacedPasses = [
  { left: 0, top: 0, across: 8, down: 8 },
  { left: 4, top: 0, across: 8, down: 8 },
  { left: 0, top: 4, across: 4, down: 8 },
  { left: 2, top: 0, across: 4, down: 4 },
  { left: 0, top: 2, across: 2, down: 4 },
  { left: 1, top: 0, across: 2, down: 2 },
  { left: 0, top: 1, across: 1, down: 2 },
];
const singlePass = [{ left: 0, top: 0, across: 1, down: 1 }];

/**
 * Throws unless the pixels unpack to the length that the header gives. pngjs takes missing ones from
 * uninitialized memory, and unpacks an interlaced file without a limit. In others it stops after the
 * last row, so they may have more.
 */
function checkLength(file: Buffer, compressed: Buffer): void {
  const bits = file.readUInt8(24) * (channelsByColourType[file.readUInt8(25)] ?? 0);
  if (bits === 0 || bits > 64) throw new Error('its header has an invalid colour type or depth');
  const isInterlaced = file.readUInt8(28) !== 0;
  let length = 0;
  for (const { left, top, across, down } of isInterlaced ? interlacedPasses : singlePass) {
    const columns = Math.ceil((file.readUInt32BE(16) - left) / across);
    const rows = Math.ceil((file.readUInt32BE(20) - top) / down);
    // Each row begins with the number of its filter.
    if (columns > 0) length += rows * (1 + Math.ceil((columns * bits) / 8));
  }
  let found: number;
  try {
    const options = { maxOutputLength: length, finishFlush: constants.Z_SYNC_FLUSH };
    found = inflateSync(compressed, options).length;
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    if (code !== 'ERR_BUFFER_TOO_LARGE') throw new Error(`it is damaged: ${message}`, { cause });
    found = Infinity;
  }
  if (found < length) throw new Error('it is damaged: its pixels end before the image does');
  if (found > length && isInterlaced)
    throw new Error('it is damaged: it has more pixels than its header says');
}

/** Rounds red, green, blue and alpha of 16 bits. */
function toBytes(samples: ArrayLike<number>): Pick<RasterImage, 'rgba' | 'levels'> {
  const rgba = new Uint8Array(samples.length);
  const levels = emptyRange();
  for (let at = 0; at < samples.length; at += 1) {
    rgba[at] = Math.round(samples[at]! / 257);
    if (at % 4 !== 3) includeLevel(levels, samples[at]!);
  }
  return { rgba, levels };
}

/**
 * The chunks of a file, or of its start, up to the one that ends it. `end`: where the next begins.
 */
export function* pngChunks(
  bytes: Buffer,
): Generator<{ readonly type: string; readonly data: Buffer; readonly end: number }> {
  for (let at = 8; at + 12 <= bytes.length;) {
    const type = bytes.toString('latin1', at + 4, at + 8);
    const end = at + 12 + bytes.readUInt32BE(at);
    yield { type, data: bytes.subarray(at + 8, end - 4), end };
    if (type === 'IEND') return;
    at = end;
  }
}

/**
 * Removes the bytes that some programs append to a PNG, since the decoder refuses them. Throws if
 * the file is cut off.
 */
export function upToEnd(bytes: Buffer): Buffer {
  for (const { type, end } of pngChunks(bytes)) if (type === 'IEND') return bytes.subarray(0, end);
  throw new Error('the file is truncated');
}

export const pngSignature = Buffer.from('\x89PNG\r\n\x1a\n', 'latin1');

/** Writes a chunk (www.w3.org/TR/png-3, section 5). */
export function pngChunk(type: string, ...data: readonly Buffer[]): Buffer {
  const body = Buffer.concat([Buffer.from(type, 'latin1'), ...data]);
  return Buffer.concat([pngWords(body.length - type.length), body, pngWords(crc32(body))]);
}

export function pngWords(...values: readonly number[]): Buffer {
  const bytes = Buffer.allocUnsafe(4 * values.length);
  values.forEach((value, index) => bytes.writeUInt32BE(value, 4 * index));
  return bytes;
}
