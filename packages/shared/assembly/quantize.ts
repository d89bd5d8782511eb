/**
 * Quantizes the weights of a frozen base, in groups of 32: a byte for each code, and a scale for
 * each group. A NaN makes its scale NaN.
 */

const groupBytes: usize = 128;

/** The sum of a vector's lanes, in each of them. */
function summed(x: v128): v128 {
  const pairs = f32x4.add(x, f32x4.shuffle(x, x, 1, 0, 3, 2));
  return f32x4.add(pairs, f32x4.shuffle(pairs, pairs, 2, 3, 0, 1));
}

/** The largest of a vector's lanes, in each of them. */
function largest(x: v128): v128 {
  const pairs = f32x4.max(x, f32x4.shuffle(x, x, 1, 0, 3, 2));
  return f32x4.max(pairs, f32x4.shuffle(pairs, pairs, 2, 3, 0, 1));
}

/** a / b, or 0 where b is. */
function quotient(a: v128, b: v128): v128 {
  return v128.andnot(f32x4.div(a, b), f32x4.eq(b, f32x4.splat(0)));
}

/** Stores four whole numbers as signed bytes. */
function storeCodes(to: usize, codes: v128): void {
  const whole = i32x4.trunc_sat_f32x4_s(codes);
  const halves = i16x8.narrow_i32x4_s(whole, whole);
  v128.store32_lane(to, i8x16.narrow_i16x8_s(halves, halves), 0);
}

/** 8 bits: a value is code * scale, and the largest magnitude of a group has the code 127. */
export function quantizeSymmetric(codes: usize, scales: usize, values: usize, groups: usize): void {
  for (let group: usize = 0; group < groups; group += 1) {
    const start = values + group * groupBytes;
    let most = f32x4.splat(0);
    for (let at = start; at < start + groupBytes; at += 16)
      most = f32x4.max(most, f32x4.abs(v128.load(at)));
    const scale = f32x4.div(largest(most), f32x4.splat(127));
    for (let at = start; at < start + groupBytes; at += 16)
      storeCodes(codes + (at - values) / 4, f32x4.nearest(quotient(v128.load(at), scale)));
    v128.store32_lane(scales + 4 * group, scale, 0);
  }
}

/**
 * 4 bits: a value is code * scale - offset, with codes from 0 to 15. The least and greatest value
 * of a group lie a quarter of a step outside of the first and last code, since few values are near
 * them. Scale and offset are then fitted to the codes by least squares.
 */
export function quantizeAffine(
  codes: usize,
  scales: usize,
  offsets: usize,
  values: usize,
  groups: usize,
): void {
  const length = f32x4.splat(32);
  for (let group: usize = 0; group < groups; group += 1) {
    const start = values + group * groupBytes;
    let most = v128.load(start);
    let least = most;
    for (let at = start + 16; at < start + groupBytes; at += 16) {
      most = f32x4.pmax(most, v128.load(at));
      least = f32x4.pmin(least, v128.load(at));
    }
    least = f32x4.neg(largest(f32x4.neg(least)));
    const step = f32x4.div(f32x4.sub(largest(most), least), f32x4.splat(15.5));
    let codeSum = f32x4.splat(0);
    let squareSum = codeSum;
    let valueSum = codeSum;
    let productSum = codeSum;
    for (let at = start; at < start + groupBytes; at += 16) {
      const value = f32x4.sub(v128.load(at), least);
      const code = f32x4.pmin(
        f32x4.floor(f32x4.add(quotient(value, step), f32x4.splat(0.25))),
        f32x4.splat(15),
      );
      storeCodes(codes + (at - values) / 4, code);
      codeSum = f32x4.add(codeSum, code);
      squareSum = f32x4.add(squareSum, f32x4.mul(code, code));
      valueSum = f32x4.add(valueSum, value);
      productSum = f32x4.add(productSum, f32x4.mul(code, value));
    }
    codeSum = summed(codeSum);
    valueSum = summed(valueSum);
    const covariance = f32x4.sub(
      f32x4.mul(length, summed(productSum)),
      f32x4.mul(codeSum, valueSum),
    );
    const scale = quotient(
      covariance,
      f32x4.sub(f32x4.mul(length, summed(squareSum)), f32x4.mul(codeSum, codeSum)),
    );
    v128.store32_lane(scales + 4 * group, scale, 0);
    v128.store32_lane(
      offsets + 4 * group,
      f32x4.sub(f32x4.div(f32x4.sub(f32x4.mul(scale, codeSum), valueSum), length), least),
      0,
    );
  }
}
