/** Tables to which rows are added by their indices, for the gradients of embeddings. */
import { wholeLanes } from './module.ts';
import { blockLength, createWorkspace, restStart, type Workspace } from './workspace.ts';

let shared: Workspace | undefined;

/**
 * Opens `count` tables of `height` rows and `width` columns, with undefined content. They are valid
 * until the next call, which uses the same memory.
 */
export function openRowSums(count: number, height: number, width: number) {
  const chunkRows = Math.ceil(blockLength / width);
  const tableLength = wholeLanes(height * width);
  const bytes = 4 * (count * tableLength + chunkRows * width);
  // The number of rows varies a little from round to round.
  if (shared === undefined || shared.buffer.byteLength < restStart + bytes)
    shared = createWorkspace("The gradient of an embedding's rows", Math.ceil(1.25 * bytes));
  const { kernels, buffer, source } = shared;
  const addressOf = (table: number): number => restStart + 4 * table * tableLength;
  const chunk = new Float32Array(buffer, addressOf(count), chunkRows * width);
  const chunkIndices = new Int32Array(buffer, source.byteOffset, chunkRows);
  return {
    /**
     * Sets a table to the sums of the rows that `read` gives, each at its index, as TensorFlow's
     * UnsortedSegmentSum does on a thread that flushes denormals. Indices are below `height`.
     */
    scatter(
      table: number,
      indices: Int32Array,
      read: (into: Float32Array, start: number) => void,
    ): void {
      new Uint8Array(buffer, addressOf(table), 4 * tableLength).fill(0);
      for (let start = 0; start < indices.length; start += chunkRows) {
        const rows = Math.min(chunkRows, indices.length - start);
        chunkIndices.set(indices.subarray(start, start + rows));
        read(chunk.subarray(0, rows * width), start * width);
        kernels.addRows(addressOf(table), chunk.byteOffset, chunkIndices.byteOffset, rows, width);
      }
    },
    /** Adds a table to another, with the bits of `sumInto`. */
    add: (sum: number, addend: number): void =>
      kernels.add(addressOf(sum), addressOf(addend), tableLength),
    valuesOf: (table: number): Float32Array =>
      new Float32Array(buffer, addressOf(table), height * width),
  };
}
