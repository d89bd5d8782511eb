/**
 * Distances between rows of numbers. The rules of kernels.ts hold here too: IEEE 754 operations, in
 * a fixed order.
 */

/**
 * target[r * columns + c] = squared Euclidean distance of row r of `from` and row c of `to`, as
 * float64.
 *
 * Rows are float32, `width` elements long, a multiple of 4; `rows` and `columns` are even: two rows
 * are compared with two at a time, so that what is loaded is used twice. Element i is widened, and
 * its squared difference added to the sum of lane i mod 4; then (0 + 1) + (2 + 3).
 */
export function squaredDistances(
  target: usize,
  from: usize,
  to: usize,
  rows: u32,
  columns: u32,
  width: u32,
): void {
  const rowBytes = width * 4;
  for (let row: u32 = 0; row < rows; row += 2) {
    let column = to;
    for (let left = columns; left > 0; left -= 2) {
      fourDistances(target, columns * 8, from, column, rowBytes);
      column += 2 * rowBytes;
      target += 16;
    }
    target += columns * 8;
    from += 2 * rowBytes;
  }
}

/**
 * The distances of rows a and a + 1 to rows b and b + 1. The results of the second row are
 * `nextRow` bytes after those of the first.
 */
function fourDistances(target: usize, nextRow: usize, a: usize, b: usize, rowBytes: usize): void {
  let sum00 = f64x2.splat(0);
  let high00 = sum00;
  let sum01 = sum00;
  let high01 = sum00;
  let sum10 = sum00;
  let high10 = sum00;
  let sum11 = sum00;
  let high11 = sum00;
  const end = a + rowBytes;
  for (; a < end; a += 16) {
    let a0 = widened(a);
    let a1 = widened(a + rowBytes);
    let b0 = widened(b);
    let b1 = widened(b + rowBytes);
    sum00 = addSquaredDifference(sum00, a0, b0);
    sum01 = addSquaredDifference(sum01, a0, b1);
    sum10 = addSquaredDifference(sum10, a1, b0);
    sum11 = addSquaredDifference(sum11, a1, b1);
    a0 = widened(a + 8);
    a1 = widened(a + rowBytes + 8);
    b0 = widened(b + 8);
    b1 = widened(b + rowBytes + 8);
    high00 = addSquaredDifference(high00, a0, b0);
    high01 = addSquaredDifference(high01, a0, b1);
    high10 = addSquaredDifference(high10, a1, b0);
    high11 = addSquaredDifference(high11, a1, b1);
    b += 16;
  }
  f64.store(target, total(sum00, high00));
  f64.store(target, total(sum01, high01), 8);
  f64.store(target + nextRow, total(sum10, high10));
  f64.store(target + nextRow, total(sum11, high11), 8);
}

/** Two float32 as float64. */
function widened(address: usize): v128 {
  return f64x2.promote_low_f32x4(v128.load64_zero(address));
}

function addSquaredDifference(sums: v128, a: v128, b: v128): v128 {
  const difference = f64x2.sub(a, b);
  return f64x2.add(sums, f64x2.mul(difference, difference));
}

function total(low: v128, high: v128): f64 {
  return (
    f64x2.extract_lane(low, 0) +
    f64x2.extract_lane(low, 1) +
    (f64x2.extract_lane(high, 0) + f64x2.extract_lane(high, 1))
  );
}
