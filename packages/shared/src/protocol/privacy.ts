/**
 * The settings of a run with differential privacy (docs/guides/privacy.md). None of them is secret.
 */
import { z } from 'zod';

const positive = z.number().positive();

export const privacySchema = z
  .strictObject({
    /** The budget of the whole run. */
    epsilon: positive,
    delta: positive,
    /** The L2 norm to which the gradient of each sample is clipped. */
    maxGradNorm: positive,
    /** The standard deviation of the noise in a sum of gradients, divided by `maxGradNorm`. */
    noiseMultiplier: positive,
    /**
     * The number of training samples. Each is in a batch with the probability batchSize / samples.
     */
    samples: z.int().min(1),
    /** The noise multiplier of the statistics of a table's columns, if any were computed. */
    statisticsNoise: positive.exactOptional(),
  })
  .readonly();
export type Privacy = z.infer<typeof privacySchema>;

/**
 * The most samples in a batch of Poisson sampling with this expected size. More are drawn with a
 * probability below e^-120.
 */
export function largestBatch(batchSize: number): number {
  return batchSize + Math.ceil(16 * Math.sqrt(batchSize)) + 100;
}

/**
 * The fraction of delta that is reserved for the statistics of a table. It covers the chance that
 * they reveal a category, or a range of numbers, that only one sample has.
 */
export const thresholdShare = 0.1;
