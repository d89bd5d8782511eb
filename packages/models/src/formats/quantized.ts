/**
 * Matrices in 8 or 4 bits, as workers keep them, whether a GGUF file had them so or they are
 * quantized here. Pure.
 */
import { quantizedGroupLength, type QuantizedRow } from '@lockstep/shared';

export type Bits = 4 | 8;

export interface QuantizedLayout {
  /**
   * 8: codes are signed bytes. 4: they go from 0 to 15; the low halves of a row's bytes are the
   * first half of its columns.
   */
  readonly bits: Bits;
  /** So many neighbours in a row share a scale, and an offset. */
  readonly groupLength: number;
  readonly hasOffsets: boolean;
}

/**
 * Rows of a matrix. Each number is `code * scale - offset`, with both operations rounded to
 * float32.
 */
export interface QuantizedMatrix extends QuantizedLayout {
  readonly columns: number;
  readonly codes: Uint8Array;
  readonly scales: Float32Array;
  /** Empty without `hasOffsets`. */
  readonly offsets: Float32Array;
}

/**
 * The layouts of `quantizeRow`. They are those of llama.cpp's Q4_1 and Q8_0, with scales of
 * float32.
 */
export const ownLayouts: Readonly<Record<Bits, QuantizedLayout>> = {
  4: { bits: 4, groupLength: quantizedGroupLength, hasOffsets: true },
  8: { bits: 8, groupLength: quantizedGroupLength, hasOffsets: false },
};

/** The memory that one number of a matrix takes, with its share of scales and offsets. */
export function bytesPerNumber({ bits, groupLength, hasOffsets }: QuantizedLayout): number {
  return bits / 8 + (hasOffsets ? 8 : 4) / groupLength;
}

export function emptyQuantized(
  { bits, groupLength, hasOffsets }: QuantizedLayout,
  rows: number,
  columns: number,
): QuantizedMatrix {
  const groups = (rows * columns) / groupLength;
  const scales = new Float32Array(groups);
  const offsets = new Float32Array(hasOffsets ? groups : 0);
  return {
    bits,
    groupLength,
    hasOffsets,
    columns,
    codes: new Uint8Array((rows * columns * bits) / 8),
    scales,
    offsets,
  };
}

/**
 * Writes `count` rows of a matrix from `first` on. `fill` gets the number of each among these, and
 * writes it into `row`.
 */
export function fillRows(
  matrix: QuantizedMatrix,
  first: number,
  count: number,
  fill: (index: number, row: QuantizedRow) => void,
): void {
  const { bits, columns, groupLength } = matrix;
  const codes = new Int8Array(columns);
  const groups = columns / groupLength;
  const half = columns / 8;
  const words = new Int32Array(codes.buffer);
  const packed = new Int32Array(matrix.codes.buffer);
  for (let row = first; row < first + count; row += 1) {
    const ofRow = (all: Float32Array): Float32Array =>
      all.subarray(row * groups, (row + 1) * groups);
    fill(row - first, { codes, scales: ofRow(matrix.scales), offsets: ofRow(matrix.offsets) });
    if (bits === 8) packed.set(words, row * words.length);
    // Four bytes at a time.
    else
      for (let index = 0; index < half; index += 1)
        packed[row * half + index] = words[index]! | (words[half + index]! << 4);
  }
}

/**
 * The numbers that a quantized matrix stands for, with the bits that TensorFlow computes for them.
 */
export function dequantized({
  bits,
  columns,
  groupLength,
  hasOffsets,
  codes,
  scales,
  offsets,
}: QuantizedMatrix): Float32Array {
  const values = new Float32Array(scales.length * groupLength);
  const half = columns / 2;
  if (bits === 8) values.set(new Int8Array(codes.buffer, codes.byteOffset, codes.length));
  else
    for (let start = 0; start < codes.length; start += half)
      for (let index = start; index < start + half; index += 1) {
        values[start + index] = codes[index]! & 15;
        values[start + half + index] = codes[index]! >> 4;
      }
  for (let group = 0; group < scales.length; group += 1) {
    const scale = scales[group]!;
    const offset = hasOffsets ? offsets[group]! : 0;
    for (let index = group * groupLength; index < (group + 1) * groupLength; index += 1)
      values[index] = Math.fround(values[index]! * scale) - offset;
  }
  return values;
}
