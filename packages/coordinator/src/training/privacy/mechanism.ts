/**
 * The coordinator's part of DP-SGD (Abadi et al. 2016): Poisson sampling of batches, and Gaussian
 * noise in their sums of clipped gradients.
 */
import { createHash } from 'node:crypto';
import {
  inParts,
  largestBatch,
  type Chunked,
  type Privacy,
  deriveKey,
  secureRandom,
} from '@lockstep/shared';

/**
 * A batch from Poisson sampling: each sample is included independently, with the same probability.
 */
export interface PoissonBatch {
  readonly ids: Uint32Array;
  /** A number for each sample, which chooses among its captions. */
  readonly random: Uint32Array;
  /**
   * A secret seed for the round's random inputs, such as dropout masks. These depend on the
   * position in the batch, and one extra sample shifts the others. With the run's public seed, that
   * sample would change all their gradients predictably.
   */
  readonly seed: number;
  /** Turns the batch's sum of clipped gradients into the noisy mean that optimizers get. */
  privatize(sum: Float32Array): Chunked<void>;
}

/** Returns the batch of a round, by its position in the run's stream of samples. */
export type PoissonSampler = (samplePosition: number) => PoissonBatch;

/** Samples for which random numbers are drawn at a time. */
const portion = 65_536;

/**
 * Creates the sampler that draws the batches and the noise of a private run. `count`: the true
 * number of samples, if the run plans with an expected one.
 */
export function createPoissonSampler(
  key: Uint8Array,
  batchSize: number,
  privacy: Privacy,
  count: number = privacy.samples,
): PoissonSampler {
  const { samples, noiseMultiplier, maxGradNorm } = privacy;
  // Rounded down, so that the rate is at most the accountant's.
  const threshold = Math.floor((batchSize / samples) * 2 ** 32);
  return (position) => {
    const random = secureRandom(deriveKey(key, 'batch', position));
    const chosen: number[] = [];
    for (let first = 0; first < count; first += portion) {
      const words = random.words(Math.min(portion, count - first));
      for (let index = 0; index < words.length; index += 1)
        if (words[index]! < threshold) chosen.push(first + index);
    }
    const ids = Uint32Array.from(chosen.slice(0, largestBatch(batchSize)));
    const [low, high] = random.words(2);
    return {
      ids,
      random: random.words(ids.length),
      seed: (high! >>> 11) * 2 ** 32 + low!,
      *privatize(sum) {
        // Noise depends on the sum too. If a round is ever repeated with another result, as after a
        // worker's wrong answer, the same noise would show the exact difference.
        const hash = createHash('sha256');
        yield* inParts(sum.length, (start, end) => void hash.update(sum.subarray(start, end)));
        const noise = secureRandom(deriveKey(key, 'noise', position, hash.digest('hex')));
        const deviation = noiseMultiplier * maxGradNorm;
        for (let start = 0; start < sum.length; start += portion) {
          if (start > 0) yield;
          const normals = noise.normals(Math.min(portion, sum.length - start));
          // Divide by the expected batch size. The actual size would leak whether a sample is in
          // the batch.
          for (let index = 0; index < normals.length; index += 1)
            sum[start + index] = (sum[start + index]! + deviation * normals[index]!) / batchSize;
        }
      },
    };
  };
}
