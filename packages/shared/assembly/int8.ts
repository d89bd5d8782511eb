/**
 * Blocks of 32 whole numbers from -127 to 127 with one scale, a power of two: MXINT8 of the OCP Microscaling Formats. The rules of kernels.ts
 * hold here too, and `count` is a multiple of 32. A packed block is 33 bytes: the exponent of its largest element, then the numbers.
 */

/** The exponent of 2^-97, with float32's bias. Smaller blocks count as that large, so that no sum is a denormal (`smallestAddend`). */
const leastExponent: u32 = 30;
const notFinite: u32 = 255;

/** Rounds each number to the nearest multiple of its block's scale, ties to even. A block with an infinity or a NaN becomes NaNs. */
export function roundToInt8(target: usize, count: u32): void {
  for (let left = count; left >= 32; left -= 32) {
    const exponent = exponentOf(target);
    const inverse = inverseScale(exponent);
    const factor = scale(exponent);
    // By way of whole numbers, which have no negative zero.
    for (let at: usize = 0; at < 128; at += 16)
      v128.store(target + at, f32x4.mul(f32x4.convert_i32x4_s(wholeNumbers(target + at, inverse)), factor));
    target += 128;
  }
}

/** Packs blocks that are rounded already, and so loses nothing. `target` need not be aligned. */
export function packInt8(target: usize, source: usize, count: u32): void {
  for (let left = count; left >= 32; left -= 32) {
    const exponent = exponentOf(source);
    const inverse = inverseScale(exponent);
    store<u8>(target, exponent);
    for (let half: usize = 0; half < 2; half += 1) {
      const from = source + 64 * half;
      const low = i16x8.narrow_i32x4_s(wholeNumbers(from, inverse), wholeNumbers(from + 16, inverse));
      const high = i16x8.narrow_i32x4_s(wholeNumbers(from + 32, inverse), wholeNumbers(from + 48, inverse));
      v128.store(target + 16 * half, i8x16.narrow_i16x8_s(low, high), 1, 1);
    }
    target += 33;
    source += 128;
  }
}

export function unpackInt8(target: usize, source: usize, count: u32): void {
  for (let left = count; left >= 32; left -= 32) {
    const factor = scale(max<u32>(load<u8>(source), leastExponent));
    for (let at: usize = 0; at < 32; at += 8) {
      const numbers = v128.load8x8_s(source + at, 1, 1);
      v128.store(target + 4 * at, f32x4.mul(f32x4.convert_i32x4_s(i32x4.extend_low_i16x8_s(numbers)), factor));
      v128.store(target + 4 * at, f32x4.mul(f32x4.convert_i32x4_s(i32x4.extend_high_i16x8_s(numbers)), factor), 16);
    }
    target += 128;
    source += 33;
  }
}

/** The biased exponent of a block's largest magnitude. Without their signs, floats are ordered as their bits are. */
function exponentOf(block: usize): u32 {
  let largest = i32x4.shl(v128.load(block), 1);
  for (let at: usize = 16; at < 128; at += 16) largest = i32x4.max_u(largest, i32x4.shl(v128.load(block + at), 1));
  largest = i32x4.max_u(largest, v128.shuffle<u32>(largest, largest, 2, 3, 0, 1));
  largest = i32x4.max_u(largest, v128.shuffle<u32>(largest, largest, 1, 0, 3, 2));
  return max<u32>(i32x4.extract_lane(largest, 0) >>> 24, leastExponent);
}

/** The scale at which a block's largest magnitude is 64 or more, and below 128. */
function scale(exponent: u32): v128 {
  return i32x4.splat(exponent === notFinite ? 0x7fc00000 : (exponent - 6) << 23);
}

function inverseScale(exponent: u32): v128 {
  return i32x4.splat((260 - exponent) << 23);
}

/** Four numbers divided by the scale, as int32. Adding 1.5 * 2^23 rounds them, and leaves them in the lowest bits of the sum. */
function wholeNumbers(source: usize, inverse: v128): v128 {
  const rounder = i32x4.splat(0x4b400000);
  const nearest = i32x4.sub(f32x4.add(f32x4.mul(v128.load(source), inverse), rounder), rounder);
  return i32x4.max_s(i32x4.min_s(nearest, i32x4.splat(127)), i32x4.splat(-127));
}
