/**
 * The exponential function of four float32, for other kernels. The rules of kernels.ts hold here
 * too.
 */

/**
 * e^x, within two units of the last place, for x of at most 88. Below -87 it is that of -87, some
 * 1e-38.
 *
 * x = n ln 2 + r with a whole n and |r| up to ln(2) / 2, so e^x = 2^n e^r. Of e^r, Taylor's terms
 * up to r^7: the rest is below 1e-8.
 */
export function exponential(x: v128): v128 {
  const limited = f32x4.max(x, f32x4.splat(-87));
  const n = f32x4.nearest(f32x4.mul(limited, f32x4.splat(Mathf.LOG2E)));
  // ln 2 in two parts, of which the first has few digits: its product with n is exact.
  const head = f32x4.sub(limited, f32x4.mul(n, f32x4.splat(0.693359375)));
  const r = f32x4.add(head, f32x4.mul(n, f32x4.splat(2.1219444005469057e-4)));
  let sum = f32x4.splat(1.0 / 5040.0);
  sum = f32x4.add(f32x4.mul(sum, r), f32x4.splat(1.0 / 720.0));
  sum = f32x4.add(f32x4.mul(sum, r), f32x4.splat(1.0 / 120.0));
  sum = f32x4.add(f32x4.mul(sum, r), f32x4.splat(1.0 / 24.0));
  sum = f32x4.add(f32x4.mul(sum, r), f32x4.splat(1.0 / 6.0));
  sum = f32x4.add(f32x4.mul(sum, r), f32x4.splat(0.5));
  sum = f32x4.add(f32x4.mul(sum, r), f32x4.splat(1));
  sum = f32x4.add(f32x4.mul(sum, r), f32x4.splat(1));
  // 2^n: n is the exponent of a float32.
  const power = i32x4.shl(i32x4.add(i32x4.trunc_sat_f32x4_s(n), i32x4.splat(127)), 23);
  return f32x4.mul(sum, power);
}
