/**
 * Quantizes a row of a frozen matrix (`assembly/quantize.ts`), with the same bits on every machine.
 */
import { blockLength, scratch } from './workspace.ts';

/** So many neighbours share a scale. */
export const quantizedGroupLength = 32;

/** One row, with a byte for each code. `offsets` is empty where there are none. */
export interface QuantizedRow {
  readonly codes: Int8Array;
  readonly scales: Float32Array;
  readonly offsets: Float32Array;
}

/**
 * Quantizes a row of a matrix into `row`. `values`: whole groups of float32, or the bits of
 * bfloat16. 4 bits have offsets, and 8 have none.
 */
export function quantizeRow(
  bits: 4 | 8,
  values: Float32Array | Uint16Array,
  row: QuantizedRow,
): void {
  const { kernels, buffer, target, source } = scratch();
  // The results lie one behind the other, in the block that the values have left.
  const [codes, scales, offsets] = [0, 1, 2].map(
    (part) => source.byteOffset + part * blockLength,
  ) as [number, number, number];
  for (let start = 0; start < values.length; start += blockLength) {
    const block = values.subarray(start, start + blockLength);
    const first = start / quantizedGroupLength;
    const groups = block.length / quantizedGroupLength;
    if (block instanceof Float32Array) target.set(block);
    else {
      new Uint16Array(buffer, source.byteOffset, block.length).set(block);
      kernels.unpackBfloat16(target.byteOffset, source.byteOffset, block.length);
    }
    if (bits === 8) kernels.quantizeSymmetric(codes, scales, target.byteOffset, groups);
    else kernels.quantizeAffine(codes, scales, offsets, target.byteOffset, groups);
    row.codes.set(new Int8Array(buffer, codes, block.length), start);
    row.scales.set(new Float32Array(buffer, scales, groups), first);
    if (bits === 4) row.offsets.set(new Float32Array(buffer, offsets, groups), first);
  }
}
