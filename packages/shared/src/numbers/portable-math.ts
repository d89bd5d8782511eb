/**
 * Elementary functions with the same bits on every system. The last bits of `Math.cos`, `Math.log`,
 * `**` and their like differ between processors and between versions of Node; those of + - * / do
 * not. Results are within 1e-14 of the true ones, relative to 1 or themselves.
 */

/**
 * pi / 2 as the sum of two numbers. The first has 33 bits, so its product with a number of quarter
 * turns up to 2^20 is exact.
 */
const quarterTurnHigh = 1.5707963267341256;
const quarterTurnLow = 6.077100506506192e-11;

/** Cosine and sine of an angle. */
export function portableCosSin(angle: number): readonly [cos: number, sin: number] {
  const quarters = Math.round(angle / (Math.PI / 2));
  const rest = angle - quarters * quarterTurnHigh - quarters * quarterTurnLow;
  // Taylor's series, in Horner's form.
  let cos = 1;
  let sin = 1;
  for (let power = 16; power > 0; power -= 2) {
    cos = 1 - (cos * rest * rest) / (power * (power - 1));
    sin = 1 - (sin * rest * rest) / (power * (power + 1));
  }
  sin *= rest;
  const sign = quarters & 2 ? -1 : 1;
  return quarters & 1 ? [-sign * sin, sign * cos] : [sign * cos, sign * sin];
}

/**
 * The natural logarithm of a positive, finite number; NaN for others. Unlike `Math.log`, it has the
 * same bits on every system.
 *
 * @example
 * import { portableLog } from 'lockstep';
 *
 * const lossOfGuessing = portableLog(10);
 */
export function portableLog(value: number): number {
  if (!(value > 0 && value < Infinity)) return NaN;
  let rest = value;
  let doublings = 0;
  for (; rest > Math.SQRT2; rest /= 2) doublings += 1;
  for (; rest < Math.SQRT1_2; rest *= 2) doublings -= 1;
  // log(rest) = 2 atanh(ratio).
  const ratio = (rest - 1) / (rest + 1);
  let sum = 0;
  for (let power = 23; power > 0; power -= 2) sum = 1 / power + sum * ratio * ratio;
  return doublings * Math.LN2 + 2 * ratio * sum;
}

/** `base ** exponent`, for a positive base. */
export function portablePow(base: number, exponent: number): number {
  const logarithm = exponent * portableLog(base);
  const doublings = Math.round(logarithm / Math.LN2);
  const rest = logarithm - doublings * Math.LN2;
  let sum = 1;
  for (let power = 14; power > 0; power -= 1) sum = 1 + (sum * rest) / power;
  return sum * 2 ** doublings;
}
