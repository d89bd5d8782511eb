/** bfloat16, the upper half of a float32. The rules of kernels.ts hold here too. */

/** Rounds each number to the nearest bfloat16, ties to even. Infinities and NaNs stay. */
export function roundToBfloat16(target: usize, count: u32): void {
  for (let left = count; left >= 8; left -= 8) {
    v128.store(target, nearest(v128.load(target)));
    v128.store(target, nearest(v128.load(target, 16)), 16);
    target += 32;
  }
}

/**
 * Uses shifts rather than constants, which V8 builds anew each time: that doubled the time. The
 * compiler inlines it.
 */
function nearest(value: v128): v128 {
  // Half a unit of the upper half's last place, less one if that place is even: a carry rounds up,
  // as far as to infinity.
  const isOdd = i32x4.shr_u(i32x4.shl(value, 15), 31);
  const rounded = i32x4.add(i32x4.add(value, isOdd), i32x4.splat(0x7fff));
  // A carry could make a number of a NaN: that gets every bit instead.
  const kept = v128.or(rounded, f32x4.ne(value, value));
  return i32x4.shl(i32x4.shr_u(kept, 16), 16);
}

/** Writes the upper halves alone, two bytes each. */
export function packBfloat16(target: usize, source: usize, count: u32): void {
  for (let left = count; left >= 8; left -= 8) {
    v128.store(
      target,
      v128.shuffle<u16>(v128.load(source), v128.load(source, 16), 1, 3, 5, 7, 9, 11, 13, 15),
    );
    target += 16;
    source += 32;
  }
}

/** The reverse, with zeros as lower halves. */
export function unpackBfloat16(target: usize, source: usize, count: u32): void {
  for (let left = count; left >= 8; left -= 8) {
    const halves = v128.load(source);
    v128.store(target, i32x4.shl(i32x4.extend_low_i16x8_u(halves), 16));
    v128.store(target, i32x4.shl(i32x4.extend_high_i16x8_u(halves), 16), 16);
    target += 32;
    source += 16;
  }
}
