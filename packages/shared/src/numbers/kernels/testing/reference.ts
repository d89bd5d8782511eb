/**
 * The kernels in plain JavaScript: the definition that tests hold them to, bit for bit, and that
 * the benchmark compares with. Not used by Lockstep itself. Every operation is rounded to float32
 * by `f` or by the store.
 */
import type { Rounded } from '../../wire-format.ts';

const f = Math.fround;

export function addIntoReference(target: Float32Array, source: Float32Array): void {
  for (let index = 0; index < target.length; index += 1)
    target[index] = target[index]! + source[index]!;
}

/**
 * The nearest bfloat16, ties to even: in float64, adding a number whose last place is the
 * bfloat16's rounds to it.
 */
function nearestBfloat16(value: number): number {
  const exponent = (new Uint32Array(Float32Array.of(value).buffer)[0]! >>> 23) & 0xff;
  if (exponent === 0xff) return value;
  const rounder = 1.5 * 2 ** (52 + Math.max(exponent, 1) - 127 - 7);
  const magnitude = f(Math.abs(value) + rounder - rounder);
  return value < 0 || Object.is(value, -0) ? -magnitude : magnitude;
}

/**
 * The nearest multiples of a block's scale: the power of two of which its largest magnitude is 64
 * to 128 times. Ties go to even.
 */
function nearestInt8(block: Float32Array): Float32Array {
  const largest = Math.max(2 ** -97, ...block.map(Math.abs));
  if (!Number.isFinite(largest)) return block.map(() => NaN);
  let scale = 2 ** 122;
  while (largest / scale < 64) scale /= 2;
  const rounder = 1.5 * 2 ** 52;
  return block.map(
    (value) => Math.max(-127, Math.min(127, value / scale + rounder - rounder)) * scale,
  );
}

/** Every fp8 that is not negative, in the order of its byte. */
const fp8s = Array.from(
  { length: 128 },
  (_, code) => (code < 8 ? code : (8 + (code % 8)) * 2 ** ((code >> 3) - 1)) * 2 ** -11,
);

/**
 * The nearest of all fp8 times a block's scale, which is chosen as for int8. Ties go to the even
 * byte.
 */
function nearestFp8(block: Float32Array): Float32Array {
  const largest = Math.max(2 ** -86, ...block.map(Math.abs));
  if (!Number.isFinite(largest)) return block.map(() => NaN);
  let scale = 2 ** 122;
  while (largest / scale < 64) scale /= 2;
  return block.map((value) => {
    const size = Math.abs(value) / scale;
    const below = fp8s.findLastIndex((each) => each <= size);
    const middle = (fp8s[below]! + (fp8s[below + 1] ?? Infinity)) / 2;
    const isUp = size > middle || (size === middle && below % 2 === 1);
    return Math.sign(value) * fp8s[isUp ? below + 1 : below]! * scale + 0;
  });
}

/** A copy of an array, rounded as `roundFlat` does. */
export function roundedReference(flat: Float32Array, { format, count }: Rounded): Float32Array {
  const result = flat.slice();
  for (let start = 0; start < count; start += 32) {
    const block = flat.subarray(start, Math.min(count, start + 32));
    result.set(
      format === 'bf16'
        ? block.map(nearestBfloat16)
        : { fp8: nearestFp8, int8: nearestInt8 }[format](block),
      start,
    );
  }
  return result;
}

export function squaredNormReference(flat: Float32Array): number {
  let sum = 0;
  for (let start = 0; start < flat.length; start += 8192)
    sum += squaresInLanes(flat.subarray(start, start + 8192));
  return sum;
}

function squaresInLanes(flat: Float32Array): number {
  const sums = new Float64Array(8);
  for (let index = 0; index < flat.length; index += 1)
    sums[index % 8]! += flat[index]! * flat[index]!;
  const [s0, s1, s2, s3, s4, s5, s6, s7] = sums as unknown as [
    number,
    number,
    number,
    number,
    number,
    number,
    number,
    number,
  ];
  return s0 + s1 + (s2 + s3) + (s4 + s5 + (s6 + s7));
}

/**
 * Constants of the optimizer Adam, rounded to float32: see
 * packages/shared/src/optimizer/update-rules.ts.
 */
export type AdamConstants = Readonly<
  Record<'b1' | 'b2' | 'c1' | 'c2' | 'r1' | 'r2' | 'e' | 'negativeRate' | 'keep', number>
>;

export function adamReference(
  weights: Float32Array,
  gradient: Float32Array,
  m: Float32Array,
  v: Float32Array,
  scale: number,
  { b1, b2, c1, c2, r1, r2, e, negativeRate, keep }: AdamConstants,
): void {
  for (let index = 0; index < weights.length; index += 1) {
    const g = f(gradient[index]! * scale);
    const newM = f(f(m[index]! * b1) + f(g * c1));
    const newV = f(f(v[index]! * b2) + f(f(g * g) * c2));
    m[index] = newM;
    v[index] = newV;
    const direction = f(f(newM / r1) / f(f(Math.sqrt(f(newV / r2))) + e));
    weights[index] = f(direction * negativeRate) + f(weights[index]! * keep);
  }
}

/** Constants of the optimizer RMSProp, rounded to float32: see `update-rules.ts` as well. */
export type RmspropConstants = Readonly<Record<'decay' | 'c' | 'e' | 'momentum' | 'rate', number>>;

/** Updates weights by RMSProp. Without a velocity, there is no momentum. */
export function rmspropReference(
  weights: Float32Array,
  gradient: Float32Array,
  v: Float32Array,
  velocity: Float32Array | undefined,
  scale: number,
  { decay, c, e, momentum, rate }: RmspropConstants,
): void {
  for (let index = 0; index < weights.length; index += 1) {
    const g = f(gradient[index]! * scale);
    v[index] = f(v[index]! * decay) + f(f(g * g) * c);
    let change = f(f(g * rate) / f(Math.sqrt(f(v[index]! + e))));
    if (velocity !== undefined)
      change = velocity[index] = f(f(velocity[index]! * momentum) + change);
    weights[index] = weights[index]! - change;
  }
}

export function clipReference(target: Float32Array, limit: number): void {
  for (let index = 0; index < target.length; index += 1)
    target[index] = Math.max(Math.min(target[index]!, limit), -limit);
}

/** Updates weights by gradient descent, with momentum if there is a velocity. */
export function descendReference(
  weights: Float32Array,
  gradient: Float32Array,
  scale: number,
  negativeRate: number,
  velocity?: Float32Array,
  momentum = 0,
): void {
  for (let index = 0; index < weights.length; index += 1) {
    let direction = f(gradient[index]! * scale);
    if (velocity !== undefined)
      direction = velocity[index] = f(f(momentum * velocity[index]!) + direction);
    weights[index] = f(negativeRate * direction) + weights[index]!;
  }
}

export function nesterovReference(
  [weights, gradient, velocity]: readonly Float32Array[],
  [scale = 0, momentum = 0, negativeRate = 0]: readonly number[],
): void {
  for (let index = 0; index < weights!.length; index += 1) {
    const g = f(gradient![index]! * scale);
    velocity![index] = f(momentum * velocity![index]!) + g;
    weights![index]! += f(negativeRate * f(g + f(velocity![index]! * momentum)));
  }
}

export function adamaxReference(
  [weights, gradient, m, u]: readonly Float32Array[],
  [scale = 0, b1 = 0, b2 = 0, c1 = 0, e = 0, negativeRate = 0]: readonly number[],
): void {
  for (let index = 0; index < weights!.length; index += 1) {
    const g = f(gradient![index]! * scale);
    m![index] = f(m![index]! * b1) + f(g * c1);
    u![index] = Math.max(f(u![index]! * b2), Math.abs(g));
    weights![index]! += f(negativeRate * f(m![index]! / f(u![index]! + e)));
  }
}

export function adadeltaReference(
  [weights, gradient, v, u]: readonly Float32Array[],
  [scale = 0, rho = 0, c = 0, e = 0, negativeRate = 0]: readonly number[],
): void {
  for (let index = 0; index < weights!.length; index += 1) {
    const g = f(gradient![index]! * scale);
    const d = f(f(f(Math.sqrt(f(u![index]! + e))) / f(Math.sqrt(f(v![index]! + e)))) * g);
    v![index] = f(v![index]! * rho) + f(f(g * g) * c);
    u![index] = f(u![index]! * rho) + f(f(d * d) * c);
    weights![index]! += f(d * negativeRate);
  }
}

export function averageReference(
  average: Float32Array,
  weights: Float32Array,
  share: number,
): void {
  for (let index = 0; index < average.length; index += 1)
    average[index]! += f(share * f(weights[index]! - average[index]!));
}

/**
 * The four random words that the generator Philox4x32-10 gives for one counter, as its authors
 * define it.
 */
export function philoxReference(
  counter: readonly [number, number, number, number],
  key: readonly [number, number],
): number[] {
  let [x0, x1, x2, x3] = counter.map((word) => BigInt.asUintN(32, BigInt(word))) as [
    bigint,
    bigint,
    bigint,
    bigint,
  ];
  let [key0, key1] = key.map(BigInt) as [bigint, bigint];
  for (let round = 0; round < 10; round += 1) {
    const product0 = 0xd2511f53n * x0;
    const product1 = 0xcd9e8d57n * x2;
    [x0, x1, x2, x3] = [
      (product1 >> 32n) ^ x1 ^ key0,
      product1 & 0xffffffffn,
      (product0 >> 32n) ^ x3 ^ key1,
      product0 & 0xffffffffn,
    ];
    [key0, key1] = [BigInt.asUintN(32, key0 + 0x9e3779b9n), BigInt.asUintN(32, key1 + 0xbb67ae85n)];
  }
  return [x0, x1, x2, x3].map(Number);
}
