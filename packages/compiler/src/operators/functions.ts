/**
 * The exponential, the logarithm and the functions that build on them, in primitives. A C library's
 * differ between systems in their last bits. `functions.test.ts` bounds the errors of these.
 */
import { type Scalar, scalar } from '../graph/formula.ts';

const { add, subtract, multiply, divide, fma, ifLess, ifAtMost, ifEqual } = scalar;
const { and, xor, addInts, toFloat, toExponent, fromExponent } = scalar;

export const negate = (x: Scalar): Scalar => xor(x, -0);
export const abs = (x: Scalar): Scalar => and(x, { word: 0x7f_ff_ff_ff });

/** Raises x to a bound that is no NaN. A NaN stays. */
export const atLeast = (bound: Scalar, x: Scalar): Scalar => ifAtMost(x, bound, bound, x);
export const atMost = (bound: Scalar, x: Scalar): Scalar => ifAtMost(bound, x, bound, x);

/** NaN if either is. Of two equal numbers, such as zeros of both signs, the first. */
export const maximum = (a: Scalar, b: Scalar): Scalar => ifEqual(b, b, ifLess(a, b, b, a), b);
export const minimum = (a: Scalar, b: Scalar): Scalar => ifEqual(b, b, ifLess(b, a, b, a), b);

/** Horner's rule. The coefficients begin with that of the highest power. */
const polynomial = (x: Scalar, coefficients: readonly Scalar[]): Scalar =>
  coefficients.reduce((sum, coefficient) => fma(sum, x, coefficient));

/** ln 2 in two parts. The first has so few digits that its product with an exponent is exact. */
const ln2High = 0.693_359_375;
const ln2Low = Math.LN2 - ln2High;

/**
 * Splits exp(x) into 2^n (1 + rest), for x from -87.5 to 89. Returns half of the power, since 2^128
 * is no float32. For n = -126, that is zero.
 */
function splitExponential(x: Scalar): { readonly halfPower: Scalar; readonly rest: Scalar } {
  // A float32 this large has no fraction. So the sum is rounded, and ends in the bits of n + 126.
  const shift = 1.5 * 2 ** 23 + 126;
  const shifted = fma(x, Math.LOG2E, shift);
  const n = subtract(shifted, shift);
  const r = fma(n, -ln2Low, fma(n, -ln2High, x));
  // Taylor's series of exp(r) - 1, where |r| is at most ln 2 / 2.
  const series = polynomial(r, [1 / 5040, 1 / 720, 1 / 120, 1 / 24, 1 / 6, 1 / 2, 1]);
  return { halfPower: toExponent(shifted), rest: multiply(series, r) };
}

/** Zero below -86.99, where the result would be under 2^-125.5. */
export function exp(x: Scalar): Scalar {
  const { halfPower, rest } = splitExponential(atMost(89, atLeast(-87.5, x)));
  return multiply(fma(rest, 2, 2), halfPower);
}

/** Half of exp(x) - 1, for x within the bounds of `splitExponential`. */
function halfExpm1(x: Scalar): Scalar {
  const { halfPower, rest } = splitExponential(x);
  return fma(halfPower, rest, subtract(halfPower, 0.5));
}

export const expm1 = (x: Scalar): Scalar => multiply(halfExpm1(atMost(89, atLeast(-87.5, x))), 2);

export const sigmoid = (x: Scalar): Scalar => divide(1, add(1, exp(negate(x))));

export function tanh(x: Scalar): Scalar {
  const half = halfExpm1(atMost(20, atLeast(-20, add(x, x))));
  return divide(half, add(half, 1));
}

/** Taylor's series of 2 atanh(s), which is log((1 + s) / (1 - s)), up to s^degree. */
function doubleAtanh(s: Scalar, degree: number): Scalar {
  const coefficients = Array.from({ length: (degree + 1) / 2 }, (_, at) => 2 / (degree - 2 * at));
  return multiply(polynomial(multiply(s, s), coefficients), s);
}

const rootOfHalf = 0x3f_35_04_f3;
const one = 0x3f_80_00_00;

export function log(x: Scalar): Scalar {
  // x = 2^n m, with m between the roots of 1/2 and of 2.
  const moved = addInts(x, { word: one - rootOfHalf });
  const n = subtract(toFloat(fromExponent(moved)), 127);
  const m = addInts(and(moved, { word: 0x7f_ff_ff }), { word: rootOfHalf });
  const finite = fma(n, ln2High, fma(n, ln2Low, doubleAtanh(divide(subtract(m, 1), add(m, 1)), 9)));
  return ifLess(0, x, ifLess(x, Infinity, finite, x), ifEqual(x, 0, -Infinity, Number.NaN));
}

/** Near zero, 1 + x would lose the digits of x. */
export const log1p = (x: Scalar): Scalar =>
  ifLess(abs(x), 0.25, doubleAtanh(divide(x, add(x, 2)), 9), log(add(x, 1)));

export function softplus(x: Scalar): Scalar {
  const small = exp(negate(abs(x)));
  return add(atLeast(0, x), doubleAtanh(divide(small, add(small, 2)), 15));
}

/** Abramowitz & Stegun's formula 7.1.26, whose absolute error is 1.5e-7. */
export function erf(x: Scalar): Scalar {
  const t = divide(1, fma(abs(x), 0.327_591_1, 1));
  const coefficients = [
    1.061_405_429, -1.453_152_027, 1.421_413_741, -0.284_496_736, 0.254_829_592,
  ];
  const tail = multiply(multiply(polynomial(t, coefficients), t), exp(negate(multiply(x, x))));
  return ifLess(x, 0, subtract(tail, 1), ifEqual(x, 0, x, subtract(1, tail)));
}
