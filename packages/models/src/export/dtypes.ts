/** The types in which exported weights are stored, and how float32 is rounded to each. Pure. */
import { littleEndianBytes } from '@lockstep/shared';

export const dtypes = ['float32', 'bfloat16', 'float16', 'q8_0'] as const;
export type Dtype = (typeof dtypes)[number];

/** `q8_0` stores blocks of this many numbers of a row: a scale in float16, then a byte for each. */
export const blockLength = 32;
const blockBytes = 2 + blockLength;

/** The magnitude from which numbers would be rounded to infinity. */
export const limits: Readonly<Record<Dtype, number>> = {
  float32: Infinity,
  bfloat16: 2 ** 128 - 2 ** 119,
  float16: 65_520,
  q8_0: 65_504 * 127,
};

export function byteCount(dtype: Dtype, count: number): number {
  return dtype === 'q8_0'
    ? (count / blockLength) * blockBytes
    : count * (dtype === 'float32' ? 4 : 2);
}

/** Rounds values below the type's limit to the nearest that it has. */
export function encode(dtype: Dtype, values: Float32Array): Uint8Array {
  if (dtype === 'float32') return littleEndianBytes(values);
  if (dtype === 'q8_0') return quantize(values);
  const words = new Uint32Array(values.buffer, values.byteOffset, values.length);
  const halves = new Uint16Array(values.length);
  if (dtype === 'float16')
    for (let index = 0; index < words.length; index += 1)
      halves[index] = float16Bits(words[index]!);
  else
    for (let index = 0; index < words.length; index += 1)
      halves[index] = shiftRounding(words[index]!, 16);
  return new Uint8Array(halves.buffer);
}

/** Drops the last bits of a whole number, rounding to the nearest, and ties to even. */
function shiftRounding(bits: number, count: number): number {
  return (bits + (1 << (count - 1)) - 1 + ((bits >>> count) & 1)) >>> count;
}

/**
 * The float16 that is nearest to the float32 with these bits. Node has Float16Array from version 24
 * on.
 */
function float16Bits(word: number): number {
  const sign = (word >>> 16) & 0x8000;
  // The exponent's bias is 127 in float32, and 15 in float16.
  const exponent = ((word >>> 23) & 0xff) - 112;
  const fraction = word & 0x7f_ff_ff;
  if (exponent > 0) return sign | shiftRounding((exponent << 23) | fraction, 13);
  // Below 2^-14, float16 is subnormal: a multiple of 2^-24.
  return exponent < -10 ? sign : sign | shiftRounding(0x80_00_00 | fraction, 14 - exponent);
}

/**
 * Gives the bytes that llama.cpp's own quantizer gives: so each operation is rounded to float32,
 * and halves away from zero.
 */
function quantize(values: Float32Array): Uint8Array {
  const bytes = new Uint8Array(byteCount('q8_0', values.length));
  const scale = new Float32Array(1);
  const scaleWord = new Uint32Array(scale.buffer);
  for (let start = 0, at = 0; start < values.length; start += blockLength, at += blockBytes) {
    let largest = 0;
    for (let index = start; index < start + blockLength; index += 1)
      largest = Math.max(largest, Math.abs(values[index]!));
    scale[0] = largest / 127;
    const half = float16Bits(scaleWord[0]!);
    bytes[at] = half & 0xff;
    bytes[at + 1] = half >>> 8;
    const inverse = scale[0] === 0 ? 0 : Math.fround(1 / scale[0]);
    for (let index = 0; index < blockLength; index += 1) {
      const scaled = Math.fround(values[start + index]! * inverse);
      // Storing cuts the fraction off.
      bytes[at + 2 + index] = scaled + 0.5 * Math.sign(scaled);
    }
  }
  return bytes;
}
