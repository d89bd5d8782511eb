/** GIF, decoded by omggif. Of an animation, the first frame is read. */
import type { ImageFormat } from './format.ts';
import { checkCodes } from './gif-codes.ts';

export const gif: ImageFormat = {
  ending: 'gif',
  signature: /^GIF8[79]a/,
  header: (bytes) => ({
    width: bytes.readUInt16LE(6),
    height: bytes.readUInt16LE(8),
    isGrey: false,
    orientation: 1,
  }),
  isAnimated,
  async load() {
    const { GifReader } = await import('omggif');
    return (bytes, { width, height }) => {
      const reader = new GifReader(bytes);
      const frame = reader.frameInfo(0);
      // The decoder would leave the missing pixels as they are.
      if (frame.data_offset + frame.data_length > bytes.length)
        throw new Error('the file is truncated');
      if (frame.x + frame.width > width || frame.y + frame.height > height)
        throw new Error('its first frame is larger than its header says');
      checkCodes(bytes, frame.data_offset, frame.width * frame.height);
      const rgba = new Uint8Array(width * height * 4);
      reader.decodeAndBlitFrameRGBA(0, rgba);
      return { width, height, rgba };
    };
  },
};

const extension = 0x21;
const image = 0x2c;
const application = 0xff;

/**
 * Looks for a second frame. If the first is longer than `start`, a number of loops before it counts
 * as one.
 */
function isAnimated(start: Buffer): boolean {
  const paletteBytes = (flags = 0): number => (flags < 0x80 ? 0 : 6 << (flags & 7));
  let frames = 0;
  let hasLoops = false;
  for (let at = 13 + paletteBytes(start[10]); at < start.length; at += 1) {
    if (start[at] === image) {
      if ((frames += 1) > 1) return true;
      at += 11 + paletteBytes(start[at + 9]);
    } else if (start[at] === extension) {
      hasLoops ||=
        start[at + 1] === application && start.toString('latin1', at + 3, at + 11) === 'NETSCAPE';
      at += 2;
    } else return false;
    while (at < start.length && start[at] !== 0) at += 1 + start[at]!;
  }
  return hasLoops;
}
