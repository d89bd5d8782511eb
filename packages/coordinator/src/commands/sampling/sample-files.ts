/** The files that `coordinator sample` writes. They are made one at a time: there may be 50,000. */
import { gridColumns, type Recipe } from '@lockstep/shared';
import { encodeGrid } from '../../reporting/grid.ts';
import { columnsOf, encodeCsv, encodePlot } from '../../reporting/numbers.ts';
import type { Layout } from '../trained/with-trained.ts';

export type Files = AsyncIterable<readonly [name: string, content: string | Uint8Array]>;

/** A PNG of each picture as the model made it, a grid of all, and their values for NumPy. */
export async function* pictureFiles(
  pictures: Float32Array,
  { count, shape, range, gridCount }: Layout,
): Files {
  const length = pictures.length / count;
  for (let index = 0; index < count; index += 1) {
    const picture = pictures.subarray(index * length, (index + 1) * length);
    yield [
      `${numberOf(index, count)}.png`,
      await encodeGrid(picture, { count: 1, shape, range, columns: 1, scale: 1, gutter: 0 }),
    ];
  }
  // As wide as the grids of the run, if the pictures fit into one.
  const columns = count <= gridCount ? gridColumns : Math.ceil(Math.sqrt(count));
  yield ['all.png', await encodeGrid(pictures, { count, shape, range, columns })];
  yield ['samples.npy', encodeNpy(pictures, [count, ...shape])];
}

/** A plot and a table of samples that are numbers. */
export async function* numberFiles(samples: Float32Array, count: number, recipe: Recipe): Files {
  yield ['all.png', await encodePlot(samples, count)];
  yield ['samples.csv', encodeCsv(samples, columnsOf(recipe), recipe.columns)];
}

export async function* textFiles(texts: readonly string[]): Files {
  for (const [index, text] of texts.entries())
    yield [`${numberOf(index, texts.length)}.txt`, `${text}\n`];
}

export function numberOf(index: number, count: number): string {
  return String(index).padStart(String(count - 1).length, '0');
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
