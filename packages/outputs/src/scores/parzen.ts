/**
 * Parzen-window log-likelihood, as in Goodfellow et al. 2014 ("Generative Adversarial Nets",
 * section 5; the method is Breuleux et al. 2011): the density is a Gaussian around every sample of
 * the model, of the width that makes a validation split likeliest.
 *
 * Pixels must be in [0, 1]: log-likelihood is a density, so at 784 dimensions a scale of 2 costs
 * 543 nats.
 */
import { eachSquaredDistances, type Rows, smallest } from './distances.ts';

/**
 * Widths of the Gaussian to try, as in the code published with the paper: ten from 0.1 to 1, evenly
 * spaced in their logarithm.
 */
export const parzenSigmas: readonly number[] = Array.from(
  { length: 10 },
  (_, index) => 10 ** (-1 + index / 9),
);

/**
 * Computes the mean log-likelihood of the test split's rows, in nats, with the width `sigma` that
 * was chosen among those of `validation`.
 */
export async function parzenScore(
  samples: Rows,
  { validation, test }: { readonly validation: Rows; readonly test: Rows },
) {
  const means = (await logLikelihoods(samples, validation, parzenSigmas)).map(meanOf);
  const tried = parzenSigmas.map((sigma, index) => ({ sigma, mean: means[index]! }));
  const best = tried.reduce((a, b) => (b.mean > a.mean ? b : a));
  const [rows] = await logLikelihoods(samples, test, [best.sigma]);
  const mean = meanOf(rows!);
  const variance = meanOf(rows!.map((value) => (value - mean) ** 2));
  return {
    mean,
    standardError: Math.sqrt(variance / rows!.length),
    sigma: best.sigma,
    validation: tried,
  };
}

/** Computes the log-likelihood of each row of `data`, in nats, for each width of the Gaussian. */
export async function logLikelihoods(
  samples: Rows,
  data: Rows,
  sigmas: readonly number[],
): Promise<Float64Array[]> {
  const results = sigmas.map(() => new Float64Array(data.count));
  const constants = sigmas.map(
    (sigma) => Math.log(samples.count) + (samples.width / 2) * Math.log(2 * Math.PI * sigma ** 2),
  );
  await eachSquaredDistances(data, samples, (row, distances) => {
    const [least = 0] = smallest(distances, 1);
    for (const [index, sigma] of sigmas.entries()) {
      // The largest term is taken out of the sum of exponentials, which would underflow.
      const scale = -1 / (2 * sigma ** 2);
      let sum = 0;
      for (const distance of distances) sum += Math.exp(scale * (distance - least));
      results[index]![row] = scale * least + Math.log(sum) - constants[index]!;
    }
  });
  return results;
}

function meanOf(values: Float64Array): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}
