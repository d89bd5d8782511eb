/**
 * PNG, decoded by pngjs. Of an animation, the image for programs that play none is read: usually
 * the first frame.
 */
import { crc32 } from 'node:zlib';
import type { ImageFormat } from './format.ts';

export const png: ImageFormat = {
  ending: 'png',
  // oxlint-disable-next-line no-control-regex -- the signature has control characters.
  signature: /^\x89PNG\r\n\x1a\n/,
  // Colour types 0 and 4 are grey, without and with alpha.
  header: (bytes) => ({
    width: bytes.readUInt32BE(16),
    height: bytes.readUInt32BE(20),
    isGrey: (bytes.readUInt8(25) & 0b11) === 0,
    orientation: 1,
  }),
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
    return (bytes) => {
      const { width, height, data } = PNG.sync.read(upToEnd(bytes));
      return { width, height, rgba: data };
    };
  },
};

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
