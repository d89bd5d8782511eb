/**
 * Arithmetic on tiny numbers, for optimizers. The moments of a weight whose gradient stays zero, as
 * behind a dead ReLU, decay to denormals, and stay there. Intel's processors take a hundred times
 * as long to multiply or divide those. In float64 they are normal numbers, and the result, rounded
 * to float32, has the same bits (src/numbers/tensor/sum.ts says why). Flushing them to zero would
 * change the results.
 */

/**
 * Looks at every 17th group of eight numbers, in two arrays. To look at all would take a third
 * longer, and what is overlooked costs time alone.
 */
export function sampleHasTiny(first: usize, second: usize, count: u32): bool {
  for (let at: usize = 0; at < count; at += 17 * 8)
    if (hasTiny(first + 4 * at, second + 4 * at)) return true;
  return false;
}

/** Whether there is a tiny number among the eight at one of these addresses. */
export function hasTiny(first: usize, second: usize): bool {
  return isTiny(i32x4.min_u(leastOfEight(first), leastOfEight(second)));
}

/**
 * The bits of numbers without their signs, less one: as unsigned integers they are ordered by size,
 * but zero comes last.
 */
function ranks(numbers: v128): v128 {
  return i32x4.sub(i32x4.shl(numbers, 1), i32x4.splat(1));
}

function leastOfEight(address: usize): v128 {
  return i32x4.min_u(ranks(v128.load(address)), ranks(v128.load(address, 16)));
}

/**
 * Whether one of these `ranks` is that of a number below 2^-100, whose product with a learning rate
 * may be a denormal.
 */
function isTiny(least: v128): bool {
  return v128.any_true(i32x4.lt_u(least, i32x4.splat((127 - 100) << 24)));
}

export function product(left: v128, right: v128, mayBeTiny: bool): v128 {
  return mayBeTiny ? wideProduct(left, right) : f32x4.mul(left, right);
}

export function wideProduct(left: v128, right: v128): v128 {
  return narrowed(
    f64x2.mul(lowHalf(left), lowHalf(right)),
    f64x2.mul(highHalf(left), highHalf(right)),
  );
}

export function wideQuotient(left: v128, right: v128): v128 {
  return narrowed(
    f64x2.div(lowHalf(left), lowHalf(right)),
    f64x2.div(highHalf(left), highHalf(right)),
  );
}

export function wideRoot(numbers: v128): v128 {
  return narrowed(f64x2.sqrt(lowHalf(numbers)), f64x2.sqrt(highHalf(numbers)));
}

function lowHalf(numbers: v128): v128 {
  return f64x2.promote_low_f32x4(numbers);
}

function highHalf(numbers: v128): v128 {
  return f64x2.promote_low_f32x4(v128.shuffle<u64>(numbers, numbers, 1, 0));
}

function narrowed(low: v128, high: v128): v128 {
  return v128.shuffle<u64>(f32x4.demote_f64x2_zero(low), f32x4.demote_f64x2_zero(high), 0, 2);
}
