/**
 * Frames in pieces of bounded size, so that a heartbeat never waits behind more than one of them
 * (docs/decisions/protocol.md).
 *
 * A piece of the full size is continued by the next one; a shorter one, which may be empty, ends
 * its frame. So pieces need no header, and what fits into one piece travels as it is. The full size
 * is that of a frame's first piece: long frames go in longer ones.
 */
import { atOnce, type Chunked, partLength } from '../../numbers/chunked.ts';
import { type Frames, maximumFrameBytes, type Pieces } from './transport.ts';

/**
 * Usual size of the pieces that frames are sent in. A link of 50 KB/s carries so much within the
 * heartbeats' time-out.
 */
export const pieceBytes = 256 * 1024;

/**
 * Long frames go in longer pieces, since each costs processor time: a frame of `pieces` pieces or
 * more in ones that are `factor` times as long (1 MiB from 4 MiB on, 4 MiB from 16 MiB on). On a
 * link that takes longer than the heartbeats' time-out for one of them, a round of such frames
 * would take 40 seconds or more.
 */
const many = { pieces: 16, factor: 4 };
const longestFactor = many.factor ** 2;
export const longPieceBytes = pieceBytes * longestFactor;

function fullSizeFor(frame: Uint8Array, size: number): number {
  let full = size;
  while (full < size * longestFactor && frame.byteLength >= full * many.pieces) full *= many.factor;
  return full;
}

/** Cuts frames into pieces, which are views of the frames: nothing is copied. */
export function cut(frames: Frames, size = pieceBytes): Pieces {
  if (frames.every((frame) => frame.byteLength < size)) return frames;
  return frames.flatMap((frame) => {
    const full = fullSizeFor(frame, size);
    return Array.from({ length: Math.floor(frame.byteLength / full) + 1 }, (_, index) =>
      frame.subarray(index * full, (index + 1) * full),
    );
  });
}

/**
 * Finds out which received pieces belong to which frame. Returns the pieces of each frame, in
 * order. None at all if the last one is not whole, or one is too long: a message without frames is
 * refused as malformed.
 */
export function framesOf(pieces: Pieces, size = pieceBytes): readonly Pieces[] {
  const frames: Pieces[] = [];
  for (let first = 0; first < pieces.length;) {
    const full = Math.max(size, pieces[first]!.byteLength);
    let end = first;
    while (end < pieces.length && pieces[end]!.byteLength === full) end += 1;
    const frame = pieces.slice(first, end + 1);
    if (
      end === pieces.length ||
      pieces[end]!.byteLength > full ||
      byteLengthOf(frame) > maximumFrameBytes
    )
      return [];
    frames.push(frame);
    first = end + 1;
  }
  return frames;
}

export function byteLengthOf(pieces: Pieces): number {
  return pieces.reduce((sum, piece) => sum + piece.byteLength, 0);
}

/** Joins the pieces of a frame. Returns the piece itself if there is one, else a copy. */
export function join(pieces: Pieces): Uint8Array {
  if (pieces.length === 1) return pieces[0]!;
  const frame = new Uint8Array(byteLengthOf(pieces));
  atOnce(copyTo(frame, pieces));
  return frame;
}

/**
 * Copies the pieces of a frame into `memory`, one after the other, with a pause after each 4 MiB.
 * `copy` copies one piece.
 */
export function* copyTo(
  memory: Uint8Array,
  pieces: Pieces,
  copy: (target: Uint8Array, piece: Uint8Array) => void = (target, piece) => target.set(piece),
): Chunked<void> {
  let end = 0;
  for (const piece of pieces) {
    if (end > 0 && end % (partLength * Float32Array.BYTES_PER_ELEMENT) === 0) yield;
    const start = end;
    end += piece.byteLength;
    copy(memory.subarray(start, end), piece);
  }
}
