/**
 * Scores in the features of a pretrained ResNet, which this process computes for images of the
 * model and of the training data.
 */
import { setImmediate } from 'node:timers/promises';
import {
  describeResNet,
  plainBase,
  readBaseWeights,
  resnetBase,
  resnetFeatures,
} from '@lockstep/models/core';
import {
  type BackendChoice,
  joinRows,
  LockstepError,
  type Logger,
  type Tensor4D,
  type Tf,
} from '@lockstep/shared';
import { compileInference, type Inference, loadForInference } from '@lockstep/tensorflow';
import type { ImageShape } from '../common/image-shape.ts';
import { toPixelBytes } from '../common/pixel-byte.ts';
import type { Score } from '../common/report.ts';
import { firstRows, type Rows, asRows, rowsAt, spreadRows } from '../scores/distances.ts';
import { wideFrechetDistance } from '../scores/frechet.ts';
import { kernelDistance } from '../scores/kernel-distance.ts';
import { precisionRecall } from '../scores/neighbours.ts';
import { sources } from './classifier-scores.ts';
import { defaultFeatures } from './flags.ts';
import type { ImageSets } from './pixel-scores.ts';

export interface ResNet {
  readonly facts: { readonly source: string; readonly sha256: string };
  readonly weights: Parameters<typeof plainBase>[1];
}

/**
 * The most images of the model, and of the data, whose features are computed. Each takes a core
 * some 10 ms.
 */
export const mostFeatureImages = 1000;
/**
 * The fewest training images: each half of them needs a covariance, and each image a third nearest
 * neighbour.
 */
export const fewestFeatureImages = 4;
/**
 * All images are resized to a square of this side, so that scores of models with different sizes
 * can be compared.
 */
const side = 128;
const batchSize = 32;

/**
 * Finds or downloads a ResNet that is none of the model's `bases`: that of `--features`, or a default.
 * Throws `usage` for one of the bases, `init-invalid` if it is no ResNet, or the error of the download.
 */
export async function readResNet(
  nameOrPath: string | undefined,
  bases: readonly { readonly sha256: string }[],
  log: Logger,
): Promise<ResNet> {
  for (const place of nameOrPath === undefined ? defaultFeatures : [nameOrPath]) {
    const base = await describeResNet(place, log);
    // A generator that has learned to fool a network scores too well in its features.
    if (bases.some(({ sha256 }) => sha256 === base.sha256)) continue;
    return {
      facts: { source: base.source ?? place, sha256: base.sha256 },
      weights: await readBaseWeights(place, base, resnetBase()),
    };
  }
  const remedy = nameOrPath === undefined ? 'Give' : 'Leave out --features, or give';
  throw new LockstepError(
    'usage',
    `The model was trained against ${nameOrPath ?? defaultFeatures.join(' and ')}, so scores in these features would be too good. ${remedy} --features another ResNet.`,
  );
}

/**
 * Computes FID, KID, precision and recall against the training images, as is usual: test splits are
 * too small for them.
 */
export async function resnetScores(
  { facts, weights }: ResNet,
  compared: ImageSets,
  backend: BackendChoice,
  log: Logger,
): Promise<Score[]> {
  const samples = firstRows(compared.samples, mostFeatureImages);
  const training = spreadRows(compared.training, mostFeatureImages);
  log.info(
    `Features of ${samples.count} images and ${training.count} of training, by ${facts.source}.`,
  );
  const { tf } = await loadForInference(backend);
  const resnet = plainBase(tf, weights);
  const network = compileInference(
    tf,
    ({ images }) => {
      const resized = tf.image.resizeBilinear(images as Tensor4D, [side, side], false, true);
      return [tf.mean(resnetFeatures(tf, resnet, resized, { range: [0, 255] }).at(-1)!, [1, 2])];
    },
    () => Object.keys(resnet.shapes).map(resnet.weight),
  );
  const generated = await computeFeatures(tf, network, samples, compared.shape);
  const real = await computeFeatures(tf, network, training, compared.shape);
  network.dispose();
  resnet.dispose();
  const half = (first: number): Rows =>
    rowsAt(real, Math.floor(real.count / 2), (index) => 2 * index + first);
  const even = half(0);
  const odd = half(1);
  const { precision, recall } = await precisionRecall(generated, real);
  const on = `${generated.count} images and ${real.count} of training, at ${side} x ${side} pixels, in the ${real.width} features of ${facts.source}`;
  const ofHalves = (distance: number): string =>
    `Lower is better; two halves of the training images have ${distance.toPrecision(4)}.`;
  return [
    {
      name: 'FID (ResNet)',
      value: wideFrechetDistance(generated, real),
      unit: '',
      method: `Frechet distance between Gaussians fitted to ${on}. ${ofHalves(wideFrechetDistance(even, odd))} It grows with fewer images. Papers use Inception's features, and have other values.`,
      source: sources.frechet,
    },
    {
      name: 'KID (ResNet)',
      value: await kernelDistance(generated, real),
      unit: '',
      method: `Squared maximum mean discrepancy with a cubic kernel, of the same features. ${ofHalves(await kernelDistance(even, odd))} The number of images does not bias it.`,
      source: 'Binkowski et al. 2018, Demystifying MMD GANs',
    },
    {
      name: 'Precision (ResNet)',
      value: precision,
      unit: 'share',
      method:
        "Share of the images within the third nearest neighbour's distance of a training image, in the same features. 1 is best.",
      source: sources.precision,
    },
    {
      name: 'Recall (ResNet)',
      value: recall,
      unit: 'share',
      method: 'Share of the training images that lie as near to an image of the model. 1 is best.',
      source: sources.precision,
    },
  ];
}

/** Averages the last stage's feature maps. Pixels are rounded to bytes first, as in a file. */
async function computeFeatures(
  tf: Tf,
  network: Inference,
  { values, count, width }: Rows,
  [rows, columns]: ImageShape,
): Promise<Rows> {
  const parts: Float32Array[] = [];
  for (let start = 0; start < count; start += batchSize) {
    // Lets the event loop handle signals.
    await setImmediate();
    const pixels = Float32Array.from(
      toPixelBytes(values.subarray(start * width, (start + batchSize) * width), [0, 1]),
    );
    const features = tf.tidy(() => {
      const images = tf.tensor(pixels, [
        pixels.length / width,
        rows,
        columns,
        width / (rows * columns),
      ]);
      return network.run({ images })[0]!;
    });
    parts.push(Float32Array.from(await features.data()));
    features.dispose();
  }
  const all = joinRows(parts);
  return asRows(all, all.length / count);
}
