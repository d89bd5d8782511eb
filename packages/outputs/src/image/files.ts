/** The files that `coordinator sample` writes of images. */
import { gridColumns, splitRows } from '@lockstep/shared';
import { padIndex } from '../common/file-names.ts';
import { encodeGrid } from '../common/grid.ts';
import type { GeneratedImage, OutputFiles } from '../common/output-kind.ts';
import { toPixelBytes } from '../common/pixel-byte.ts';
import type { ImageLayout } from './layout.ts';

/** Encodes one image as the model made it. */
export function encodeImage(image: Float32Array, { shape, range }: ImageLayout): Promise<Buffer> {
  return encodeGrid(image, { count: 1, shape, range, columns: 1, scale: 1, gutter: 0 });
}

/** Turns the values of each image into bytes. */
export function splitImages(images: Float32Array, layout: ImageLayout): GeneratedImage[] {
  const [height, width, channels = 1] = layout.shape;
  return splitRows(images, layout.count).map((image) => {
    const pixels = toPixelBytes(image, layout.range);
    return { width, height, channels, pixels, png: () => encodeImage(image, layout) };
  });
}

/** Yields a PNG of each image as the model made it, a grid of all, and their values for NumPy. */
export async function* imageFiles(images: Float32Array, layout: ImageLayout): OutputFiles {
  const { count, shape, range, gridCount } = layout;
  // The grid is as wide as the run's previews, if the images fit into one.
  const columns = count <= gridCount ? gridColumns : Math.ceil(Math.sqrt(count));
  // Another thread compresses it while the images are written. Its error is thrown after them.
  const grid = encodeGrid(images, { count, shape, range, columns });
  grid.catch(() => {});
  for (const [index, image] of splitRows(images, count).entries())
    yield [`${padIndex(index, count)}.png`, await encodeImage(image, layout)];
  yield ['all.png', await grid];
  yield ['samples.npy', encodeNpy(images, [count, ...shape])];
}

/**
 * Encodes float32 values in version 1.0 of NumPy's format:
 * numpy.org/doc/stable/reference/generated/numpy.lib.format.html.
 */
function encodeNpy(values: Float32Array, shape: readonly number[]): Buffer {
  const description = `{'descr': '<f4', 'fortran_order': False, 'shape': (${shape.join(', ')}), }`;
  // Values begin at a multiple of 64 bytes.
  const length = Math.ceil((10 + description.length + 1) / 64) * 64 - 10;
  const head = Buffer.alloc(10 + length, ' ');
  head.write('\x93NUMPY\x01\x00', 'latin1');
  head.writeUInt16LE(length, 8);
  head.write(description, 10, 'latin1');
  head.write('\n', head.length - 1, 'latin1');
  return Buffer.concat([head, Buffer.from(values.buffer, values.byteOffset, values.byteLength)]);
}
