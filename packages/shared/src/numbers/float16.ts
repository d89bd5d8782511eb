/** Reads IEEE 754's numbers of 16 bits. float32 holds each of them exactly. */

/** The value of each of the 65,536 numbers of float16; made when it is first needed. */
let float16Values: Float32Array | undefined;

export function float16Table(): Float32Array {
  return (float16Values ??= Float32Array.from({ length: 2 ** 16 }, (_, half) =>
    float16Value(half),
  ));
}

/** The number that 16 bits stand for in float16. */
function float16Value(bits: number): number {
  const sign = bits < 0x8000 ? 1 : -1;
  const exponent = (bits >> 10) & 0x1f;
  const fraction = bits & 0x3ff;
  if (exponent === 0x1f) return fraction === 0 ? sign * Infinity : NaN;
  return sign * (exponent === 0 ? fraction * 2 ** -24 : (1024 + fraction) * 2 ** (exponent - 25));
}
