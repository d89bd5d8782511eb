/** Converts a brightness from 0 (black) to 1 (white) to a byte. */
export function toPixelByte(fraction: number): number {
  if (!(fraction > 0)) return 0;
  // This is `Math.round(fraction * 255)`, which takes twice as long.
  return fraction < 1 ? (Math.floor(fraction * 510) + 1) >> 1 : 255;
}

/** Converts pixels to bytes. For millions of values a loop is much faster than Uint8Array.from. */
export function toPixelBytes(
  values: Float32Array,
  [black, white]: readonly [number, number],
): Uint8Array {
  const bytes = new Uint8Array(values.length);
  for (let index = 0; index < values.length; index += 1)
    bytes[index] = toPixelByte((values[index]! - black) / (white - black));
  return bytes;
}
