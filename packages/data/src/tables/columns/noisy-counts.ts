/**
 * Histograms with Gaussian noise, which share one budget. Each sample is in one cell of each. A
 * histogram may depend on those before it, and so may its share: all together are then as private
 * as one Gaussian mechanism (Smith & Thakurta 2022, arXiv:2210.17520).
 */
import { portableLog, secureRandom, thresholdShare } from '@lockstep/shared';

export interface StatisticsPrivacy {
  readonly key: Uint8Array;
  readonly epsilon: number;
  readonly delta: number;
  /** The noise multiplier of all histograms together. */
  readonly statisticsNoise: number;
}

/** The noise of one histogram. */
export interface Noise {
  readonly deviation: number;
  /**
   * A noisy count that one sample alone hardly ever reaches. A cell that is not known beforehand
   * may only be named above it (Korolova et al. 2009; Wilson et al. 2020, arXiv:1909.01917).
   */
  readonly threshold: number;
  add(count: number): number;
}

export class Budget {
  /** The part of the whole budget that is left. Parts add up as 1 / deviation^2 does. */
  #left: number;
  readonly #noiseAt: (part: number) => Noise;

  private constructor(part: number, noiseAt: (part: number) => Noise) {
    this.#left = part;
    this.#noiseAt = noiseAt;
  }

  /**
   * Creates the privacy budget for the statistics of a table. `thresholds`: the most histograms
   * whose threshold is used.
   */
  static of(
    { key, epsilon, delta, statisticsNoise }: StatisticsPrivacy,
    thresholds: number,
  ): Budget {
    const random = secureRandom(key);
    // Noise exceeds z deviations with a probability below e^(-z^2 / 2) / 2, and 1 + e^epsilon is
    // below 2 e^epsilon.
    const deviations = Math.sqrt(
      2 * (epsilon + portableLog(thresholds / (thresholdShare * delta))),
    );
    return new Budget(1, (part) => {
      const deviation = statisticsNoise / Math.sqrt(part);
      return {
        deviation,
        threshold: 1 + deviations * deviation,
        add: (count) => count + deviation * random.normals(1)[0]!,
      };
    });
  }

  /** The noise that a share of what is left would have. Spends nothing. */
  peek(share: number): Omit<Noise, 'add'> {
    return this.#noiseAt(share * this.#left);
  }

  /** The share of what is left with which counts have this deviation, within bounds. */
  shareFor(deviation: number, least: number, most: number): number {
    const ratio = this.peek(1).deviation / deviation;
    return Math.max(least, Math.min(most, ratio * ratio));
  }

  /** Spends a share of what is left on one histogram. */
  spend(share: number): Noise {
    return this.#noiseAt(this.#take(share));
  }

  /** Divides a share of what is left by weights. */
  divide(share: number, weights: readonly number[]): Budget[] {
    const part = this.#take(share);
    const total = weights.reduce((sum, each) => sum + each, 0);
    return weights.map((weight) => new Budget((part * weight) / total, this.#noiseAt));
  }

  #take(share: number): number {
    if (!(share > 0 && share <= 1 && this.#left > 0))
      throw new Error(
        `cannot spend a share of ${share} of the privacy budget: only ${this.#left} is left`,
      );
    const part = share * this.#left;
    this.#left -= part;
    return part;
  }
}

/** The noisy counts of the values that are above the threshold, in ascending order. */
export function commonValues(
  values: Iterable<number>,
  { add, threshold }: Noise,
): Map<number, number> {
  const counts = new Map<number, number>();
  for (const value of values) counts.set(value, (counts.get(value) ?? 0) + 1);
  const noisy = [...counts]
    .toSorted(([left], [right]) => left - right)
    .map(([value, count]) => [value, add(count)] as const);
  return new Map(noisy.filter(([, count]) => count > threshold));
}
