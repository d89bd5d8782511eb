/** Reads arrays that are stored column by column, as NumPy saves the values of a DataFrame. */
import { elementCount } from '@lockstep/shared';
import { type DataFile, residentFile } from '../common/data-file.ts';

/** The largest array that is put into the order of its samples, which takes as much memory. */
export const maximumFortranBytes = 2 ** 30;

/** So many neighbours in a row are written together, which spares the processor's cache. */
const columnsAtATime = 32;

/** The file as it would be in C order. Its elements are rearranged when the first is read. */
export function inRowOrder(file: DataFile, shape: readonly number[], offset: number): DataFile {
  let rows: DataFile | undefined;
  return {
    ...file,
    read(position, out) {
      rows ??= residentFile(file.path, rearrange(file, shape, offset));
      rows.read(position - offset, out);
    },
  };
}

function rearrange(file: DataFile, [count = 0, ...shape]: readonly number[], offset: number) {
  const width = elementCount(shape);
  const bytes = (file.size - offset) / (count * width);
  const Words = bytes < 4 ? Uint8Array : Uint32Array;
  const words = bytes / Words.BYTES_PER_ELEMENT;
  const rows = new Words(count * width * words);
  const columns = Array.from(
    { length: Math.min(width, columnsAtATime) },
    () => new Words(count * words),
  );
  for (let first = 0; first < width; first += columnsAtATime) {
    const block = columns.slice(0, width - first);
    block.forEach(({ buffer }, at) =>
      file.read(offset + fortranIndex(first + at, shape) * count * bytes, new Uint8Array(buffer)),
    );
    for (let row = 0; row < count; row += 1) {
      let to = (row * width + first) * words;
      for (const column of block)
        for (let word = 0; word < words; word += 1) rows[to++] = column[row * words + word]!;
    }
  }
  return new Uint8Array(rows.buffer);
}

/** The position in Fortran order of the element that has this position in C order. */
function fortranIndex(element: number, shape: readonly number[]): number {
  let index = 0;
  let rest = element;
  for (const size of shape.toReversed()) {
    index = index * size + (rest % size);
    rest = Math.floor(rest / size);
  }
  return index;
}
