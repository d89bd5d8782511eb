/** `coordinator evaluate` for images. */
import { type Dataset, type Field, fieldOf, loadDataset, readAs } from '@lockstep/data/core';
import {
  type BackendChoice,
  type DataInput,
  defaultCondition,
  gridColumns,
  joinRows,
  littleEndianBytes,
  LockstepError,
  type Logger,
  imageInput,
  sha256InPieces,
} from '@lockstep/shared';
import { describeModel, type ModelDescription } from '../common/describe-model.ts';
import { refuseOtherFlags } from '../common/flags.ts';
import { encodeGrid } from '../common/grid.ts';
import type { CommandContext, Evaluation, TypedFlags } from '../common/output-kind.ts';
import type { GenerateResult, TrainedModel } from '../common/trained-model.ts';
import { type ReportImage, type Score, scoreTitle } from '../common/report.ts';
import { asRows, rowAt, type Rows } from '../scores/distances.ts';
import { type ClassifierFacts, classifierScores, readClassifier } from './classifier-scores.ts';
import { evaluateFlags } from './flags.ts';
import { type ImageLayout, imageLayout } from './layout.ts';
import { type ImageSets, type PixelScores, pixelScores } from './pixel-scores.ts';
import { reportQuality } from './quality-scores.ts';
import {
  fewestFeatureImages,
  mostFeatureImages,
  readResNet,
  type ResNet,
  resnetScores,
} from './resnet-scores.ts';

/** The most training images that are compared with: as many as MNIST has, which fit into memory. */
const maximumTraining = 60_000;
const defaultCount = 10_000;

type Flags = TypedFlags<typeof evaluateFlags>;

/** The fields of evaluation.json that say how the scores came about. */
interface EvaluationFacts extends ModelDescription {
  readonly samples: number;
  readonly seed: number;
  readonly classifier: ClassifierFacts | undefined;
  readonly features: ResNet['facts'] | undefined;
  readonly backend: string;
  readonly samplesSha256: string;
}

export async function evaluateImages(context: CommandContext, flags: Flags): Promise<Evaluation> {
  const { model, seed, log } = context;
  refuseOtherFlags(flags, Object.keys(evaluateFlags), (name) =>
    name === 'target'
      ? 'applies only to synthetic tables, but this run generates images'
      : 'does not apply to images',
  );
  const { shape } = imageLayout(model, 1);
  const classifier =
    flags.classifier === undefined
      ? undefined
      : await readClassifier(flags.classifier, shape, context);
  // Real images are read first, since generating may take long, and there may be no test split.
  log.info(`Reading the images to compare with: ${model.dataset.source}.`);
  const real = await readRealImages(
    context,
    flags.test ?? evaluateFlags.test.default,
    classifier !== undefined,
  );
  const resnet = await chooseResNet(flags, real, context);
  const { count = real.test === undefined ? mostFeatureImages : defaultCount } = flags;
  const layout = imageLayout(model, count);
  log.info(
    `Generating ${count} images with ${model.recipe.name} after step ${model.step}, seed ${seed}.`,
  );
  const generated = await model.generate({
    count,
    sampleSeed: seed,
    pictureClass: defaultCondition(model.recipe),
  });
  const sets: ImageSets = { ...real, samples: normalizePixels(layout, generated), shape };
  const classified =
    classifier && (await classifierScores(classifier, { ...sets, test: real.test! }, log));
  const { scores: ofPixels, neighbours } = await pixelScores(sets, log);
  const ofResNet =
    resnet && (await resnetScores(resnet, sets, generated.backend as BackendChoice, log));
  const ofQuality = model.scoreQuality && reportQuality(await model.scoreQuality());
  const scores = [ofPixels, classified?.scores, ofResNet, ofQuality].flatMap((each) => each ?? []);
  const facts: EvaluationFacts = {
    ...(await describeModel(model)),
    samples: count,
    seed,
    classifier: classified?.facts,
    features: resnet?.facts,
    backend: generated.backend,
    samplesSha256: await sha256InPieces(littleEndianBytes(generated.values)),
  };
  const images = [
    ...(await drawSamples(layout, generated, sets, neighbours)),
    await drawInterpolations(context, layout),
  ];
  return {
    results: { ...facts, scores, neighbours },
    page: { title: `Evaluation of ${model.runId}`, facts: listFacts(facts), scores, images },
    summary: scores.map(formatScore),
  };
}

function formatScore({ value, standardError, unit, ...score }: Score): string {
  const error = standardError === undefined ? '' : ` +- ${standardError.toPrecision(2)}`;
  return `${scoreTitle(score)}: ${value.toPrecision(5)}${error} ${unit}`;
}

/** Scales the pixels of generated images to [0, 1]. */
function normalizePixels(
  { range: [low, high], count }: ImageLayout,
  { values: images }: GenerateResult,
): Rows {
  return asRows(
    images.map((value) => (value - low) / (high - low)),
    images.length / count,
  );
}

type RealImages = Pick<ImageSets, 'training' | 'test'>;

/**
 * Returns the ResNet that scores the run, if any. If the default one cannot be read, as without a
 * network, it warns, and the other scores are still computed.
 */
async function chooseResNet(
  { features, classifier }: Flags,
  real: RealImages,
  { model, log }: CommandContext,
): Promise<ResNet | undefined> {
  if (features === 'none' || (features === undefined && classifier !== undefined)) return undefined;
  try {
    if (real.training.count < fewestFeatureImages)
      throw new LockstepError(
        'data-invalid',
        `FID needs ${fewestFeatureImages} training images, and the run has ${real.training.count}.`,
      );
    return await readResNet(features, Object.values(model.settings.bases ?? {}), log);
  } catch (error) {
    if (!(error instanceof LockstepError) || features !== undefined || real.test === undefined)
      throw error;
    log.warn(
      `${error.message} FID, KID, precision and recall are left out; --features none skips them without this warning.`,
    );
    return undefined;
  }
}

async function readRealImages(
  { model, log }: CommandContext,
  most: number,
  needsTest: boolean,
): Promise<RealImages> {
  const { recipe, dataset, dataRequest: request } = model;
  const input = imageInput(recipe)!;
  const field = fieldOf(input, dataset)!;
  const open = (split: 'train' | 'test'): Promise<Dataset> => loadDataset({ ...request, split });
  const heldOut = await open('test').catch((error: unknown) =>
    withoutTestSplit(error, model, needsTest, log),
  );
  const test = heldOut && { test: readPixels(heldOut, 'test', field, input, most) };
  return {
    training: readPixels(await open('train'), 'train', field, input, maximumTraining),
    ...test,
  };
}

function withoutTestSplit(
  error: unknown,
  { dataRequest, dataDecisions }: TrainedModel,
  isNeeded: boolean,
  log: Logger,
): undefined {
  if (!(error instanceof LockstepError)) throw error;
  const isLearned = dataDecisions?.spec?.hasLearnedTest === true;
  if (dataRequest.holdOut !== undefined && !isLearned) throw error;
  const sentence = isLearned
    ? error.message
    : `${error.message} A run keeps the samples that it began with, so --hold-out needs a new run.`;
  if (isNeeded) throw new LockstepError(error.code, sentence, { cause: error });
  log.info(`${sentence} The scores that need a test split are left out.`);
}

/** Reads the first images of a data set, which it closes, and scales their pixels to [0, 1]. */
function readPixels(
  dataset: Dataset,
  split: string,
  field: Field,
  input: DataInput,
  maximum: number,
): Rows {
  try {
    if (
      dataset.fields.every(
        ({ name, shape }) => name !== field.name || shape.join() !== field.shape.join(),
      )
    )
      throw new LockstepError(
        'data-invalid',
        `${dataset.source}: the ${split} split has no field '${field.name}' of shape [${field.shape.join(', ')}], as the run has. Give the data of the run with --data.`,
      );
    const ids = Uint32Array.from({ length: Math.min(maximum, dataset.count) }, (_, id) => id);
    const bytes = new Uint8Array(ids.length * input.rowBytes);
    readAs(dataset, field, input, ids, bytes);
    const values = new Float32Array(bytes.length);
    // Half a second for MNIST; Float32Array.from(bytes, ...) takes a quarter of a minute.
    for (let index = 0; index < bytes.length; index += 1) values[index] = bytes[index]! / 255;
    return asRows(values, input.rowBytes);
  } finally {
    dataset.close();
  }
}

function listFacts({ classifier, ...facts }: EvaluationFacts): (readonly [string, string])[] {
  const hashes = (weightsSha256: Readonly<Record<string, string>>): string =>
    Object.entries(weightsSha256)
      .map(([network, hash]) => `${network} ${hash}`)
      .join(', ');
  const judge =
    classifier &&
    `${classifier.runId}, step ${classifier.step}, SHA-256 of its weights: ${hashes(classifier.weightsSha256)}`;
  return [
    ['Recipe', `${facts.recipe}, step ${facts.step}`],
    ['Weights, SHA-256', hashes(facts.weightsSha256)],
    ['Classifier', judge ?? 'none'],
    [
      'Features',
      facts.features === undefined
        ? 'none'
        : `${facts.features.source}, SHA-256 ${facts.features.sha256}`,
    ],
    ['Data', `${facts.dataset}, SHA-256 ${facts.datasetSha256}`],
    ['Images', `${facts.samples}, seed ${facts.seed}, generated on ${facts.backend}`],
  ];
}

async function drawInterpolations(
  { model, seed }: CommandContext,
  { shape, range, gridCount: count }: ImageLayout,
): Promise<ReportImage> {
  const { values: images } = await model.generate({
    count,
    sampleSeed: seed,
    interpolates: true,
  });
  return {
    title: 'Interpolations in latent space',
    caption:
      'Each row goes from one point of the latent space to another in equal steps. Images that change little by little show that the model has learned more than single images.',
    png: await encodeGrid(images, { count, shape, range, columns: gridColumns }),
  };
}

const reportColumns = 16;
const reportImages = 128;

async function drawSamples(
  { shape, range, count: all }: ImageLayout,
  { values: images }: GenerateResult,
  { samples, training }: ImageSets,
  neighbours: PixelScores['neighbours'],
): Promise<ReportImage[]> {
  const { width } = samples;
  const count = Math.min(reportImages, all);
  const grid = await encodeGrid(images.subarray(0, count * width), {
    count,
    shape,
    range,
    columns: reportColumns,
  });
  const pairs = neighbours.slice(0, reportColumns);
  const rows = [
    ...pairs.map(({ sample }) => rowAt(samples, sample)),
    ...pairs.map((pair) => rowAt(training, pair.training)),
  ];
  const neighbourGrid = await encodeGrid(joinRows(rows), {
    count: 2 * pairs.length,
    shape,
    range: [0, 1],
    columns: pairs.length,
  });
  return [
    { title: 'Images of the model', caption: `The first ${count}, not chosen.`, png: grid },
    {
      title: 'Nearest training images',
      caption:
        'Above: images of the model that lie nearest to a training image. Below: that training image. Equal pairs would mean that the model has memorised.',
      png: neighbourGrid,
    },
  ];
}
