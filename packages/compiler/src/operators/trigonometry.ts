/** The trigonometric functions and their inverses, in primitives. `functions.test.ts` bounds their errors. */
import { type Scalar, scalar } from '../graph/formula.ts';
import {
  abs,
  atLeast,
  atMost,
  maximum,
  minimum,
  negate,
  polynomial,
  timesSignOf,
} from './functions.ts';

const { add, subtract, multiply, divide, sqrt, fma, floor, round, ifLess, ifEqual } = scalar;

const rightAngle = Math.PI / 2;
/** A right angle as the sum of three float32. */
const high = Math.fround(rightAngle);
const middle = Math.fround(rightAngle - high);
const low = rightAngle - high - middle;

const remainderOf = (n: Scalar, divisor: number): Scalar =>
  fma(floor(multiply(n, 1 / divisor)), -divisor, n);

/**
 * Splits x into right angles, which are counted modulo 4, and a rest within pi / 4 (Cody and Waite).
 * Beyond 2^22 the first count is too coarse, so the rest is split again. Its error is about |x| / 2^47.
 */
function splitAngle(x: Scalar) {
  const first = round(multiply(x, 1 / rightAngle));
  const coarse = fma(first, -low, fma(first, -middle, fma(first, -high, x)));
  const second = round(multiply(coarse, 1 / rightAngle));
  const r = atMost(1, atLeast(-1, fma(second, -middle, fma(second, -high, coarse))));
  const square = multiply(r, r);
  // Taylor's series.
  const series = polynomial(square, [1 / 362_880, -1 / 5040, 1 / 120, -1 / 6]);
  return {
    quadrant: add(remainderOf(first, 4), second),
    sine: fma(multiply(series, square), r, r),
    cosine: polynomial(square, [-1 / 3_628_800, 1 / 40_320, -1 / 720, 1 / 24, -1 / 2, 1]),
  };
}

/** The sine of x plus some right angles. */
function shiftedSine(x: Scalar, rightAngles: number): Scalar {
  const { quadrant, sine, cosine } = splitAngle(x);
  const turned = remainderOf(add(quadrant, rightAngles), 4);
  const size = ifEqual(abs(subtract(turned, 2)), 1, cosine, sine);
  return ifLess(turned, 2, size, negate(size));
}

export const sin = (x: Scalar): Scalar => ifEqual(x, 0, x, shiftedSine(x, 0));
export const cos = (x: Scalar): Scalar => shiftedSine(x, 1);

export function tan(x: Scalar): Scalar {
  const { quadrant, sine, cosine } = splitAngle(x);
  const parity = remainderOf(quadrant, 2);
  const ratio = divide(ifEqual(parity, 0, sine, cosine), ifEqual(parity, 0, cosine, negate(sine)));
  return ifEqual(x, 0, x, ratio);
}

export function atan2(y: Scalar, x: Scalar): Scalar {
  const [height, width] = [abs(y), abs(x)];
  const quotient = divide(minimum(height, width), maximum(height, width));
  const slope = ifEqual(height, width, ifEqual(height, 0, 0, 1), quotient);
  // A slope above that of pi / 8 is measured from the diagonal, so that Taylor's series is short.
  const ifSteep = (then: Scalar, otherwise: Scalar): Scalar =>
    ifLess(Math.SQRT2 - 1, slope, then, otherwise);
  const t = ifSteep(divide(subtract(slope, 1), add(slope, 1)), slope);
  const square = multiply(t, t);
  const series = polynomial(
    square,
    [17, -15, 13, -11, 9, -7, 5, -3].map((each) => 1 / each),
  );
  const inOctant = add(fma(multiply(series, square), t, t), ifSteep(Math.PI / 4, 0));
  const inQuadrant = ifLess(width, height, subtract(rightAngle, inOctant), inOctant);
  return timesSignOf(y, ifLess(timesSignOf(x, 1), 0, subtract(Math.PI, inQuadrant), inQuadrant));
}

/** The other short side of a right triangle whose long side is 1. */
const otherSide = (x: Scalar): Scalar => sqrt(multiply(subtract(1, x), add(1, x)));

export const asin = (x: Scalar): Scalar => atan2(x, otherSide(x));
export const acos = (x: Scalar): Scalar => atan2(otherSide(x), x);
