/** Reads images that are stored column by column, as EMNIST's are. */
import { type Dataset, distinguished } from '../common/dataset.ts';
import type { Decision } from '../common/understanding.ts';

const transposed: Decision = {
  topic: 'orientation',
  summary: 'EMNIST stores its images with rows and columns exchanged. They are read upright.',
};

/** Exchanges rows and columns of the field `image`, if it has square images of bytes. */
export function withTransposedImages(dataset: Dataset): Dataset {
  const [side = 0, width, ...channels] = dataset.fields.find(({ name }) => name === 'image')!.shape;
  if (side !== width || channels.length > 0) return dataset;
  return {
    ...distinguished(dataset, 'transposed'),
    decisions: [transposed],
    read(name, ids, out, ...rest) {
      dataset.read(name, ids, out, ...rest);
      if (name !== 'image') return;
      for (let start = 0; start < out.length; start += side * side)
        transpose(out.subarray(start, start + side * side), side);
    },
  };
}

function transpose(pixels: Uint8Array, side: number): void {
  for (let row = 1; row < side; row += 1)
    for (let column = 0; column < row; column += 1) {
      const below = pixels[row * side + column]!;
      pixels[row * side + column] = pixels[column * side + row]!;
      pixels[column * side + row] = below;
    }
}
