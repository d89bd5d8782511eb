/* oxlint-disable no-restricted-properties -- `noiseMultiplierFor` keeps the last bits of Math's functions from the weights. */
/**
 * Renyi differential privacy (RDP) of the Gaussian mechanism with Poisson sampling (Mironov, Talwar
 * & Zhang 2019, arXiv:1908.10530), converted to epsilon as by Balle et al. (2020, arXiv:1905.09982,
 * theorem 21). It holds for any delta, and is not tight.
 */

/**
 * A sum with Gaussian noise of `noise` times what one sample can add, over samples that are each in
 * it with the probability `rate`.
 */
export interface Gaussian {
  readonly rate: number;
  readonly noise: number;
}

/** Computes the epsilon of some mechanisms together, each used so many `times`. */
export type Composition = (times: readonly number[], delta: number) => number;

/** The orders of Renyi divergences, among which the best is taken. */
const orders = [
  Array.from({ length: 100 }, (_, index) => 1.1 + index / 10),
  Array.from({ length: 52 }, (_, index) => 12 + index),
  [64, 96, 128, 192, 256, 512, 1024],
].flat();

export function composeRenyi(mechanisms: readonly Gaussian[]): Composition {
  const divergences = orders.map((order) =>
    mechanisms.map((mechanism) => divergence(order, mechanism)),
  );
  return (times, delta) => {
    const epsilons = orders.map((order, index) => {
      const total = divergences[index]!.reduce(
        (sum, each, mechanism) => sum + times[mechanism]! * each,
        0,
      );
      return total + Math.log1p(-1 / order) - Math.log(delta * order) / (order - 1);
    });
    return Math.max(0, Math.min(...epsilons));
  };
}

/**
 * log E[(1 - rate + rate * e^((2 z - 1) / 2 noise^2))^order] / (order - 1), for z of N(0, noise^2).
 * The trapezoidal rule converges exponentially for such smooth functions, and these steps leave
 * only the errors of rounding.
 */
function divergence(order: number, { rate, noise }: Gaussian): number {
  const variance = noise * noise;
  if (rate === 1) return order / (2 * variance);
  const step = Math.min(noise, variance) / 2;
  const logAbsent = Math.log1p(-rate);
  const logPresent = Math.log(rate);
  let logSum = -Infinity;
  for (
    let index = Math.floor((-12 * noise) / step);
    index * step <= order + 12 * noise;
    index += 1
  ) {
    const z = index * step;
    logSum = logAdd(
      logSum,
      order * logAdd(logAbsent, logPresent + (2 * z - 1) / (2 * variance)) -
        (z * z) / (2 * variance),
    );
  }
  // The last term is more than the errors of rounding, which many rounds would multiply.
  return (
    Math.max(0, logSum + Math.log(step / (noise * Math.sqrt(2 * Math.PI))) + 1e-14) / (order - 1)
  );
}

/** log(e^a + e^b) */
function logAdd(a: number, b: number): number {
  return Math.max(a, b) + Math.log1p(Math.exp(-Math.abs(a - b)));
}
