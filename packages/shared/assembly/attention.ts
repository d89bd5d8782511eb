/**
 * Causal attention and its gradient (`models/src/layers/causal-attention.ts`). The rules of
 * kernels.ts hold here too.
 *
 * `input` has, for each of `samples` sequences of `length` positions, a row of queries, keys and
 * values, each of `heads` times `size` numbers. `size` is a multiple of 8, and `scale` 1 /
 * sqrt(`size`). `shares` are the attention weights, [samples, heads, length, columns], where
 * `columns` is `length` rounded up to a multiple of 8. Weights of later positions are 0.
 *
 * Heads are computed one after the other, by products of four rows with eight columns, whose sums
 * stay in registers.
 */
import { exponential } from './exponential';

/**
 * Computes the positions from `start` on; `target` and `shares` hold only these. Their bits do not
 * depend on `start`. `scratch`: `size` times `columns` numbers.
 */
export function attend(
  target: usize,
  shares: usize,
  input: usize,
  scratch: usize,
  samples: u32,
  length: u32,
  heads: u32,
  size: u32,
  scale: f32,
  start: u32,
): void {
  const columns = (length + 7) & ~7;
  const sharesRow = columns * 4;
  const width = heads * size * 4;
  const row = 3 * width;
  for (let sample: u32 = 0; sample < samples; sample += 1) {
    for (let head: u32 = 0; head < heads; head += 1) {
      const query = input + head * size * 4;
      const value = query + 2 * width;
      const output = target + head * size * 4;
      transpose(scratch, query + width, row, length, columns, size);
      for (let first = start; first < length; first += 4) {
        const rows = min(length - first, 4);
        const seen = first + rows;
        const place = shares + (first - start) * sharesRow;
        product(
          place,
          sharesRow,
          query + first * row,
          row,
          4,
          scratch,
          sharesRow,
          rows,
          (seen + 7) & ~7,
          size,
        );
        for (let index: u32 = 0; index < rows; index += 1)
          softmax(place + index * sharesRow, first + index, columns, scale);
        product(
          output + (first - start) * width,
          width,
          place,
          sharesRow,
          4,
          value,
          row,
          rows,
          size,
          seen,
        );
      }
      shares += (length - start) * sharesRow;
    }
    input += length * row;
    target += (length - start) * width;
  }
}

/** target = the gradient of `input`. `scratch`: (`size` + `length`) times `columns` numbers. */
export function attendGradient(
  target: usize,
  dy: usize,
  shares: usize,
  input: usize,
  scratch: usize,
  samples: u32,
  length: u32,
  heads: u32,
  size: u32,
  scale: f32,
): void {
  const columns = (length + 7) & ~7;
  const sharesRow = columns * 4;
  const width = heads * size * 4;
  const row = 3 * width;
  const scores = scratch + size * sharesRow;
  for (let sample: u32 = 0; sample < samples; sample += 1) {
    for (let head: u32 = 0; head < heads; head += 1) {
      const offset = head * size * 4;
      const query = input + offset;
      const key = query + width;
      const change = dy + offset;
      transpose(scratch, key + width, row, length, columns, size);
      for (let first: u32 = 0; first < length; first += 4) {
        const rows = min(length - first, 4);
        const seen = first + rows;
        const place = scores + first * sharesRow;
        product(
          place,
          sharesRow,
          change + first * width,
          width,
          4,
          scratch,
          sharesRow,
          rows,
          (seen + 7) & ~7,
          size,
        );
        for (let index: u32 = 0; index < rows; index += 1)
          softmaxGradient(
            place + index * sharesRow,
            shares + (first + index) * sharesRow,
            first + index,
            columns,
            scale,
          );
        product(
          target + offset + first * row,
          row,
          place,
          sharesRow,
          4,
          key,
          row,
          rows,
          size,
          seen,
        );
      }
      // A position's key and value have gradients from itself and those after it: columns of the
      // scores, from the diagonal on.
      for (let first: u32 = 0; first < length; first += 4) {
        const rows = min(length - first, 4);
        const later = length - first;
        const diagonal = first * sharesRow + first * 4;
        const place = target + offset + width + first * row;
        product(
          place,
          row,
          scores + diagonal,
          4,
          sharesRow,
          query + first * row,
          row,
          rows,
          size,
          later,
        );
        product(
          place + width,
          row,
          shares + diagonal,
          4,
          sharesRow,
          change + first * width,
          width,
          rows,
          size,
          later,
        );
      }
      shares += length * sharesRow;
    }
    input += length * row;
    target += length * row;
    dy += length * width;
  }
}

/**
 * Writes [length, size], whose rows are `sourceRow` bytes apart, as [size, columns], with zeros at
 * the end of each row.
 */
function transpose(
  target: usize,
  source: usize,
  sourceRow: u32,
  length: u32,
  columns: u32,
  size: u32,
): void {
  for (let index: u32 = 0; index < size; index += 1) {
    let from = source + index * 4;
    for (let column: u32 = 0; column < length; column += 1) {
      f32.store(target, f32.load(from));
      target += 4;
      from += sourceRow;
    }
    for (let column = length; column < columns; column += 1) {
      f32.store(target, 0);
      target += 4;
    }
  }
}

/**
 * target[r][c] = sum over k of a[r][k] b[k][c], in the order of k, for one to four rows and a
 * multiple of eight columns. `aRow` and `aStep` are the bytes from row to row and from k to k.
 */
function product(
  target: usize,
  targetRow: u32,
  a: usize,
  aRow: u32,
  aStep: u32,
  b: usize,
  bRow: u32,
  rows: u32,
  columns: u32,
  depth: u32,
): void {
  for (let column: u32 = 0; column < columns; column += 8) {
    if (rows === 4) {
      fourRows(target, targetRow, a, aRow, aStep, b, bRow, depth);
    } else {
      for (let index: u32 = 0; index < rows; index += 1)
        oneRow(target + index * targetRow, a + index * aRow, aStep, b, bRow, depth);
    }
    target += 32;
    b += 32;
  }
}

function fourRows(
  target: usize,
  targetRow: u32,
  a: usize,
  aRow: u32,
  aStep: u32,
  b: usize,
  bRow: u32,
  depth: u32,
): void {
  let low0 = f32x4.splat(0);
  let high0 = low0;
  let low1 = low0;
  let high1 = low0;
  let low2 = low0;
  let high2 = low0;
  let low3 = low0;
  let high3 = low0;
  let a1 = a + aRow;
  let a2 = a1 + aRow;
  let a3 = a2 + aRow;
  for (let left = depth; left > 0; left -= 1) {
    const low = v128.load(b);
    const high = v128.load(b, 16);
    let each = v128.load32_splat(a);
    low0 = f32x4.add(low0, f32x4.mul(each, low));
    high0 = f32x4.add(high0, f32x4.mul(each, high));
    each = v128.load32_splat(a1);
    low1 = f32x4.add(low1, f32x4.mul(each, low));
    high1 = f32x4.add(high1, f32x4.mul(each, high));
    each = v128.load32_splat(a2);
    low2 = f32x4.add(low2, f32x4.mul(each, low));
    high2 = f32x4.add(high2, f32x4.mul(each, high));
    each = v128.load32_splat(a3);
    low3 = f32x4.add(low3, f32x4.mul(each, low));
    high3 = f32x4.add(high3, f32x4.mul(each, high));
    a += aStep;
    a1 += aStep;
    a2 += aStep;
    a3 += aStep;
    b += bRow;
  }
  v128.store(target, low0);
  v128.store(target, high0, 16);
  target += targetRow;
  v128.store(target, low1);
  v128.store(target, high1, 16);
  target += targetRow;
  v128.store(target, low2);
  v128.store(target, high2, 16);
  target += targetRow;
  v128.store(target, low3);
  v128.store(target, high3, 16);
}

function oneRow(target: usize, a: usize, aStep: u32, b: usize, bRow: u32, depth: u32): void {
  let low = f32x4.splat(0);
  let high = low;
  for (let left = depth; left > 0; left -= 1) {
    const each = v128.load32_splat(a);
    low = f32x4.add(low, f32x4.mul(each, v128.load(b)));
    high = f32x4.add(high, f32x4.mul(each, v128.load(b, 16)));
    a += aStep;
    b += bRow;
  }
  v128.store(target, low);
  v128.store(target, high, 16);
}

/**
 * Turns the scores of the positions up to `last` into shares, which add up to 1. All others of the
 * row become 0.
 */
function softmax(row: usize, last: u32, columns: u32, scale: f32): void {
  let largest: f32 = -Infinity;
  for (let column: u32 = 0; column <= last; column += 1)
    largest = max(largest, f32.load(row + column * 4));
  const top = f32x4.splat(largest * scale);
  const factor = f32x4.splat(scale);
  let sums = f32x4.splat(0);
  for (let column: u32 = 0; column < columns; column += 4) {
    const place = row + column * 4;
    const each = v128.and(
      exponential(f32x4.sub(f32x4.mul(v128.load(place), factor), top)),
      upTo(last, column),
    );
    sums = f32x4.add(sums, each);
    v128.store(place, each);
  }
  const all = f32x4.splat(total(sums));
  for (let column: u32 = 0; column <= last; column += 4) {
    const place = row + column * 4;
    v128.store(place, f32x4.div(v128.load(place), all));
  }
}

/** Turns gradients of shares into gradients of scores; beyond `last`, they are 0. */
function softmaxGradient(row: usize, shares: usize, last: u32, columns: u32, scale: f32): void {
  let sums = f32x4.splat(0);
  for (let column: u32 = 0; column <= last; column += 4) {
    const weighted = f32x4.mul(v128.load(row + column * 4), v128.load(shares + column * 4));
    sums = f32x4.add(sums, v128.and(weighted, upTo(last, column)));
  }
  const mean = f32x4.splat(total(sums));
  const factor = f32x4.splat(scale);
  for (let column: u32 = 0; column < columns; column += 4) {
    const place = row + column * 4;
    const each = f32x4.mul(
      f32x4.mul(f32x4.sub(v128.load(place), mean), v128.load(shares + column * 4)),
      factor,
    );
    v128.store(place, v128.and(each, upTo(last, column)));
  }
}

/** A mask of the four lanes from `column` on: all bits are set in lanes up to `last`. */
function upTo(last: u32, column: u32): v128 {
  const lanes = i32x4.add(i32x4.splat(column), i32x4(0, 1, 2, 3));
  return i32x4.le_u(lanes, i32x4.splat(last));
}

function total(sums: v128): f32 {
  return (
    f32x4.extract_lane(sums, 0) +
    f32x4.extract_lane(sums, 1) +
    (f32x4.extract_lane(sums, 2) + f32x4.extract_lane(sums, 3))
  );
}
