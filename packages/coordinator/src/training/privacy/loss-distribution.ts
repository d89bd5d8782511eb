/* oxlint-disable no-restricted-properties -- `noiseMultiplierFor` keeps the last bits of Math's functions from the weights. */
/**
 * Privacy loss distributions (PLD), which give epsilon tightly. The loss of an output is the
 * logarithm of how much likelier it is with a sample than without. Losses of rounds add up, so
 * their distributions are convolved, by Fourier transforms (Koskela et al. 2020, arXiv:1906.03049).
 * Each approximation here can only raise epsilon.
 */
import type { Composition, Gaussian } from './renyi.ts';

/**
 * Points of the grid of losses. Index i is the loss i * step; the upper half are negative losses,
 * as transforms have them.
 */
const points = 2 ** 15;
const signed = (index: number): number => (index < points / 2 ? index : index - points);

interface Distribution {
  readonly masses: Float64Array;
  /** The probability of an infinite loss. */
  readonly infinite: number;
}

/**
 * Composes the privacy loss distributions of Gaussian mechanisms. `range`: the largest loss on the
 * grid. Well above the epsilon that is expected, or the result is too high.
 */
export function composeLosses(mechanisms: readonly Gaussian[], range: number): Composition {
  const step = (2 * range) / points;
  const exponents = [2, 4, 8, 16, 32, 64, 128, 256].map((factor) => factor / range);
  const pairs = mechanisms.map((mechanism) => distributionsOf(mechanism, step));
  // A sample may be removed or added.
  const directions = [0, 1].map((direction) =>
    pairs.map((pair) => {
      const { masses, infinite } = pair[direction]!;
      const [real, imaginary] = transform(masses.slice(), new Float64Array(points));
      const logSizes = new Float64Array(points);
      const angles = new Float64Array(points);
      for (let index = 0; index < points; index += 1) {
        const x = real[index]!;
        const y = imaginary[index]!;
        logSizes[index] = Math.log(x * x + y * y) / 2;
        angles[index] = Math.atan2(y, x);
      }
      return {
        infinite,
        logSizes,
        angles,
        logMoments: exponents.map((exponent) => Math.log(computeMoment(masses, exponent, step))),
      };
    }),
  );
  return (times, delta) => {
    const epsilons = directions.map((parts) => {
      const total = (of: (part: (typeof parts)[number]) => number): number =>
        parts.reduce(
          (sum, part, index) => (times[index] === 0 ? sum : sum + times[index]! * of(part)),
          0,
        );
      const logSizes = new Float64Array(points);
      const angles = new Float64Array(points);
      for (const [at, part] of parts.entries()) {
        if (times[at] === 0) continue;
        addMultiple(logSizes, times[at]!, part.logSizes);
        addMultiple(angles, times[at]!, part.angles);
      }
      const real = new Float64Array(points);
      const imaginary = new Float64Array(points);
      for (let index = 0; index < points; index += 1) {
        const size = Math.exp(logSizes[index]!) / points;
        if (size < 1e-30) continue;
        // Conjugate, so that the forward transform computes the inverse one.
        real[index] = size * Math.cos(-angles[index]!);
        imaginary[index] = size * Math.sin(-angles[index]!);
      }
      // Sums beyond the grid wrap around to small losses. So a Chernoff bound of their probability
      // is counted as infinite loss, as is the rounding error.
      const beyond = Math.min(
        ...exponents.map((exponent, at) =>
          Math.exp(total(({ logMoments }) => logMoments[at]!) - exponent * range),
        ),
      );
      const lost = total(({ infinite }) => infinite + 1e-14) + beyond + 1e-12;
      return lost < delta ? epsilonOf(transform(real, imaginary)[0], step, delta - lost) : Infinity;
    });
    return Math.max(...epsilons);
  };
}

/** Computes E[e^(exponent * loss)] over the finite losses. */
function computeMoment(masses: Float64Array, exponent: number, step: number): number {
  let sum = 0;
  for (let index = 0; index < points; index += 1)
    if (masses[index]! > 0) sum += masses[index]! * Math.exp(exponent * signed(index) * step);
  return sum;
}

function addMultiple(sums: Float64Array, factor: number, values: Float64Array): void {
  for (let index = 0; index < points; index += 1) sums[index]! += factor * values[index]!;
}

/** Solves delta = E[max(0, 1 - e^(epsilon - loss))]. */
function epsilonOf(masses: Float64Array, step: number, delta: number): number {
  let above = 0;
  let discounted = 0;
  for (let index = points / 2 - 1; index >= 0; index -= 1) {
    const ratio = Math.exp(index * step);
    if (above - ratio * discounted > delta) return Math.log((above - delta) / discounted);
    above += masses[index]!;
    discounted += masses[index]! / ratio;
  }
  return 0;
}

/**
 * The distributions of the loss when the sample is removed, and when it is added. Outputs are N(0,
 * noise^2) without it, and N(1, noise^2) if it is drawn. Those between two points of the grid are
 * split among both so that their probabilities with and without the sample stay, which tells more
 * than the output did ("connect the dots": Doroshenko et al. 2022, arXiv:2207.04380).
 */
function distributionsOf(
  { rate, noise }: Gaussian,
  step: number,
): [removed: Distribution, added: Distribution] {
  const last = points / 2 - 1;
  const removed = new Float64Array(points);
  const added = new Float64Array(points);
  const put = (point: number, withSample: number): void => {
    removed[(point + points) % points]! += withSample;
    added[(points - point) % points]! += withSample * Math.exp(-point * step);
  };
  const outputAt = (point: number): number => {
    const drawn = Math.expm1(point * step) + rate;
    return drawn > 0 ? noise * noise * Math.log(drawn / rate) + 0.5 : -Infinity;
  };
  const standardize = (output: number): OutputBound => ({
    absent: createBound(output / noise),
    drawn: createBound((output - 1) / noise),
  });
  /** The probabilities of outputs from `low` to `high`, with the sample and without. */
  const between = (low: OutputBound, high: OutputBound): [number, number] => {
    const without = normalBetween(low.absent, high.absent);
    return [(1 - rate) * without + rate * normalBetween(low.drawn, high.drawn), without];
  };
  const lowest = standardize(outputAt(-last));
  let low = lowest;
  for (let point = -last; point < last; point += 1) {
    const high = standardize(outputAt(point + 1));
    const [withSample, without] = between(low, high);
    const upper = Math.min(
      withSample,
      Math.max(0, (withSample - without * Math.exp(point * step)) / -Math.expm1(-step)),
    );
    put(point, withSample - upper);
    put(point + 1, upper);
    low = high;
  }
  // Outputs beyond the grid count as giving everything away.
  const below = between(standardize(-Infinity), lowest);
  const above = between(low, standardize(Infinity));
  return [
    { masses: removed, infinite: below[0] + above[0] },
    { masses: added, infinite: below[1] + above[1] },
  ];
}

/** An end of an interval of a standard normal. Neighbouring intervals share its costly tail. */
interface Bound {
  readonly x: number;
  /** The probability above |x|. */
  readonly tail: number;
}

/** An output, standardized for a batch without the sample and for one with it. */
type OutputBound = Readonly<Record<'absent' | 'drawn', Bound>>;

function createBound(x: number): Bound {
  return { x, tail: normalAbove(Math.abs(x)) };
}

/** The probability that a standard normal is between two numbers. */
function normalBetween(low: Bound, high: Bound): number {
  if (low.x >= 0) return low.tail - high.tail;
  return (high.x > 0 ? 1 - high.tail : high.tail) - low.tail;
}

/**
 * The probability that a standard normal is above x >= 0: by Taylor's series near 0, and by
 * Laplace's continued fraction in the tail.
 */
function normalAbove(x: number): number {
  if (x > 38) return 0;
  const density = Math.exp((-x * x) / 2) / Math.sqrt(2 * Math.PI);
  let rest = 0;
  if (x < 2.5) {
    for (let odd = 71; odd > 1; odd -= 2) rest = ((1 + rest) * x * x) / odd;
    return 0.5 - density * x * (1 + rest);
  }
  for (let depth = Math.ceil(10 + 450 / (x * x)); depth > 0; depth -= 1) rest = depth / (x + rest);
  return density / (x + rest);
}

/**
 * The discrete Fourier transform, in place (Cooley & Tukey 1965). That for sound has other last bits,
 * and stored runs depend on both: here, for their noise multiplier and budget.
 */
function transform(real: Float64Array, imaginary: Float64Array): [Float64Array, Float64Array] {
  for (let index = 1, reversed = 0; index < points; index += 1) {
    let bit = points >> 1;
    for (; reversed & bit; bit >>= 1) reversed ^= bit;
    reversed ^= bit;
    if (index < reversed) {
      swap(real, index, reversed);
      swap(imaginary, index, reversed);
    }
  }
  const [cosines, sines] = (twiddles ??= twiddleFactors());
  for (let half = 1; half < points; half *= 2)
    for (let block = 0; block < points; block += 2 * half)
      for (let offset = 0; offset < half; offset += 1) {
        const even = block + offset;
        const odd = even + half;
        const cos = cosines[half + offset]!;
        const sin = sines[half + offset]!;
        const x = cos * real[odd]! - sin * imaginary[odd]!;
        const y = cos * imaginary[odd]! + sin * real[odd]!;
        real[odd] = real[even]! - x;
        imaginary[odd] = imaginary[even]! - y;
        real[even]! += x;
        imaginary[even]! += y;
      }
  return [real, imaginary];
}

function swap(values: Float64Array, one: number, other: number): void {
  const value = values[one]!;
  values[one] = values[other]!;
  values[other] = value;
}

let twiddles: ReturnType<typeof twiddleFactors> | undefined;

/** Computes e^(-i pi offset / half) for each stage of the transform, at the index half + offset. */
function twiddleFactors(): [cosines: Float64Array, sines: Float64Array] {
  const cosines = new Float64Array(points);
  const sines = new Float64Array(points);
  for (let half = 1; half < points; half *= 2)
    for (let offset = 0; offset < half; offset += 1) {
      cosines[half + offset] = Math.cos((Math.PI * offset) / half);
      sines[half + offset] = -Math.sin((Math.PI * offset) / half);
    }
  return [cosines, sines];
}
