/**
 * Copies that bring numbers into the order of a matrix, such as parts of images to and from its
 * rows, so that a convolution is a product. The rules of product.ts hold here too.
 */

/**
 * For each of `count` pixels of a convolution's result, from `first` on, a row of `patches` has
 * what its filter covers: [filterHeight, filterWidth, channels]. Images and results are numbered
 * one after the other, row by row.
 *
 * Copies the images into the patches ("im2col"), with zeros for what lies outside the image.
 * With `isBack`, adds the patches to the images instead, each number where it came from
 * ("col2im").
 */
export function copyPatches(
  patches: usize,
  images: usize,
  height: u32,
  width: u32,
  channels: u32,
  outHeight: u32,
  outWidth: u32,
  filterHeight: u32,
  filterWidth: u32,
  strideHeight: u32,
  strideWidth: u32,
  dilationHeight: u32,
  dilationWidth: u32,
  top: u32,
  left: u32,
  first: u32,
  count: u32,
  isBack: u32,
): void {
  const pixel = channels * 4;
  // Without dilation, a row of the filter covers adjacent pixels, which are copied in one piece.
  const span: i32 = dilationWidth === 1 ? filterWidth : 1;
  let image = images + (first / (outHeight * outWidth)) * height * width * pixel;
  let outRow = (first / outWidth) % outHeight;
  let outColumn = first % outWidth;
  for (let done: u32 = 0; done < count; done += 1) {
    for (let v: u32 = 0; v < filterWidth; v += span) {
      const column: i32 = outColumn * strideWidth + v * dilationWidth - left;
      // The pixels of the piece from `begin` to before `end` lie inside the image.
      const begin = min(max(-column, 0), span);
      const untilEdge: i32 = width - column;
      const end = max(min(untilEdge, span), begin);
      const inside = (end - begin) * channels;
      // Above the image, the difference is a huge number.
      let line = outRow * strideHeight - top;
      let source = image + (line * width + column + begin) * pixel;
      let piece = patches + v * pixel;
      for (let u: u32 = 0; u < filterHeight; u += 1) {
        const numbers = line < height ? inside : 0;
        if (isBack !== 0) inline.always(addFloats(source, piece + begin * pixel, numbers));
        else {
          if (numbers < span * channels) inline.always(clearFloats(piece, span * channels));
          inline.always(copyFloats(piece + begin * pixel, source, numbers));
        }
        line += dilationHeight;
        source += dilationHeight * width * pixel;
        piece += filterWidth * pixel;
      }
    }
    patches += filterHeight * filterWidth * pixel;
    outColumn += 1;
    if (outColumn < outWidth) continue;
    outColumn = 0;
    outRow += 1;
    if (outRow < outHeight) continue;
    outRow = 0;
    image += height * width * pixel;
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
  for (let i: u32 = 0; i < rows; i += 1) {
    if (columnStep === 4) inline.always(copyFloats(target, source, columns));
    else
      for (let j: u32 = 0; j < columns; j += 1)
        store<u32>(target + 4 * j, load<u32>(source + j * columnStep));
    target += 4 * columns;
    source += rowStep;
  }
}

/** Like `memory.fill`, which leaves WebAssembly, and so is slow for a few numbers. */
function clearFloats(target: usize, count: u32): void {
  let left = count;
  for (; left >= 4; left -= 4) {
    v128.store(target, f32x4.splat(0));
    target += 16;
  }
  for (; left > 0; left -= 1) {
    f32.store(target, 0);
    target += 4;
  }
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

function addFloats(target: usize, source: usize, count: u32): void {
  let left = count;
  for (; left >= 16; left -= 16) {
    v128.store(target, f32x4.add(v128.load(target), v128.load(source)));
    v128.store(target, f32x4.add(v128.load(target, 16), v128.load(source, 16)), 16);
    v128.store(target, f32x4.add(v128.load(target, 32), v128.load(source, 32)), 32);
    v128.store(target, f32x4.add(v128.load(target, 48), v128.load(source, 48)), 48);
    target += 64;
    source += 64;
  }
  for (; left >= 4; left -= 4) {
    v128.store(target, f32x4.add(v128.load(target), v128.load(source)));
    target += 16;
    source += 16;
  }
  for (; left > 0; left -= 1) {
    f32.store(target, f32.load(target) + f32.load(source));
    target += 4;
    source += 4;
  }
}
