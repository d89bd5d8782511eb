/** GIF, decoded by omggif. Of an animation, the first frame is read. */
import type { PictureFormat } from './format.ts';

export const gif: PictureFormat = {
  ending: 'gif',
  signature: /^GIF8[79]a/,
  header: (bytes) => ({ width: bytes.readUInt16LE(6), height: bytes.readUInt16LE(8), isGrey: false, orientation: 1 }),
  async load() {
    const { GifReader } = await import('omggif');
    return (bytes, { width, height }) => {
      const reader = new GifReader(bytes);
      const frame = reader.frameInfo(0);
      // The decoder would leave the missing pixels as they are.
      if (frame.data_offset + frame.data_length > bytes.length) throw new Error('the file ends before its image does');
      if (frame.x + frame.width > width || frame.y + frame.height > height)
        throw new Error('its first frame is larger than its header says');
      const rgba = new Uint8Array(width * height * 4);
      reader.decodeAndBlitFrameRGBA(0, rgba);
      return { width, height, rgba };
    };
  },
};
