/** Writes an animated GIF that loops, with omggif. */
import { GifWriter } from 'omggif';
import type { Drawing } from '../medium.ts';
import { paletteFor } from './palette.ts';

/** All frames have one palette, so that colours do not flicker. */
export function writeGif(frames: readonly Drawing[], frameMs: number): Uint8Array {
  const [height, width] = frames[0]!.shape;
  const pixels = frames.map(coloursOf);
  const { palette, indexOf } = paletteFor(pixels);
  // Browsers show frames of less than 20 ms for 100 ms.
  const delay = Math.min(0xffff, Math.max(2, Math.round(frameMs / 10)));
  const bytes: number[] = [];
  /*! omggif: (c) 2013 Dean McNamee, MIT licence, https://github.com/deanm/omggif */
  const gif = new GifWriter(bytes, width, height, { palette, loop: 0 });
  for (const colours of pixels) {
    const indices = Array.from(colours, (colour) => indexOf.get(colour)!);
    gif.addFrame(0, 0, width, height, indices, { delay, disposal: 1 });
  }
  gif.end();
  return Uint8Array.from(bytes);
}

/** Each pixel as 0xRRGGBB. */
function coloursOf({ shape: [height, width, channels], levels }: Drawing): Uint32Array {
  return Uint32Array.from({ length: height * width }, (_, at) =>
    channels === 1
      ? levels[at]! * 0x01_01_01
      : (levels[3 * at]! << 16) | (levels[3 * at + 1]! << 8) | levels[3 * at + 2]!,
  );
}
