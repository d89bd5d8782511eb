/** Copies that bring numbers into another order. The rules of product.ts hold here too. */

const panelColumns: u32 = 8;

/**
 * Writes a matrix as panels of eight columns, each a dense matrix with all rows. The last panel may
 * be narrower. The rows come in `blocks` of `rows`. Unlike elsewhere, the strides are in floats.
 */
export function packPanels(
  target: usize,
  source: usize,
  blocks: u32,
  blockStride: u32,
  rows: u32,
  rowStride: u32,
  columns: u32,
  columnStride: u32,
): void {
  for (let block: u32 = 0; block < blocks; block += 1)
    for (let left: u32 = 0; left < columns; left += panelColumns) {
      const width = min(columns - left, panelColumns);
      let to = target + 4 * rows * (left * blocks + block * width);
      let from = source + 4 * (block * blockStride + left * columnStride);
      if (width < panelColumns || columnStride !== 1)
        copyMatrix(to, from, rows, 4 * rowStride, width, 4 * columnStride);
      else
        for (let row = rows; row > 0; row -= 1) {
          v128.store(to, v128.load(from));
          v128.store(to, v128.load(from, 16), 16);
          to += 32;
          from += 4 * rowStride;
        }
    }
}

/**
 * Writes a dense matrix, whose element [i][j] lies `i * rowStep + j * columnStep` bytes behind
 * `source`. A step of 0 repeats.
 */
export function copyMatrix(
  target: usize,
  source: usize,
  rows: u32,
  rowStep: u32,
  columns: u32,
  columnStep: u32,
): void {
  let i: u32 = 0;
  if (rowStep === 4 && columns % 4 === 0)
    for (; i + 4 <= rows; i += 4) {
      for (let j: u32 = 0; j < columns; j += 4)
        inline.always(
          transposeFour(target + 4 * j, 4 * columns, source + j * columnStep, columnStep),
        );
      target += 16 * columns;
      source += 16;
    }
  for (; i < rows; i += 1) {
    if (columnStep === 4) inline.always(copyFloats(target, source, columns));
    else
      for (let j: u32 = 0; j < columns; j += 1)
        store<u32>(target + 4 * j, load<u32>(source + j * columnStep));
    target += 4 * columns;
    source += rowStep;
  }
}

/** Transposes four rows of four numbers. The steps are the bytes from one row to the next. */
function transposeFour(target: usize, targetStep: u32, source: usize, sourceStep: u32): void {
  const row0 = v128.load(source);
  const row1 = v128.load(source + sourceStep);
  const row2 = v128.load(source + 2 * sourceStep);
  const row3 = v128.load(source + 3 * sourceStep);
  const low01 = v128.shuffle<u32>(row0, row1, 0, 4, 1, 5);
  const low23 = v128.shuffle<u32>(row2, row3, 0, 4, 1, 5);
  const high01 = v128.shuffle<u32>(row0, row1, 2, 6, 3, 7);
  const high23 = v128.shuffle<u32>(row2, row3, 2, 6, 3, 7);
  v128.store(target, v128.shuffle<u64>(low01, low23, 0, 2));
  v128.store(target + targetStep, v128.shuffle<u64>(low01, low23, 1, 3));
  v128.store(target + 2 * targetStep, v128.shuffle<u64>(high01, high23, 0, 2));
  v128.store(target + 3 * targetStep, v128.shuffle<u64>(high01, high23, 1, 3));
}

function copyFloats(target: usize, source: usize, count: u32): void {
  let left = count;
  for (; left >= 16; left -= 16) {
    v128.store(target, v128.load(source));
    v128.store(target, v128.load(source, 16), 16);
    v128.store(target, v128.load(source, 32), 32);
    v128.store(target, v128.load(source, 48), 48);
    target += 64;
    source += 64;
  }
  for (; left >= 4; left -= 4) {
    v128.store(target, v128.load(source));
    target += 16;
    source += 16;
  }
  for (; left > 0; left -= 1) {
    f32.store(target, f32.load(source));
    target += 4;
    source += 4;
  }
}
