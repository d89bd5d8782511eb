/** Converts a brightness from 0 (black) to 1 (white) to a byte. */
export function toPixelByte(fraction: number): number {
  if (!(fraction > 0)) return 0;
  // This is `Math.round(fraction * 255)`, which takes twice as long.
  return fraction < 1 ? (Math.floor(fraction * 510) + 1) >> 1 : 255;
}
