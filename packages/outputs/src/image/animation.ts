/**
 * Joins PNG files of one size into an animated PNG that loops (www.w3.org/TR/png-3, section 4.9).
 * Browsers play it, and it loses nothing.
 */
import { pngChunk, pngSignature, pngWords } from '@lockstep/data/core';

const framesPerSecond = 20;

export function encodeAnimation(frames: readonly Buffer[]): Buffer {
  const header = dataOf(frames[0]!, 'IHDR');
  let sequence = 0;
  const chunks = frames.flatMap((frame, index) => {
    // Width and height; no offset; the delay as a fraction; and the frame replaces the one before.
    const control = pngChunk(
      'fcTL',
      pngWords(sequence++),
      header.subarray(0, 8),
      pngWords(0, 0, 2 ** 16 + framesPerSecond),
      Buffer.alloc(2),
    );
    const pixels = dataOf(frame, 'IDAT');
    return [
      control,
      index === 0 ? pngChunk('IDAT', pixels) : pngChunk('fdAT', pngWords(sequence++), pixels),
    ];
  });
  return Buffer.concat([
    pngSignature,
    pngChunk('IHDR', header),
    pngChunk('acTL', pngWords(frames.length, 0)),
    ...chunks,
    pngChunk('IEND'),
  ]);
}

/** The data of all chunks of one type. */
function dataOf(png: Buffer, type: string): Buffer {
  const parts: Buffer[] = [];
  for (let at = pngSignature.length; at < png.length; at += 12 + png.readUInt32BE(at))
    if (png.toString('latin1', at + 4, at + 8) === type)
      parts.push(png.subarray(at + 8, at + 8 + png.readUInt32BE(at)));
  return Buffer.concat(parts);
}
