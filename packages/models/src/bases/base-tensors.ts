/**
 * Reads the weights of a base, whatever their type in its files: as they are stored, quantized, or
 * as the float32 that a run computes with.
 */
import { free, quantizeRow } from '@lockstep/shared';
import { blockTypes, layoutOf, unpackRow } from '../formats/ggml-blocks.ts';
import {
  type Bits,
  dequantized,
  emptyQuantized,
  fillRows,
  ownLayouts,
  type QuantizedMatrix,
  type QuantizedLayout,
} from '../formats/quantized.ts';
import { float32Of, readRange, type StoredTensor } from '../formats/safetensors.ts';

export interface BaseTensor extends StoredTensor {
  /**
   * The size of a head, if the file has rows i and i + size / 2 of each head side by side, as
   * llama.cpp's RoPE wants them.
   */
  readonly pairedHeadSize?: number | undefined;
  /** The offset that the file has added to each value. */
  readonly added?: number | undefined;
}

/** Some rows of a tensor. With `pairedHeadSize`, they must be whole heads. */
export interface RowRange {
  readonly first: number;
  readonly count: number;
}

/** About so many numbers are read at a time to be quantized. */
const pieceLength = 2 ** 20;

const allRows = ({ shape }: BaseTensor): RowRange => ({ first: 0, count: shape[0] ?? 1 });

/**
 * How a tensor is quantized in memory: as in its file, or else to `bits`. Undefined if it is not:
 * vectors never are, nor matrices whose rows are no whole groups.
 */
export function quantizationOf(
  { dtype, shape }: BaseTensor,
  bits?: Bits,
): QuantizedLayout | undefined {
  if (dtype in blockTypes) return layoutOf(blockTypes[dtype]!);
  return bits !== undefined && shape.length === 2 && shape[1]! % ownLayouts[bits].groupLength === 0
    ? ownLayouts[bits]
    : undefined;
}

/**
 * The bytes of rows in their stored type, and in the order of transformers. Throws `init-invalid`.
 */
export async function readStoredRows(
  tensor: BaseTensor,
  { first, count }: RowRange = allRows(tensor),
): Promise<Buffer> {
  const { path, start, pairedHeadSize: size } = tensor;
  const rowBytes = tensor.bytes / Math.max(1, allRows(tensor).count);
  const stored = await readRange(path, start + first * rowBytes, count * rowBytes);
  if (size === undefined) return stored;
  const ordered = Buffer.allocUnsafeSlow(stored.length);
  for (let row = 0; row < count; row += 1) {
    const inHead = row % size;
    const target = row - inHead + (inHead >> 1) + (inHead % 2) * (size / 2);
    stored.copy(ordered, target * rowBytes, row * rowBytes, (row + 1) * rowBytes);
  }
  free(stored);
  return ordered;
}

/** Reads rows of a tensor that has a `quantizationOf`, piece by piece. */
export async function readQuantized(
  tensor: BaseTensor,
  bits?: Bits,
  { first, count }: RowRange = allRows(tensor),
): Promise<QuantizedMatrix> {
  const { dtype, shape, pairedHeadSize = 1 } = tensor;
  const columns = shape.at(-1)!;
  const type = blockTypes[dtype];
  const matrix = emptyQuantized(quantizationOf(tensor, bits)!, count, columns);
  const step = pairedHeadSize * Math.ceil(pieceLength / columns / pairedHeadSize);
  for (let done = 0; done < count; done += step) {
    const rows = Math.min(step, count - done);
    const bytes = await readStoredRows(tensor, { first: first + done, count: rows });
    const rowBytes = bytes.length / rows;
    if (type === undefined) {
      const values =
        dtype === 'BF16'
          ? new Uint16Array(bytes.buffer, bytes.byteOffset, bytes.length / 2)
          : float32Of(dtype, bytes);
      fillRows(matrix, done, rows, (index, row) =>
        quantizeRow(matrix.bits, values.subarray(index * columns, (index + 1) * columns), row),
      );
    } else
      fillRows(matrix, done, rows, (index, row) =>
        unpackRow(type, bytes.subarray(index * rowBytes, (index + 1) * rowBytes), row),
      );
    free(bytes);
  }
  return matrix;
}

/**
 * Reads rows as the numbers that a run computes with, if its recipe asks for so many `bits`.
 *
 * @example
 * const firstRow = await readValues(tensor, 4, { first: 0, count: 1 });
 */
export async function readValues(
  tensor: BaseTensor,
  bits?: Bits,
  rows?: RowRange,
): Promise<Float32Array> {
  if (quantizationOf(tensor, bits) !== undefined)
    return dequantized(await readQuantized(tensor, bits, rows));
  const bytes = await readStoredRows(tensor, rows);
  const values = float32Of(tensor.dtype, bytes);
  if (values.buffer !== bytes.buffer) free(bytes);
  const { added = 0 } = tensor;
  return added === 0 ? values : values.map((value) => value - added);
}
