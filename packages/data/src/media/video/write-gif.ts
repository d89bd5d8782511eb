/**
 * Writes an animated GIF that loops (www.w3.org/Graphics/GIF/spec-gif89a.txt). It is our own code,
 * since exported pages load no packages.
 */
import type { Drawing } from '../medium.ts';
import { paletteFor } from './palette.ts';

/** The two codes of LZW after those of the 256 colours, and the number of all codes. */
const clear = 256;
const end = 257;
const mostCodes = 4096;
const mostBlockBytes = 255;

const word = (value: number): number[] => [value & 255, value >> 8];
const ascii = (text: string): number[] => [...new TextEncoder().encode(text)];

/** All frames have one palette, so that colours do not flicker. */
export function writeGif(frames: readonly Drawing[], frameMs: number): Uint8Array {
  const [height, width] = frames[0]!.shape;
  const pixels = frames.map(coloursOf);
  const { levels, indexOf } = paletteFor(pixels);
  const size = [...word(width), ...word(height)];
  // Browsers show frames of less than 20 ms for 100 ms.
  const delay = word(Math.min(0xffff, Math.max(2, Math.round(frameMs / 10))));
  const screen = [...ascii('GIF89a'), ...size, 0xf7, 0, 0, ...levels];
  const loop = [0x21, 0xff, 11, ...ascii('NETSCAPE2.0'), 3, 1, 0, 0, 0];
  const images = pixels.map((colours) => [
    [0x21, 0xf9, 4, 0x04, ...delay, 0, 0],
    [0x2c, 0, 0, 0, 0, ...size, 0, 8],
    inBlocks(compressed(colours.map((colour) => indexOf.get(colour)!))),
  ]);
  return Uint8Array.from([screen, loop, images, 0x3b].flat(3));
}

/** Each pixel as 0xRRGGBB. */
function coloursOf({ shape: [height, width, channels], levels }: Drawing): Uint32Array {
  return Uint32Array.from({ length: height * width }, (_, at) =>
    channels === 1
      ? levels[at]! * 0x01_01_01
      : (levels[3 * at]! << 16) | (levels[3 * at + 1]! << 8) | levels[3 * at + 2]!,
  );
}

/** LZW, with codes of 9 to 12 bits, the lowest bit first. */
function compressed(indices: Uint32Array): number[] {
  const bytes: number[] = [];
  const codes = new Map<number, number>();
  let pending = 0;
  let pendingBits = 0;
  const put = (code: number): void => {
    pending |= code << pendingBits;
    // A code has as many bits as the highest one of the table needs.
    for (
      pendingBits += 32 - Math.clz32(end + codes.size);
      pendingBits >= 8;
      pendingBits -= 8, pending >>= 8
    )
      bytes.push(pending & 255);
  };
  put(clear);
  let prefix = indices[0]!;
  for (const index of indices.subarray(1)) {
    const key = (prefix << 8) | index;
    const known = codes.get(key);
    if (known === undefined) {
      put(prefix);
      codes.set(key, end + 1 + codes.size);
    }
    if (end + 1 + codes.size === mostCodes) {
      put(clear);
      codes.clear();
    }
    prefix = known ?? index;
  }
  put(prefix);
  // A decoder adds an entry for the last code too, which may widen the next one.
  codes.set(-1, 0);
  put(end);
  return pendingBits > 0 ? [...bytes, pending] : bytes;
}

function inBlocks(bytes: readonly number[]): number[] {
  const blocks = Array.from({ length: Math.ceil(bytes.length / mostBlockBytes) }, (_, index) =>
    bytes.slice(index * mostBlockBytes, (index + 1) * mostBlockBytes),
  );
  return [...blocks.flatMap((block) => [block.length].concat(block)), 0];
}
