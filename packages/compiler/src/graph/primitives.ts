/**
 * The primitives: all that generated code can do to an element. This file defines their results,
 * and each target has to give exactly these bits.
 *
 * An element is a word of 32 bits, which a primitive reads as a float32 or as an int32.
 *
 * - Arithmetic is that of IEEE 754, rounded to the nearest float32, with ties to even. That fixes
 *   infinities and the signs of zeros too.
 * - Denormals are flushed, since Intel's processors take a hundred times as long for them. An operand
 *   below 2^-126 counts as a zero of its sign, also in comparisons. A result becomes such a zero if
 *   it is below 2^-126 after it was rounded to 24 digits. What is only copied or chosen keeps its bits.
 * - A NaN among the operands of arithmetic gives a NaN, and makes a comparison false. Its sign and
 *   payload differ between processors, so no formula lets them reach a number.
 */

const floats = new Float32Array(1);
const words = new Int32Array(floats.buffer);

export function wordOf(value: number): number {
  floats[0] = value;
  return words[0]!;
}

export function floatOf(word: number): number {
  words[0] = word;
  return floats[0]!;
}

const smallestNormal = 2 ** -126;

function flush(value: number): number {
  if (value === 0 || !(Math.abs(value) < smallestNormal)) return value;
  return value < 0 ? -0 : 0;
}

const read = (word: number): number => flush(floatOf(word));

/**
 * Rounds a float64 to a word. A float64 has more than twice the digits of a float32, so rounding
 * twice does no harm to a sum, product, quotient or root.
 */
function round(value: number): number {
  const scale = Math.abs(value) < 1 ? 2 ** 64 : 1;
  return wordOf(flush(Math.fround(value * scale) / scale));
}

const double = new Float64Array(1);
const doubleWord = new BigInt64Array(double.buffer);

/**
 * Computes a * b + c such that `round` gives the exact result, rounded once. The product is exact in
 * float64. A sum that is not gets an odd last digit, which keeps it off the ties of float32.
 */
function fusedMultiplyAdd(a: number, b: number, c: number): number {
  const product = a * b;
  const sum = product + c;
  const part = sum - product;
  const error = product - (sum - part) + (c - part);
  if (error === 0 || !Number.isFinite(sum)) return sum;
  double[0] = sum;
  if ((doubleWord[0]! & 1n) === 0n) doubleWord[0]! += error > 0 === sum > 0 ? 1n : -1n;
  return double[0];
}

function roundToEven(value: number): number {
  const nearest = Math.round(value);
  return nearest - value === 0.5 && nearest % 2 !== 0 ? nearest - 1 : nearest;
}

/** The number of bits below the exponent of a float32. */
export const fractionBits = 23;

export const primitives = {
  add: (a, b) => round(read(a) + read(b)),
  subtract: (a, b) => round(read(a) - read(b)),
  multiply: (a, b) => round(read(a) * read(b)),
  divide: (a, b) => round(read(a) / read(b)),
  sqrt: (a) => round(Math.sqrt(read(a))),
  /** a * b + c, rounded once. */
  fma: (a, b, c) => round(fusedMultiplyAdd(read(a), read(b), read(c))),
  floor: (a) => wordOf(Math.floor(read(a))),
  /** To the nearest whole number, with ties to even. */
  round: (a) => wordOf(roundToEven(read(a))),

  ifLess: (a, b, then, otherwise) => (read(a) < read(b) ? then : otherwise),
  ifAtMost: (a, b, then, otherwise) => (read(a) <= read(b) ? then : otherwise),
  ifEqual: (a, b, then, otherwise) => (read(a) === read(b) ? then : otherwise),

  /** Towards zero. A NaN, or a number that no int32 holds, gives -2^31, which is never an index. */
  toInt: (a) => (Math.abs(read(a)) < 2 ** 31 ? read(a) | 0 : -(2 ** 31)),
  toFloat: (a) => wordOf(a),
  and: (a, b) => a & b,
  xor: (a, b) => a ^ b,
  addInts: (a, b) => (a + b) | 0,
  multiplyInts: (a, b) => Math.imul(a, b),
  /** Shifts an integer to the place of a float32's exponent. */
  toExponent: (a) => a << fractionBits,
  fromExponent: (a) => a >>> fractionBits,
} satisfies Record<string, (a: number, b: number, c: number, d: number) => number>;

export type Primitive = keyof typeof primitives;
