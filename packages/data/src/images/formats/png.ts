/** PNG, decoded by pngjs. */
import type { PictureFormat } from './format.ts';

export const png: PictureFormat = {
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
  async load() {
    const { PNG } = await import('pngjs');
    return (bytes) => {
      const { width, height, data } = PNG.sync.read(upToEnd(bytes));
      return { width, height, rgba: data };
    };
  },
};

/** Removes the bytes that some programs append to a PNG, since the decoder refuses them. Throws if the file is cut off. */
function upToEnd(bytes: Buffer): Buffer {
  for (let at = 8; at + 12 <= bytes.length;) {
    const isEnd = bytes.toString('latin1', at + 4, at + 8) === 'IEND';
    at += 12 + bytes.readUInt32BE(at);
    if (isEnd) return bytes.subarray(0, at);
  }
  throw new Error('the file ends before its image does');
}
