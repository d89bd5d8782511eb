/** Converts a brightness from 0 (black) to 1 (white) to a byte. */
export function toPixelByte(fraction: number): number {
  if (!(fraction > 0)) return 0;
  return fraction < 1 ? Math.round(fraction * 255) : 255;
}
