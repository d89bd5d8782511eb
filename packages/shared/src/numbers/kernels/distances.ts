import { createKernels } from './module.ts';

/**
 * Reserves memory for distances between rows of two arrays. A row has `width` numbers, a block at
 * most `rows`, an even number.
 */
export function createDistanceBlocks(width: number, rows: number) {
  const paddedWidth = Math.ceil(width / 4) * 4;
  const { kernels, buffer } = createKernels(
    8 * rows * rows + 2 * 4 * rows * paddedWidth,
    'Comparing rows of data',
  );
  const distances = new Float64Array(buffer, 0, rows * rows);
  const from = new Float32Array(buffer, distances.byteLength, rows * paddedWidth);
  const to = new Float32Array(buffer, from.byteOffset + from.byteLength, rows * paddedWidth);
  // The padding is never written: it stays 0 in both, and adds nothing.
  const copy = (source: Float32Array, target: Float32Array): void => {
    for (let row = 0; row * width < source.length; row += 1)
      target.set(source.subarray(row * width, (row + 1) * width), row * paddedWidth);
  };
  return {
    rows,
    /**
     * Returns the squared distance of rows i and j at i * `rows` + j, whatever the other rows. The
     * next call overwrites it.
     */
    between(fromRows: Float32Array, toRows: Float32Array): Float64Array {
      copy(fromRows, from);
      copy(toRows, to);
      const evenRows = Math.ceil(fromRows.length / width / 2) * 2;
      kernels.squaredDistances(
        distances.byteOffset,
        from.byteOffset,
        to.byteOffset,
        evenRows,
        rows,
        paddedWidth,
      );
      return distances;
    },
  };
}
