/** Scores that compare the pixels of a model's images with those of its data. */
import type { Logger } from '@lockstep/shared';
import type { ImageShape } from '../common/image-shape.ts';
import { firstRows, type Rows, asRows } from '../scores/distances.ts';
import { nearest, shareCloserToTraining } from '../scores/neighbours.ts';
import { parzenScore } from '../scores/parzen.ts';
import { meanPairwiseSsim, ssimWindow } from '../scores/ssim.ts';
import type { Score } from '../common/report.ts';

export interface PixelScores {
  readonly scores: readonly Score[];
  /** The indices of samples and of their nearest training images, with Euclidean distances. */
  readonly neighbours: readonly { sample: number; training: number; distance: number }[];
}

/** Images to compare, with pixels in [0, 1]. */
export interface ImageSets {
  /** Images that the model drew. */
  readonly samples: Rows;
  readonly training: Rows;
  /** Absent if the data has no test split. */
  readonly test?: Rows;
  readonly shape: ImageShape;
}

/** Number of training images, the last ones, that choose the width of the Parzen window. */
const validationRows = 1000;
/** Number of the model's images that are compared with each training image. */
const comparedRows = 200;
const neighboursShown = 32;

export async function pixelScores(
  { samples, training, test, shape }: ImageSets,
  log: Logger,
): Promise<PixelScores> {
  const scores = test === undefined ? [] : await heldOutScores(samples, training, test, log);
  log.info(
    `Nearest neighbours of ${Math.min(comparedRows, samples.count)} images in ${training.count} of training.`,
  );
  const found = await nearest(firstRows(samples, comparedRows), training);
  const [height, width, channels = 1] = shape;
  if (channels === 1 && height >= ssimWindow && width >= ssimWindow) {
    scores.push({
      name: 'Similarity of pairs (SSIM)',
      value: meanPairwiseSsim(samples, height, width),
      unit: 'from 0 to 1',
      method: `Mean over ${Math.floor(samples.count / 2)} pairs, one scale, Gaussian window of ${ssimWindow} x ${ssimWindow}. Lower is more varied; compare with the data's, ${meanPairwiseSsim(test ?? training, height, width).toFixed(4)}.`,
      source: 'Wang et al. 2004, Image quality assessment; pairs as in Odena et al. 2017',
    });
  }
  const neighbours = [...found.index].map((row, sample) => ({
    sample,
    training: row,
    distance: Math.sqrt(found.squaredDistance[sample]!),
  }));
  return {
    scores,
    neighbours: neighbours.toSorted((a, b) => a.distance - b.distance).slice(0, neighboursShown),
  };
}

async function heldOutScores(
  samples: Rows,
  training: Rows,
  test: Rows,
  log: Logger,
): Promise<Score[]> {
  log.info(`Parzen window: ${samples.count} images and ${test.count} of the test split.`);
  const validation = asRows(
    training.values.subarray(-validationRows * training.width),
    training.width,
  );
  const parzen = await parzenScore(samples, { validation, test });
  const compared = firstRows(samples, comparedRows);
  const closer = await shareCloserToTraining(compared, training, test);
  return [
    {
      name: 'Parzen log-likelihood',
      value: parzen.mean,
      standardError: parzen.standardError,
      unit: 'nats',
      method: `Mean over ${test.count} test images, a Gaussian of standard deviation ${parzen.sigma.toFixed(4)} on each of ${samples.count} images of the model; the deviation is the best of ${parzen.validation.length} on the last ${validationRows} training images. ${samples.width} pixels in [0, 1], not binarised. Higher is better.`,
      source:
        'Goodfellow et al. 2014, Generative Adversarial Nets, section 5; Breuleux et al. 2011',
    },
    {
      name: 'Closer to training than to test',
      value: closer,
      unit: 'share',
      method: `Share of ${compared.count} images that are nearer to one of ${Math.min(test.count, training.count)} training images than to any of as many test images, both taken at equal intervals. 0.5 is a model that has not memorised.`,
      source: 'Nearest neighbours in pixels, as in Goodfellow et al. 2014, figure 2',
    },
  ];
}
