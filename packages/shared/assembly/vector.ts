/**
 * A matrix times a vector, without tiles and packing, which would take longer than the product. The
 * rules of product.ts hold here too.
 */

/**
 * target[i] += sum over k of matrix[i][k] vector[k], in the order of k. matrix[i][k] lies
 * `i * neighbour + k * step` bytes behind `matrix`; the others are dense.
 */
export function addTimesVector(
  target: usize,
  matrix: usize,
  neighbour: u32,
  step: u32,
  vector: usize,
  count: u32,
  depth: u32,
): void {
  let i: u32 = 0;
  if (neighbour === 4)
    for (; i + 16 <= count; i += 16)
      addSixteen(target + 4 * i, matrix + 4 * i, step, vector, depth);
  else if (step === 4 && depth % 4 === 0)
    for (; i + 8 <= count; i += 8)
      addEight(target + 4 * i, matrix + i * neighbour, neighbour, vector, depth);
  for (; i < count; i += 1) {
    let sum = f32.load(target + 4 * i);
    for (let k: u32 = 0; k < depth; k += 1)
      sum += f32.load(matrix + i * neighbour + k * step) * f32.load(vector + 4 * k);
    f32.store(target + 4 * i, sum);
  }
}

/** For neighbours that are next to each other in memory. */
function addSixteen(target: usize, matrix: usize, step: u32, vector: usize, depth: u32): void {
  let sum0 = v128.load(target);
  let sum1 = v128.load(target, 16);
  let sum2 = v128.load(target, 32);
  let sum3 = v128.load(target, 48);
  for (let left = depth; left > 0; left -= 1) {
    const factor = v128.load32_splat(vector);
    sum0 = f32x4.add(sum0, f32x4.mul(v128.load(matrix), factor));
    sum1 = f32x4.add(sum1, f32x4.mul(v128.load(matrix, 16), factor));
    sum2 = f32x4.add(sum2, f32x4.mul(v128.load(matrix, 32), factor));
    sum3 = f32x4.add(sum3, f32x4.mul(v128.load(matrix, 48), factor));
    matrix += step;
    vector += 4;
  }
  v128.store(target, sum0);
  v128.store(target, sum1, 16);
  v128.store(target, sum2, 32);
  v128.store(target, sum3, 48);
}

/** For rows whose numbers are next to each other in memory. `depth` is a multiple of four. */
function addEight(target: usize, matrix: usize, row: u32, vector: usize, depth: u32): void {
  let low = v128.load(target);
  let high = v128.load(target, 16);
  for (let left = depth; left > 0; left -= 4) {
    const factors = v128.load(vector);
    low = addFour(low, matrix, row, factors);
    high = addFour(high, matrix + 4 * row, row, factors);
    matrix += 16;
    vector += 16;
  }
  v128.store(target, low);
  v128.store(target, high, 16);
}

/** Adds the products of four numbers of four rows, in order. The compiler inlines it. */
function addFour(sums: v128, from: usize, row: u32, factors: v128): v128 {
  const row0 = v128.load(from);
  const row1 = v128.load(from + row);
  const row2 = v128.load(from + 2 * row);
  const row3 = v128.load(from + 3 * row);
  const low01 = v128.shuffle<u32>(row0, row1, 0, 4, 1, 5);
  const low23 = v128.shuffle<u32>(row2, row3, 0, 4, 1, 5);
  const high01 = v128.shuffle<u32>(row0, row1, 2, 6, 3, 7);
  const high23 = v128.shuffle<u32>(row2, row3, 2, 6, 3, 7);
  sums = f32x4.add(
    sums,
    f32x4.mul(
      v128.shuffle<u64>(low01, low23, 0, 2),
      v128.shuffle<u32>(factors, factors, 0, 0, 0, 0),
    ),
  );
  sums = f32x4.add(
    sums,
    f32x4.mul(
      v128.shuffle<u64>(low01, low23, 1, 3),
      v128.shuffle<u32>(factors, factors, 1, 1, 1, 1),
    ),
  );
  sums = f32x4.add(
    sums,
    f32x4.mul(
      v128.shuffle<u64>(high01, high23, 0, 2),
      v128.shuffle<u32>(factors, factors, 2, 2, 2, 2),
    ),
  );
  return f32x4.add(
    sums,
    f32x4.mul(
      v128.shuffle<u64>(high01, high23, 1, 3),
      v128.shuffle<u32>(factors, factors, 3, 3, 3, 3),
    ),
  );
}

/** target[i][j] = matrix[i][j] + bias[j]. Both matrices are dense, and `columns` is a multiple of 4. */
export function addBias(target: usize, matrix: usize, bias: usize, rows: u32, columns: u32): void {
  const row = columns * 4;
  for (let left = rows; left > 0; left -= 1) {
    for (let at: u32 = 0; at < row; at += 16)
      v128.store(target + at, f32x4.add(v128.load(matrix + at), v128.load(bias + at)));
    target += row;
    matrix += row;
  }
}
