/**
 * Products of matrices. The rules of kernels.ts hold here too, but addresses are any, and so are
 * lengths.
 *
 * Each element of the result is the sum of its products in the order of the shared axis, as in
 * XNNPACK, so the bits are those of TF.js's own kernels. The size of tiles changes no bit.
 */
import { addTimesVector } from './vector';

/**
 * A tile of the result fits into a processor's 16 vector registers, with the factors of one step.
 */
const tileRows: u32 = 4;
const tileColumns: u32 = 8;

/** Lengths packed at a time, so that the packed parts stay in the caches. */
const depthAtOnce: u32 = 256;
const rowsAtOnce: u32 = 160;
const columnsAtOnce: u32 = 64;
/**
 * Bytes from one packed group to the next. The cache line between them keeps groups from competing
 * for the same sets of the cache.
 */
const groupBytes: u32 = depthAtOnce * 16 + 64;

const partialBytes: u32 = tileRows * tileColumns * 4;
const zerosBytes: u32 = tileColumns * 4;
const rowsBytes: u32 = (rowsAtOnce / 4) * groupBytes;

export function productScratchBytes(): u32 {
  return partialBytes + zerosBytes + rowsBytes + (columnsAtOnce / 4) * groupBytes;
}

/**
 * target[i][j] = start[j] + sum over k of a[i][k] b[k][j]. The target is dense, `start` is 0 for
 * zeros.
 * No length is 0. a[i][k] lies `i * aRow + k * aStep` bytes behind `a`, b[k][j]
 * `k * bStep + j * bColumn` behind `b`.
 */
export function multiply(
  target: usize,
  start: usize,
  a: usize,
  aRow: u32,
  aStep: u32,
  b: usize,
  bStep: u32,
  bColumn: u32,
  rows: u32,
  depth: u32,
  columns: u32,
  scratch: usize,
): void {
  const row = columns * 4;
  if (columns === 1 || rows === 1) {
    for (let i: u32 = 0; i < rows; i += 1) {
      if (start === 0) memory.fill(target + i * row, 0, row);
      else memory.copy(target + i * row, start, row);
    }
    if (columns === 1) addTimesVector(target, a, aRow, aStep, b, rows, depth);
    else addTimesVector(target, b, bColumn, bStep, a, columns, depth);
    return;
  }
  const zeros = scratch + partialBytes;
  const packedA = zeros + zerosBytes;
  const packedB = packedA + rowsBytes;
  memory.fill(zeros, 0, zerosBytes);
  for (let k: u32 = 0; k < depth; k += depthAtOnce) {
    const steps = min(depth - k, depthAtOnce);
    for (let top: u32 = 0; top < rows; top += rowsAtOnce) {
      const height = min(rows - top, rowsAtOnce);
      pack(packedA, a + top * aRow + k * aStep, aStep, aRow, steps, height);
      for (let left: u32 = 0; left < columns; left += columnsAtOnce) {
        const width = min(columns - left, columnsAtOnce);
        pack(packedB, b + k * bStep + left * bColumn, bStep, bColumn, steps, width);
        for (let j: u32 = 0; j < width; j += tileColumns)
          for (let i: u32 = 0; i < height; i += tileRows) {
            const tile = target + (top + i) * row + (left + j) * 4;
            const first = start === 0 ? zeros : start + (left + j) * 4;
            // Inlined, since V8 unrolls the innermost loop only if it lies in others.
            inline.always(
              addTile(
                tile,
                row,
                k === 0 ? first : tile,
                k === 0 ? 0 : row,
                scratch,
                i,
                j,
                steps,
                height - i,
                width - j,
              ),
            );
          }
      }
    }
  }
}

/**
 * Writes groups of four neighbours, each step by step. The last group is filled up with repeated
 * neighbours, whose products are not used.
 */
function pack(target: usize, from: usize, step: u32, neighbour: u32, steps: u32, count: u32): void {
  let left = count;
  if (neighbour === 4)
    for (; left >= 16; left -= 16) {
      packSixteen(target, from, step, steps);
      target += 4 * groupBytes;
      from += 64;
    }
  while (left > 0) {
    packFour(target, from, step, neighbour, steps, left);
    target += groupBytes;
    from += 4 * neighbour;
    left -= min(left, 4);
  }
}

/** Packs neighbours that are next to each other in memory, so that each cache line is read once. */
function packSixteen(target: usize, from: usize, step: u32, steps: u32): void {
  for (let left = steps; left > 0; left -= 1) {
    v128.store(target, v128.load(from));
    v128.store(target, v128.load(from, 16), groupBytes);
    v128.store(target, v128.load(from, 32), 2 * groupBytes);
    v128.store(target, v128.load(from, 48), 3 * groupBytes);
    target += 16;
    from += step;
  }
}

/** Packs one group. Where rows lie along the shared axis, it transposes four steps at a time. */
function packFour(
  target: usize,
  from: usize,
  step: u32,
  neighbour: u32,
  steps: u32,
  count: u32,
): void {
  const second = count > 1 ? from + neighbour : from;
  const third = count > 2 ? second + neighbour : from;
  const fourth = count > 3 ? third + neighbour : from;
  let at: u32 = 0;
  if (step === 4)
    for (; at + 16 <= 4 * steps; at += 16) {
      const row0 = v128.load(from + at);
      const row1 = v128.load(second + at);
      const row2 = v128.load(third + at);
      const row3 = v128.load(fourth + at);
      const low01 = v128.shuffle<u32>(row0, row1, 0, 4, 1, 5);
      const low23 = v128.shuffle<u32>(row2, row3, 0, 4, 1, 5);
      const high01 = v128.shuffle<u32>(row0, row1, 2, 6, 3, 7);
      const high23 = v128.shuffle<u32>(row2, row3, 2, 6, 3, 7);
      v128.store(target, v128.shuffle<u64>(low01, low23, 0, 2));
      v128.store(target, v128.shuffle<u64>(low01, low23, 1, 3), 16);
      v128.store(target, v128.shuffle<u64>(high01, high23, 0, 2), 32);
      v128.store(target, v128.shuffle<u64>(high01, high23, 1, 3), 48);
      target += 64;
    }
  for (; at < steps * step; at += step) {
    f32.store(target, f32.load(from + at));
    f32.store(target, f32.load(second + at), 4);
    f32.store(target, f32.load(third + at), 8);
    f32.store(target, f32.load(fourth + at), 12);
    target += 16;
  }
}

/**
 * Computes one tile from a packed group of A and two of B, in scratch memory if fewer rows or
 * columns are left than a tile has.
 */
function addTile(
  target: usize,
  row: u32,
  from: usize,
  fromRow: u32,
  scratch: usize,
  i: u32,
  j: u32,
  steps: u32,
  rows: u32,
  columns: u32,
): void {
  if (rows >= tileRows && columns >= tileColumns)
    return inline.always(addProducts(target, row, from, fromRow, scratch, i, j, steps));
  const width = min(columns, tileColumns) * 4;
  const height = min(rows, tileRows);
  for (let each: u32 = 0; each < height; each += 1)
    memory.copy(scratch + each * tileColumns * 4, from + each * fromRow, width);
  inline.always(
    addProducts(scratch, tileColumns * 4, scratch, tileColumns * 4, scratch, i, j, steps),
  );
  for (let each: u32 = 0; each < height; each += 1)
    memory.copy(target + each * row, scratch + each * tileColumns * 4, width);
}

/**
 * target[i][j] = from[i][j] + sum over k of a[k][i] b[k][j], for the packed groups of A and B that
 * begin with row i and column j.
 */
function addProducts(
  target: usize,
  row: u32,
  from: usize,
  fromRow: u32,
  scratch: usize,
  i: u32,
  j: u32,
  steps: u32,
): void {
  let a = scratch + partialBytes + zerosBytes + i * (groupBytes / 4);
  let b = scratch + partialBytes + zerosBytes + rowsBytes + j * (groupBytes / 4);
  let low0 = v128.load(from);
  let high0 = v128.load(from, 16);
  from += fromRow;
  let low1 = v128.load(from);
  let high1 = v128.load(from, 16);
  from += fromRow;
  let low2 = v128.load(from);
  let high2 = v128.load(from, 16);
  from += fromRow;
  let low3 = v128.load(from);
  let high3 = v128.load(from, 16);
  const end = b + 16 * steps;
  do {
    const low = v128.load(b);
    const high = v128.load(b, groupBytes);
    const factor0 = v128.load32_splat(a);
    low0 = f32x4.add(low0, f32x4.mul(factor0, low));
    high0 = f32x4.add(high0, f32x4.mul(factor0, high));
    const factor1 = v128.load32_splat(a, 4);
    low1 = f32x4.add(low1, f32x4.mul(factor1, low));
    high1 = f32x4.add(high1, f32x4.mul(factor1, high));
    const factor2 = v128.load32_splat(a, 8);
    low2 = f32x4.add(low2, f32x4.mul(factor2, low));
    high2 = f32x4.add(high2, f32x4.mul(factor2, high));
    const factor3 = v128.load32_splat(a, 12);
    low3 = f32x4.add(low3, f32x4.mul(factor3, low));
    high3 = f32x4.add(high3, f32x4.mul(factor3, high));
    a += 16;
    b += 16;
  } while (b !== end);
  v128.store(target, low0);
  v128.store(target, high0, 16);
  target += row;
  v128.store(target, low1);
  v128.store(target, high1, 16);
  target += row;
  v128.store(target, low2);
  v128.store(target, high2, 16);
  target += row;
  v128.store(target, low3);
  v128.store(target, high3, 16);
}
