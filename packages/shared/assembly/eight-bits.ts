/**
 * Blocks of 32 numbers of one byte with one scale, a power of two, after the OCP Microscaling
 * Formats. The rules of kernels.ts hold here too, and `count` is a multiple of 32. A packed block
 * is 33 bytes: the exponent of its largest element, then the numbers.
 *
 * int8: whole numbers from -127 to 127. fp8: a sign, four bits of exponent and three of mantissa
 * (E4M3), from 2^-11 to 120.
 */

/**
 * Exponents, with float32's bias, that smaller blocks count as: every number is a multiple of
 * `smallestAddend`, so no sum is a denormal.
 */
const leastOfInt8: u32 = 30;
const leastOfFp8: u32 = 41;
const notFinite: u32 = 255;

/** The bits of 2^-8, the least normal fp8. Below it, numbers are as far apart as just above. */
const leastNormal: u32 = 119 << 23;
/**
 * The difference between the bits of a normal fp8, without its sign, and the same number's in
 * float32 from bit 20 on.
 */
const codeBias: u32 = 118 << 3;

/**
 * Rounds each number to the nearest multiple of its block's scale, ties to even. A block with an
 * infinity or a NaN becomes NaNs.
 */
export function roundToInt8(target: usize, count: u32): void {
  for (let left = count; left >= 32; left -= 32) {
    const exponent = exponentOf(target, leastOfInt8);
    const inverse = inverseScale(exponent);
    const factor = scale(exponent);
    // By way of whole numbers, which have no negative zero.
    for (let at: usize = 0; at < 128; at += 16)
      v128.store(
        target + at,
        f32x4.mul(f32x4.convert_i32x4_s(wholeNumbers(target + at, inverse)), factor),
      );
    target += 128;
  }
}

/** Packs blocks that are rounded already, and so loses nothing. `target` need not be aligned. */
export function packInt8(target: usize, source: usize, count: u32): void {
  for (let left = count; left >= 32; left -= 32) {
    const exponent = exponentOf(source, leastOfInt8);
    const inverse = inverseScale(exponent);
    store<u8>(target, exponent);
    for (let half: usize = 0; half < 2; half += 1) {
      const from = source + 64 * half;
      const low = i16x8.narrow_i32x4_s(
        wholeNumbers(from, inverse),
        wholeNumbers(from + 16, inverse),
      );
      const high = i16x8.narrow_i32x4_s(
        wholeNumbers(from + 32, inverse),
        wholeNumbers(from + 48, inverse),
      );
      v128.store(target + 16 * half, i8x16.narrow_i16x8_s(low, high), 1, 1);
    }
    target += 33;
    source += 128;
  }
}

export function unpackInt8(target: usize, source: usize, count: u32): void {
  for (let left = count; left >= 32; left -= 32) {
    const factor = scale(max<u32>(load<u8>(source), leastOfInt8));
    for (let at: usize = 0; at < 32; at += 8) {
      const numbers = v128.load8x8_s(source + at, 1, 1);
      v128.store(
        target + 4 * at,
        f32x4.mul(f32x4.convert_i32x4_s(i32x4.extend_low_i16x8_s(numbers)), factor),
      );
      v128.store(
        target + 4 * at,
        f32x4.mul(f32x4.convert_i32x4_s(i32x4.extend_high_i16x8_s(numbers)), factor),
        16,
      );
    }
    target += 128;
    source += 33;
  }
}

/**
 * Rounds each number to the nearest fp8 times its block's scale, ties to even. A block with an
 * infinity or a NaN becomes NaNs.
 */
export function roundToFp8(target: usize, count: u32): void {
  for (let left = count; left >= 32; left -= 32) {
    const exponent = exponentOf(target, leastOfFp8);
    const inverse = inverseScale(exponent);
    const factor = scale(exponent);
    for (let at: usize = 0; at < 128; at += 16)
      v128.store(target + at, f32x4.mul(nearestFp8(target + at, inverse), factor));
    target += 128;
  }
}

/** As `packInt8`. */
export function packFp8(target: usize, source: usize, count: u32): void {
  for (let left = count; left >= 32; left -= 32) {
    const exponent = exponentOf(source, leastOfFp8);
    const inverse = inverseScale(exponent);
    store<u8>(target, exponent);
    for (let half: usize = 0; half < 2; half += 1) {
      const from = source + 64 * half;
      const low = i16x8.narrow_i32x4_s(codesOf(from, inverse), codesOf(from + 16, inverse));
      const high = i16x8.narrow_i32x4_s(codesOf(from + 32, inverse), codesOf(from + 48, inverse));
      v128.store(target + 16 * half, i8x16.narrow_i16x8_s(low, high), 1, 1);
    }
    target += 33;
    source += 128;
  }
}

export function unpackFp8(target: usize, source: usize, count: u32): void {
  for (let left = count; left >= 32; left -= 32) {
    const factor = scale(max<u32>(load<u8>(source), leastOfFp8));
    for (let at: usize = 0; at < 32; at += 8) {
      const codes = v128.load8x8_s(source + at, 1, 1);
      v128.store(target + 4 * at, f32x4.mul(valuesOf(i32x4.extend_low_i16x8_s(codes)), factor));
      v128.store(
        target + 4 * at,
        f32x4.mul(valuesOf(i32x4.extend_high_i16x8_s(codes)), factor),
        16,
      );
    }
    target += 128;
    source += 33;
  }
}

/**
 * The biased exponent of a block's largest magnitude. Without their signs, floats are ordered as
 * their bits are.
 */
function exponentOf(block: usize, least: u32): u32 {
  let largest = i32x4.shl(v128.load(block), 1);
  for (let at: usize = 16; at < 128; at += 16)
    largest = i32x4.max_u(largest, i32x4.shl(v128.load(block + at), 1));
  largest = i32x4.max_u(largest, v128.shuffle<u32>(largest, largest, 2, 3, 0, 1));
  largest = i32x4.max_u(largest, v128.shuffle<u32>(largest, largest, 1, 0, 3, 2));
  return max<u32>(i32x4.extract_lane(largest, 0) >>> 24, least);
}

/** The scale at which a block's largest magnitude is 64 or more, and below 128. */
function scale(exponent: u32): v128 {
  return i32x4.splat(exponent === notFinite ? 0x7fc00000 : (exponent - 6) << 23);
}

function inverseScale(exponent: u32): v128 {
  return i32x4.splat((260 - exponent) << 23);
}

/**
 * Four numbers divided by the scale, as int32. Adding 1.5 * 2^23 rounds them, and leaves them in
 * the lowest bits of the sum.
 */
function wholeNumbers(source: usize, inverse: v128): v128 {
  const rounder = i32x4.splat(0x4b400000);
  const nearest = i32x4.sub(f32x4.add(f32x4.mul(v128.load(source), inverse), rounder), rounder);
  return i32x4.max_s(i32x4.min_s(nearest, i32x4.splat(127)), i32x4.splat(-127));
}

/**
 * Four numbers divided by the scale, as the nearest fp8. Adding 1.5 * 2^20 times a number's power
 * of two rounds it to three bits.
 */
function nearestFp8(source: usize, inverse: v128): v128 {
  const scaled = f32x4.mul(v128.load(source), inverse);
  const power = i32x4.max_s(v128.and(scaled, i32x4.splat(0x7f800000)), i32x4.splat(leastNormal));
  const rounder = i32x4.add(power, i32x4.splat((20 << 23) + 0x400000));
  // In this order a NaN becomes 120, so that a block of NaNs has the bits of its scale, before it
  // travels and after.
  return f32x4.pmax(
    f32x4.splat(-120),
    f32x4.pmin(f32x4.splat(120), f32x4.sub(f32x4.add(scaled, rounder), rounder)),
  );
}

/**
 * The bytes of four numbers that are rounded already, as int32 from -128 to 127. A subnormal fp8
 * has the mantissa of its sum with the least normal one.
 */
function codesOf(source: usize, inverse: v128): v128 {
  const scaled = f32x4.mul(v128.load(source), inverse);
  const size = f32x4.abs(scaled);
  const isSubnormal = i32x4.lt_s(size, i32x4.splat(leastNormal));
  const raised = i32x4.shr_u(f32x4.add(size, v128.and(isSubnormal, i32x4.splat(leastNormal))), 20);
  const code = i32x4.sub(
    i32x4.sub(raised, i32x4.splat(codeBias)),
    v128.and(isSubnormal, i32x4.splat(8)),
  );
  return v128.or(code, v128.and(i32x4.shr_s(scaled, 31), i32x4.splat(-128)));
}

/** The inverse of `codesOf`, without the scale. */
function valuesOf(codes: v128): v128 {
  const code = v128.and(codes, i32x4.splat(127));
  const isSubnormal = i32x4.lt_s(code, i32x4.splat(8));
  const raised = i32x4.shl(
    i32x4.add(i32x4.add(code, i32x4.splat(codeBias)), v128.and(isSubnormal, i32x4.splat(8))),
    20,
  );
  return v128.or(
    f32x4.sub(raised, v128.and(isSubnormal, i32x4.splat(leastNormal))),
    v128.and(codes, i32x4.splat(0x80000000)),
  );
}
