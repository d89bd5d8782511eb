/** The scores of the evaluation `quality`, from the features that workers have computed. */
import { joinRows, qualityFeatures, type QualityScores, splitRows } from '@lockstep/shared';
import type { Score } from '../common/report.ts';
import { asRows, type Rows } from '../scores/distances.ts';
import { createRelativeFrechet } from '../scores/frechet.ts';
import { createCoverage } from '../scores/neighbours.ts';

/** Coverage compares each image with all others, so it takes only the first so many. */
const mostCovered = 1024;

/**
 * Creates the function that scores generated images against these real ones, of which there are
 * as many. Both are features [n, `qualityFeatures`]. Features that are not finite give NaN.
 */
export function createQualityScores(
  real: Float32Array,
): (generated: Float32Array) => QualityScores {
  const rowsOf = (values: Float32Array, most = Infinity): Rows =>
    asRows(values.subarray(0, most * qualityFeatures), qualityFeatures);
  // Copies would be one another's nearest neighbours, at a distance that no other image is within.
  const distinct = dropCopies(rowsOf(real, mostCovered));
  const distanceOf = createRelativeFrechet(rowsOf(real));
  const coverageOf = createCoverage(distinct);
  return (generated) =>
    generated.every(Number.isFinite)
      ? {
          fid: 100 * distanceOf(rowsOf(generated)),
          coverage: coverageOf(rowsOf(generated, distinct.count)),
        }
      : { fid: NaN, coverage: NaN };
}

function dropCopies({ values, count, width }: Rows): Rows {
  const distinct = new Map(splitRows(values, count).map((row) => [row.join(), row]));
  return asRows(joinRows([...distinct.values()]), width);
}

/** Describes FID and coverage for the report of `coordinator evaluate`. */
export function reportQuality({ fid, coverage }: QualityScores): Score[] {
  return [
    {
      name: 'Quality: fid',
      value: fid,
      unit: '%',
      method:
        "As in the run's evaluations: the Frechet distance to training images in built-in features, as a share of those features' variance. Lower is better.",
      source:
        'Heusel et al. 2017, GANs Trained by a Two Time-Scale Update Rule Converge to a Local Nash Equilibrium',
    },
    {
      name: 'Quality: coverage',
      value: coverage,
      unit: 'share',
      method:
        "As in the run's evaluations: the share of training images that have a generated image among their five nearest neighbours. It falls when variety is lost; real images reach about 0.97.",
      source: 'Naeem et al. 2020, Reliable Fidelity and Diversity Metrics for Generative Models',
    },
  ];
}
