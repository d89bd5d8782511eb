/**
 * Scores in the features of a classifier that Lockstep has trained, which describes images of the
 * model and of the data.
 */
import {
  className,
  dataInputs,
  elementCount,
  LockstepError,
  type Logger,
  maximumImages,
} from '@lockstep/shared';
import type { ImageShape } from '../common/image-shape.ts';
import type { CommandContext } from '../common/output-kind.ts';
import { toPixelBytes } from '../common/pixel-byte.ts';
import type { TrainedModel } from '../common/trained-model.ts';
import type { Score } from '../common/report.ts';
import { classShares, inceptionScore } from '../scores/classes.ts';
import { asRows, firstRows, type Rows } from '../scores/distances.ts';
import { frechetDistance } from '../scores/frechet.ts';
import { precisionRecall } from '../scores/neighbours.ts';
import { classNames } from './class-names.ts';
import type { ImageSets } from './pixel-scores.ts';

/** A classifier's outputs for a set of images: a row of features and of probabilities for each. */
interface ClassifierOutputs {
  readonly features: Rows;
  readonly probabilities: Rows;
}

/** The fields of evaluation.json that identify a classifier. */
export interface ClassifierFacts {
  readonly runId: string;
  readonly step: number;
  readonly weightsSha256: Readonly<Record<string, string>>;
}

export const sources = {
  frechet:
    'Heusel et al. 2017, GANs Trained by a Two Time-Scale Update Rule Converge to a Local Nash Equilibrium',
  precision:
    'Kynkaanniemi et al. 2019, Improved Precision and Recall Metric for Assessing Generative Models',
  inception: 'Salimans et al. 2016, Improved Techniques for Training GANs, section 4',
} as const;

/** Reads the run of --classifier. Throws `usage` if it does not classify images of this size. */
export async function readClassifier(
  runDir: string,
  shape: ImageShape,
  { openModel }: CommandContext,
): Promise<TrainedModel> {
  const classifier = await openModel(runDir);
  const { recipe } = classifier;
  const fail = (problem: string): never => {
    throw new LockstepError(
      'usage',
      `--classifier ${runDir}: ${problem}. Give the run directory of a trained classifier.`,
    );
  };
  const { describe } = recipe;
  if (describe === undefined)
    return fail(
      `its recipe '${recipe.name}' has no 'describe' function, which gives the features of an image`,
    );
  const { spec } = dataInputs(recipe).find(({ name }) => name === describe.input)!;
  const expected = elementCount(spec.shape);
  const pixels = elementCount(shape);
  if (expected !== pixels)
    fail(
      `the classifier takes images of ${expected} values, but the generated ones have ${pixels}`,
    );
  return classifier;
}

/** Scores the model's images with a trained classifier. */
export async function classifierScores(
  classifier: TrainedModel,
  { samples, test, training: allTraining }: Required<ImageSets>,
  log: Logger,
): Promise<{ readonly facts: ClassifierFacts; readonly scores: readonly Score[] }> {
  const describe = classifier.recipe.describe!;
  const pixels = samples.width;
  const describeAll = async (sets: readonly Rows[]): Promise<ClassifierOutputs[]> => {
    const width = describe.features + describe.classes;
    // Bytes, as evaluations with Inception's features get them from image files.
    const bytes = Buffer.concat(sets.map(({ values }) => toPixelBytes(values, [0, 1])));
    const described = new Float32Array((bytes.length / pixels) * width);
    for (let start = 0; start * pixels < bytes.length; start += maximumImages) {
      const part = bytes.subarray(start * pixels, (start + maximumImages) * pixels);
      const input = { call: 'describe', samples: part } as const;
      const { values } = await classifier.generate({ count: part.length / pixels, input });
      described.set(values, start * width);
    }
    let from = 0;
    return sets.map(({ count }) => {
      const own = described.subarray(from * width, (from += count) * width);
      return {
        features: sliceColumns(own, width, 0, describe.features),
        probabilities: sliceColumns(own, width, describe.features, width),
      };
    });
  };
  log.info(
    `Features of ${samples.count} images and ${test.count} of the test split, by the classifier in ${classifier.path}.`,
  );
  const [generated, real, seen] = (await describeAll([
    samples,
    test,
    firstRows(allTraining, test.count),
  ])) as [ClassifierOutputs, ClassifierOutputs, ClassifierOutputs];
  const { runId, step } = classifier;
  const { weightsSha256 } = await classifier.hashWeights();
  return {
    facts: { runId, step, weightsSha256 },
    scores: await computeScores(generated, real, seen, classNames(classifier.recipe)),
  };
}

function sliceColumns(values: Float32Array, width: number, from: number, to: number): Rows {
  const rows = values.length / width;
  const columns = new Float32Array(rows * (to - from));
  for (let row = 0; row < rows; row += 1)
    columns.set(values.subarray(row * width + from, row * width + to), row * (to - from));
  return asRows(columns, to - from);
}

async function computeScores(
  generated: ClassifierOutputs,
  real: ClassifierOutputs,
  seen: ClassifierOutputs,
  names: readonly string[],
): Promise<Score[]> {
  const { precision, recall } = await precisionRecall(generated.features, real.features);
  const inception = inceptionScore(generated.probabilities);
  const on = `${generated.features.count} images and ${real.features.count} of the test split, in ${generated.features.width} features of the classifier`;
  const shares = classShares(generated.probabilities);
  const sharesOfTest = classShares(real.probabilities);
  return [
    {
      name: 'Frechet distance',
      value: frechetDistance(generated.features, real.features),
      unit: '',
      method: `Between Gaussians fitted to ${on}. Lower is better; ${seen.features.count} training images have ${frechetDistance(seen.features, real.features).toPrecision(4)}. Not the FID of papers, which has Inception's features.`,
      source: sources.frechet,
    },
    {
      name: 'Precision',
      value: precision,
      unit: 'share',
      method: `Share of the images within the third nearest neighbour's distance of a test image: ${on}. 1 is best.`,
      source: sources.precision,
    },
    {
      name: 'Recall',
      value: recall,
      unit: 'share',
      method: 'Share of the test images that lie as near to an image of the model. 1 is best.',
      source: sources.precision,
    },
    {
      name: 'Inception-style score',
      value: inception.mean,
      standardError: inception.standardDeviation,
      unit: `from 1 to ${shares.length}`,
      method: `exp of the mean divergence of an image's classes from all images' classes, mean and standard deviation over 10 splits. Higher is better; the test split has ${inceptionScore(real.probabilities).mean.toPrecision(4)}. The classifier's classes, not Inception's.`,
      source: sources.inception,
    },
    ...shares.map((value, label) => ({
      name: `Class ${label}`,
      ...(names[label] === undefined ? {} : { label: names[label] }),
      value,
      unit: 'share',
      method: `Share of the images that the classifier assigns to class ${className({ names }, label)}; of the test split ${(100 * sharesOfTest[label]!).toFixed(1)} %.`,
      source: sources.inception,
    })),
  ];
}
