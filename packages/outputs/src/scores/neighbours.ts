/** Scores from nearest neighbours: whether samples look real, cover the real data, or copy it. */
import {
  eachSquaredDistances,
  type Rows,
  smallest,
  spreadRows,
  squaredDistanceRows,
} from './distances.ts';

const neighboursOfManifold = 3;
const neighboursOfCoverage = 5;

/**
 * Computes the precision and recall of samples. Precision is the share of samples in the manifold
 * of the real rows, recall the share of real rows in the manifold of the samples. A manifold is a
 * ball around each row of features, up to its third nearest neighbour. Kynkaanniemi et al. 2019,
 * "Improved Precision and Recall Metric for Assessing Generative Models".
 */
export async function precisionRecall(
  samples: Rows,
  real: Rows,
): Promise<{ readonly precision: number; readonly recall: number }> {
  const sampleRadii = await squaredRadii(samples);
  const realRadii = await squaredRadii(real);
  const isPrecise = new Uint8Array(samples.count);
  const isRecalled = new Uint8Array(real.count);
  await eachSquaredDistances(samples, real, (sample, distances) => {
    for (let row = 0; row < distances.length; row += 1) {
      if (distances[row]! <= realRadii[row]!) isPrecise[sample] = 1;
      if (distances[row]! <= sampleRadii[sample]!) isRecalled[row] = 1;
    }
  });
  const share = (flags: Uint8Array): number => flags.filter(Boolean).length / flags.length;
  return { precision: share(isPrecise), recall: share(isRecalled) };
}

/**
 * Creates the function that computes coverage: the share of real rows with a sample that is no
 * further away than their fifth nearest real neighbour. Unlike recall, it does not rise with
 * outliers among the samples. Naeem et al. 2020, "Reliable Fidelity and Diversity Metrics for
 * Generative Models".
 */
export function createCoverage(real: Rows): (samples: Rows) => number {
  const radii = Array.from(squaredDistanceRows(real, real), ([, distances]) =>
    smallest(distances, neighboursOfCoverage + 1).at(-1)!,
  );
  return (samples) => {
    let covered = 0;
    for (const [row, distances] of squaredDistanceRows(real, samples))
      if (distances.some((distance) => distance <= radii[row]!)) covered += 1;
    return covered / real.count;
  };
}

/**
 * Finds the row of `of` that is nearest to each row of `rows`: the first of several equally near
 * ones.
 */
export async function nearest(
  rows: Rows,
  of: Rows,
): Promise<{ readonly index: Int32Array; readonly squaredDistance: Float64Array }> {
  const index = new Int32Array(rows.count);
  const squaredDistance = new Float64Array(rows.count);
  await eachSquaredDistances(rows, of, (row, distances) => {
    let best = 0;
    for (let candidate = 1; candidate < distances.length; candidate += 1)
      if (distances[candidate]! < distances[best]!) best = candidate;
    index[row] = best;
    squaredDistance[row] = distances[best]!;
  });
  return { index, squaredDistance };
}

/**
 * Computes the share of samples that are closer to `training` than to `test`; equal distances count
 * half. It is about one half for a model that has not memorised. The larger set would be nearer by
 * chance, so only as many of its rows count as the smaller one has.
 */
export async function shareCloserToTraining(
  samples: Rows,
  training: Rows,
  test: Rows,
): Promise<number> {
  const count = Math.min(training.count, test.count);
  const { squaredDistance: toTraining } = await nearest(samples, spreadRows(training, count));
  const { squaredDistance: toTest } = await nearest(samples, spreadRows(test, count));
  const points = toTraining.reduce(
    (sum, distance, row) =>
      sum + (distance < toTest[row]! ? 1 : distance === toTest[row]! ? 0.5 : 0),
    0,
  );
  return points / samples.count;
}

/**
 * Computes the squared distance of each row to its third nearest neighbour: the fourth smallest,
 * since each row is at distance 0 from itself.
 */
async function squaredRadii(rows: Rows): Promise<Float64Array> {
  const radii = new Float64Array(rows.count);
  await eachSquaredDistances(rows, rows, (row, distances) => {
    radii[row] = smallest(distances, neighboursOfManifold + 1).at(-1)!;
  });
  return radii;
}
