/**
 * Copies parts of images to and from the rows of a matrix, so that a convolution is a product.
 * The rules of product.ts hold here too.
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
  for (let place = first; place < first + count; place += 1) {
    const image = images + (place / (outHeight * outWidth)) * height * width * pixel;
    const start = ((place / outWidth) % outHeight) * strideHeight;
    const column = (place % outWidth) * strideWidth;
    for (let u: u32 = 0; u < filterHeight; u += 1) {
      // Above the image and left of it, the difference is a huge number.
      const line = start + u * dilationHeight - top;
      for (let v: u32 = 0; v < filterWidth; v += 1) {
        const across = column + v * dilationWidth - left;
        const source = image + (line * width + across) * pixel;
        const isInside = line < height && across < width;
        if (isBack !== 0) {
          if (isInside) addFloats(source, patches, channels);
        } else if (isInside) copyFloats(patches, source, channels);
        else memory.fill(patches, 0, pixel);
        patches += pixel;
      }
    }
  }
}

function copyFloats(target: usize, source: usize, count: u32): void {
  let left = count;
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
