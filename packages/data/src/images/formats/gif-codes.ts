/**
 * Checks the LZW codes of a GIF's frame. On damaged ones the decoder only prints a warning, or
 * follows a cycle in its table for ever.
 */

const mostCodes = 4096;

/**
 * Throws unless all codes of the data at `offset` are defined, and stand for `pixels` pixels
 * together.
 */
export function checkCodes(bytes: Uint8Array, offset: number, pixels: number): void {
  const firstBits = bytes[offset]! + 1;
  const clear = 2 ** (firstBits - 1);
  /** The number of pixels that each code stands for. */
  const lengths = new Uint16Array(mostCodes).fill(1);
  let count = 0;
  let previous = 0;
  let next = clear + 2;
  let bits = firstBits;
  let pending = 0;
  let pendingBits = 0;
  let isValid = firstBits <= 9;
  for (let at = offset + 1, left = 0; isValid;) {
    if (pendingBits < bits) {
      if (left === 0 && (left = bytes[at++] ?? 0) === 0) break;
      pending |= bytes[at++]! << pendingBits;
      pendingBits += 8;
      left -= 1;
      continue;
    }
    const code = pending & ((1 << bits) - 1);
    pending >>= bits;
    pendingBits -= bits;
    if (code === clear + 1) break;
    if (code === clear) {
      [previous, next, bits] = [0, clear + 2, firstBits];
      continue;
    }
    if (previous > 0 && next < mostCodes) lengths[next++] = previous + 1;
    if (next === 1 << bits && next < mostCodes) bits += 1;
    isValid = code < next;
    count += previous = lengths[code]!;
  }
  if (!isValid || count !== pixels) throw new Error('a frame is damaged');
}
