/**
 * The exponential, the logarithm and the functions that build on them, in primitives. A C library's
 * differ between systems in their last bits. `functions.test.ts` bounds the errors of these.
 */
import { type Scalar, scalar } from '../graph/formula.ts';

const { add, subtract, multiply, divide, sqrt, fma, floor, round, ifLess, ifAtMost, ifEqual } =
  scalar;
const { and, xor, addInts, toFloat, toExponent, fromExponent } = scalar;

export const negate = (x: Scalar): Scalar => xor(x, -0);
export const abs = (x: Scalar): Scalar => and(x, { word: 0x7f_ff_ff_ff });

/** Negates `x` if the sign bit of `sign` is set. */
export const timesSignOf = (sign: Scalar, x: Scalar): Scalar => xor(x, and(sign, -0));

/** Raises x to a bound that is no NaN. A NaN stays. */
export const atLeast = (bound: Scalar, x: Scalar): Scalar => ifAtMost(x, bound, bound, x);
export const atMost = (bound: Scalar, x: Scalar): Scalar => ifAtMost(bound, x, bound, x);

/** NaN if either is. Of two equal numbers, such as zeros of both signs, the first. */
export const maximum = (a: Scalar, b: Scalar): Scalar => ifEqual(b, b, ifLess(a, b, b, a), b);
export const minimum = (a: Scalar, b: Scalar): Scalar => ifEqual(b, b, ifLess(b, a, b, a), b);

/** Horner's rule. The coefficients begin with that of the highest power. */
export const polynomial = (x: Scalar, coefficients: readonly Scalar[]): Scalar =>
  coefficients.reduce((sum, coefficient) => fma(sum, x, coefficient));

/** ln 2 in two parts. The first has so few digits that its product with an exponent is exact. */
const ln2High = 0.693_359_375;
const ln2Low = Math.LN2 - ln2High;

/** A float32 this large has no fraction. So a sum with it is rounded, and ends in the bits of n + 126. */
const shift = 1.5 * 2 ** 23 + 126;

/** Taylor's series of exp(r) - 1, where |r| is at most ln 2 / 2. */
const smallExpm1 = (r: Scalar): Scalar =>
  multiply(polynomial(r, [1 / 5040, 1 / 720, 1 / 120, 1 / 24, 1 / 6, 1 / 2, 1]), r);

/**
 * Splits exp(x) into 2^n (1 + rest), for x from -87.5 to 89. Returns half of the power, since 2^128
 * is no float32. For n = -126, that is zero.
 */
function splitExponential(x: Scalar): { readonly halfPower: Scalar; readonly rest: Scalar } {
  const shifted = fma(x, Math.LOG2E, shift);
  const n = subtract(shifted, shift);
  const r = fma(n, -ln2Low, fma(n, -ln2High, x));
  return { halfPower: toExponent(shifted), rest: smallExpm1(r) };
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

/** Splits a positive x into 2^n m, with m between the roots of 1/2 and of 2. `rest` is log(m). */
function splitLogarithm(x: Scalar): { readonly n: Scalar; readonly rest: Scalar } {
  const moved = addInts(x, { word: one - rootOfHalf });
  const m = addInts(and(moved, { word: 0x7f_ff_ff }), { word: rootOfHalf });
  return {
    n: subtract(toFloat(fromExponent(moved)), 127),
    rest: doubleAtanh(divide(subtract(m, 1), add(m, 1)), 9),
  };
}

/** A logarithm of x, which is `finite` if x is positive and finite. */
const withLimits = (x: Scalar, finite: Scalar): Scalar =>
  ifLess(0, x, ifLess(x, Infinity, finite, x), ifEqual(x, 0, -Infinity, Number.NaN));

export function log(x: Scalar): Scalar {
  const { n, rest } = splitLogarithm(x);
  return withLimits(x, fma(n, ln2High, fma(n, ln2Low, rest)));
}

/** Computed to the base 2, so that the powers of 2 are exact. Zero below 2^-125.5, as `exp` is. */
export function pow(base: Scalar, given: Scalar): Scalar {
  const exponent = atMost(2 ** 40, atLeast(-(2 ** 40), given));
  const { n, rest } = splitLogarithm(abs(base));
  const [whole, fraction] = [withLimits(abs(base), n), multiply(rest, Math.LOG2E)];
  const k = round(atMost(128, atLeast(-126, multiply(exponent, add(whole, fraction)))));
  const left = atMost(1, atLeast(-1, fma(exponent, fraction, fma(exponent, whole, negate(k)))));
  const size = multiply(fma(smallExpm1(multiply(left, Math.LN2)), 2, 2), toExponent(add(k, shift)));
  const parity = fma(floor(multiply(exponent, 0.5)), -2, exponent);
  const ofFraction = ifLess(base, 0, ifLess(-Infinity, base, Number.NaN, size), size);
  const signed = ifEqual(parity, 1, timesSignOf(base, size), ifEqual(parity, 0, size, ofFraction));
  return ifEqual(exponent, 0, ifEqual(base, base, 1, base), signed);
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

/** Twice the sinh of |x| / 2, and exp(|x| / 2). Unlike exp(|x|), these do not overflow before sinh does. */
function halveHyperbola(x: Scalar): { readonly doubleSinh: Scalar; readonly power: Scalar } {
  const less = multiply(halfExpm1(atMost(50, multiply(abs(x), 0.5))), 2);
  const power = add(less, 1);
  return { doubleSinh: add(less, divide(less, power)), power };
}

export function sinh(x: Scalar): Scalar {
  const { doubleSinh, power } = halveHyperbola(x);
  const size = multiply(doubleSinh, multiply(add(power, divide(1, power)), 0.5));
  return ifLess(abs(x), 2 ** -12, x, timesSignOf(x, size));
}

export function cosh(x: Scalar): Scalar {
  const { doubleSinh } = halveHyperbola(x);
  return fma(multiply(doubleSinh, 0.5), doubleSinh, 1);
}

/** log(1 + `less`), which for a large x is log(2 x). There `less` may have overflowed. */
const logUpToDouble = (x: Scalar, less: Scalar): Scalar =>
  add(log1p(ifLess(1e9, x, x, less)), ifLess(1e9, x, Math.LN2, 0));

export function asinh(x: Scalar): Scalar {
  const size = abs(x);
  const less = fma(size, divide(size, add(1, sqrt(fma(x, x, 1)))), size);
  return timesSignOf(x, logUpToDouble(size, less));
}

export function acosh(x: Scalar): Scalar {
  const above = subtract(x, 1);
  return logUpToDouble(x, fma(sqrt(above), sqrt(add(x, 1)), above));
}

export const atanh = (x: Scalar): Scalar =>
  timesSignOf(x, multiply(log1p(divide(multiply(abs(x), 2), subtract(1, abs(x)))), 0.5));

/** The remainder with the sign of the divisor, as in Python. It is exact for quotients up to 2^46. */
export function mod(a: Scalar, b: Scalar): Scalar {
  const reduce = (x: Scalar): Scalar => {
    const quotient = round(divide(x, b));
    return ifEqual(quotient, 0, x, fma(negate(quotient), b, x));
  };
  const nearest = reduce(reduce(a));
  return ifLess(timesSignOf(b, nearest), 0, add(nearest, b), nearest);
}
