/** Scores from a classifier's class probabilities for a model's samples. */
import type { Rows } from './distances.ts';

/**
 * Computes exp of the mean divergence of a sample's class probabilities from those of all samples,
 * up to the number of classes: Salimans et al. 2016, "Improved Techniques for Training GANs", in
 * splits as there. It is the Inception score of papers only with Inception's classes.
 */
export function inceptionScore(
  probabilities: Rows,
  splits = 10,
): { readonly mean: number; readonly standardDeviation: number } {
  const size = Math.floor(probabilities.count / splits);
  const scores = Array.from({ length: splits }, (_, split) =>
    scoreOf(probabilities, split * size, (split + 1) * size),
  );
  const mean = scores.reduce((a, b) => a + b) / splits;
  return {
    mean,
    standardDeviation: Math.sqrt(
      scores.reduce((sum, score) => sum + (score - mean) ** 2, 0) / splits,
    ),
  };
}

/**
 * Returns the share of samples for which each class is the likeliest, or the first of several
 * equally likely ones.
 */
export function classShares({ values, count, width }: Rows): number[] {
  const shares = Array.from({ length: width }, () => 0);
  for (let row = 0; row < count; row += 1) {
    let best = 0;
    for (let label = 1; label < width; label += 1)
      if (values[row * width + label]! > values[row * width + best]!) best = label;
    shares[best]! += 1 / count;
  }
  return shares;
}

function scoreOf({ values, width }: Rows, first: number, last: number): number {
  const shares = Array.from({ length: width }, (_, label) => {
    let sum = 0;
    for (let row = first; row < last; row += 1) sum += values[row * width + label]!;
    return sum / (last - first);
  });
  let divergence = 0;
  for (let row = first; row < last; row += 1) {
    for (const [label, all] of shares.entries()) {
      const own = values[row * width + label]!;
      // The limit of p log p is 0.
      if (own > 0) divergence += own * (Math.log(own) - Math.log(all));
    }
  }
  return Math.exp(divergence / (last - first));
}
