/**
 * `coordinator evaluate`: scores of what a trained model draws, as evaluation.json and report.html.
 * The same seed gives the same digits.
 */
import { join } from 'node:path';
import {
  type BackendChoice,
  type DataInput,
  filePath,
  gridColumns,
  LockstepError,
  type Log,
  makeDirectory,
  type OptionTable,
  pictureInput,
  readOptions,
  text,
  type ValuesOf,
  whole,
  writeFileAtomically,
} from '@lockstep/shared';
import {
  type Dataset,
  type Field,
  fieldOf,
  generatedMedium,
  openDataset,
  readAs,
} from '@lockstep/data';
import { resnetBase } from '@lockstep/models';
import { optionTable } from '../../options/option-table.ts';
import { encodeGrid } from '../../reporting/grid.ts';
import { hashesOf, trainedNetworks } from '../../storage/run/results.ts';
import { flatSha256 } from '../../storage/run/summary.ts';
import { type Rows, rowsOf } from './scores/distances.ts';
import { type ClassifierFacts, classifierScores, readClassifier } from './classifier-scores.ts';
import type { Generated } from '../trained/generate.ts';
import {
  samplingTable,
  type Layout,
  layoutOf,
  type Trained,
  withTrained,
} from '../trained/with-trained.ts';
import { type Compared, type PixelScores, pixelScores, titleOf } from './pixel-scores.ts';
import { type ReportPicture, renderReport } from './report.ts';
import {
  fewestFeatureImages,
  mostFeatureImages,
  readResNet,
  type ResNet,
  resnetScores,
} from './resnet-scores.ts';
import { evaluateMedia } from './evaluate-media.ts';
import { evaluateRows } from './tables/evaluate-table.ts';
import type { TrainedRun } from '../trained/trained-run.ts';

/**
 * The most training pictures with which the model's are compared: as many as MNIST has, which fit
 * into memory.
 */
const maximumTraining = 60_000;

const usualCount = 10_000;
const usualFeatures = resnetBase().from!;

const evaluateTable = {
  ...samplingTable,
  data: {
    ...optionTable.data,
    defaultDescription: 'where the run had it',
    describe: 'Where the data of the run is now, if it has moved',
  },
  count: {
    defaultDescription: `${usualCount}, or ${mostFeatureImages} without a test split, and fewer of media`,
    describe: 'Number of samples to generate and compare',
    check: whole(64, 50_000),
  },
  test: {
    default: 10_000,
    describe: 'Most images of the test split to compare with',
    check: whole(1, 1_000_000),
  },
  target: {
    defaultDescription: 'the last',
    describe: 'For a table: the column that a classifier learns',
    placeholder: 'COLUMN',
    check: text,
  },
  features: {
    defaultDescription: `${usualFeatures}, or none with --classifier`,
    describe:
      'Pretrained ResNet for FID, KID, precision and recall: hf:OWNER/NAME, a folder, or none',
    placeholder: 'PLACE',
    check: text,
  },
  classifier: {
    defaultDescription: 'no such scores',
    describe:
      'Run directory of a classifier, for FID-like scores in its features (--recipe classifier trains one for MNIST)',
    check: filePath,
  },
} as const satisfies OptionTable;

const usage = {
  name: 'coordinator evaluate',
  purpose:
    'Scores the images, the table, the music, the sound or the video that a trained model generates: evaluation.json, and report.html with how each score was computed.',
  examples: [['coordinator evaluate --run-dir runs/mine', 'scores of the newest checkpoint']],
} as const;

export async function evaluate(argv: readonly string[]): Promise<number> {
  const options = await readOptions(argv, evaluateTable, usage);
  const { seed } = options;
  return withTrained({ ...options, readsData: true }, (trained) => {
    const { run } = trained;
    if (run.prepared.recipe.columns !== undefined)
      return evaluateRows(trained, {
        seed,
        count: options.count ?? usualCount,
        target: options.target,
      });
    const media = generatedMedium(run.prepared.recipe);
    const other = (['target', 'features', 'classifier'] as const).find(
      (name) => options[name] !== undefined,
    );
    if (media !== undefined && other !== undefined)
      throw new LockstepError('usage', `--${other} is not for ${media.medium.kind}. Drop it.`);
    return media === undefined
      ? evaluateImages(trained, options)
      : evaluateMedia(trained, media, { seed, count: options.count });
  });
}

async function evaluateImages(
  trained: Trained,
  options: ValuesOf<typeof evaluateTable>,
): Promise<void> {
  const { run, log, generate, directoryIn } = trained;
  const { seed } = options;
  const { shape } = layoutOf(run, 1);
  if (options.target !== undefined)
    throw new LockstepError(
      'usage',
      '--target is for synthetic tables, and this run generates images. Drop it.',
    );
  const classifier =
    options.classifier === undefined
      ? undefined
      : await readClassifier(options.classifier, shape, log);
  // First, since drawing may take long, and there may be no test split.
  log.info(`Reading the images to compare with: ${run.prepared.dataset.source}.`);
  const real = await realPictures(trained, options.test, classifier !== undefined);
  const resnet = await resnetFor(options, real, trained);
  const { count = real.test === undefined ? mostFeatureImages : usualCount } = options;
  const layout = layoutOf(run, count);
  log.info(
    `Generating ${count} images with ${run.prepared.recipe.name} after step ${run.checkpoint.cursor.step}, seed ${seed}.`,
  );
  const generated = await generate({ count, pictureSet: seed });
  const compared: Compared = { ...real, samples: samplesOf(layout, generated), shape };
  const classified =
    classifier && (await classifierScores(classifier, { ...compared, test: real.test! }, trained));
  const { scores: ofPixels, neighbours } = await pixelScores(compared, log);
  const ofResNet =
    resnet && (await resnetScores(resnet, compared, generated.backend as BackendChoice, log));
  const scores = [...ofPixels, ...(classified?.scores ?? []), ...(ofResNet ?? [])];
  const facts = await factsOf(trained, generated, {
    samples: count,
    seed,
    classifier: classified?.facts,
    features: resnet?.facts,
  });
  const directory = directoryIn('evaluation');
  await makeDirectory(directory);
  await writeFileAtomically(
    join(directory, 'evaluation.json'),
    `${JSON.stringify({ ...facts, scores, neighbours }, undefined, 2)}\n`,
  );
  const pictures = [
    ...(await picturesOf(layout, generated, compared, neighbours)),
    await interpolations(trained, layout, seed),
  ];
  const report = renderReport({
    title: `Evaluation of ${facts.runId}`,
    facts: shown(facts),
    scores,
    pictures,
  });
  await writeFileAtomically(join(directory, 'report.html'), report);
  for (const { value, standardError, unit, ...score } of scores)
    log.info(
      `${titleOf(score)}: ${value.toPrecision(5)}${standardError === undefined ? '' : ` +- ${standardError.toPrecision(2)}`} ${unit}`,
    );
  log.info(`Report: ${join(directory, 'report.html')}`);
}

/** Pictures of the model, with pixels in [0, 1]. */
function samplesOf({ range: [low, high], count }: Layout, { values: pictures }: Generated): Rows {
  return rowsOf(
    pictures.map((value) => (value - low) / (high - low)),
    pictures.length / count,
  );
}

type Real = Pick<Compared, 'training' | 'test'>;

/**
 * The ResNet that scores the run, if any. Where the usual one cannot be had, as without a network,
 * the other scores are still given.
 */
async function resnetFor(
  { features, classifier }: ValuesOf<typeof evaluateTable>,
  real: Real,
  { run, log }: Trained,
): Promise<ResNet | undefined> {
  const place = features ?? (classifier === undefined ? usualFeatures : 'none');
  if (place === 'none') return undefined;
  try {
    if (real.training.count < fewestFeatureImages)
      throw new LockstepError(
        'data-invalid',
        `FID needs ${fewestFeatureImages} training images, and the run has ${real.training.count}.`,
      );
    const resnet = await readResNet(place, log);
    if (
      Object.values(run.prepared.plan.run.bases ?? {}).some(
        ({ sha256 }) => sha256 === resnet.facts.sha256,
      )
    )
      log.warn(
        `The model was trained against ${place}, which flatters it. For a fairer score, add --features hf:timm/resnet50.a1_in1k.`,
      );
    return resnet;
  } catch (error) {
    if (!(error instanceof LockstepError) || features !== undefined || real.test === undefined)
      throw error;
    log.warn(
      `${error.message} FID, KID, precision and recall are left out; --features none does not try.`,
    );
    return undefined;
  }
}

async function realPictures(
  { run, log }: Trained,
  most: number,
  needsTest: boolean,
): Promise<Real> {
  const { recipe, dataset } = run.prepared;
  const { request } = run.prepared.plan;
  const input = pictureInput(recipe)!;
  const field = fieldOf(input, dataset)!;
  const open = (split: 'train' | 'test'): Promise<Dataset> => openDataset({ ...request, split });
  const heldOut = await open('test').catch((error: unknown) =>
    withoutTestSplit(error, run, needsTest, log),
  );
  const test = heldOut && { test: pixelsOf(heldOut, 'test', field, input, most) };
  return {
    training: pixelsOf(await open('train'), 'train', field, input, maximumTraining),
    ...test,
  };
}

function withoutTestSplit(
  error: unknown,
  { options }: TrainedRun,
  isNeeded: boolean,
  log: Log,
): undefined {
  if (!(error instanceof LockstepError) || options.holdOut !== undefined) throw error;
  const sentence = `${error.message} A run keeps the samples that it began with, so --hold-out takes a new one.`;
  if (isNeeded) throw new LockstepError(error.code, sentence, { cause: error });
  log.info(`${sentence} The scores that need a test split are left out.`);
}

/** Reads the first pictures of a data set, which it closes, and scales their pixels to [0, 1]. */
function pixelsOf(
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
    return rowsOf(values, input.rowBytes);
  } finally {
    dataset.close();
  }
}

async function factsOf(
  { run: { checkpoint, prepared } }: Trained,
  { values: pictures, backend }: Generated,
  given: {
    readonly samples: number;
    readonly seed: number;
    readonly classifier: ClassifierFacts | undefined;
    readonly features: ResNet['facts'] | undefined;
  },
) {
  return {
    runId: checkpoint.runId,
    recipe: prepared.recipe.name,
    step: checkpoint.cursor.step,
    ...(await hashesOf(trainedNetworks(checkpoint))),
    dataset: prepared.dataset.source,
    datasetSha256: prepared.dataset.sha256,
    ...given,
    backend,
    samplesSha256: await flatSha256(pictures),
  };
}

function shown({
  classifier,
  ...facts
}: Awaited<ReturnType<typeof factsOf>>): (readonly [string, string])[] {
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

async function interpolations(
  { generate }: Trained,
  { shape, range, gridCount: count }: Layout,
  seed: number,
): Promise<ReportPicture> {
  const { values: pictures } = await generate({ count, pictureSet: seed, interpolates: true });
  return {
    title: 'Interpolations in latent space',
    caption:
      'Each row goes from one point of the latent space to another in equal steps. Images that change little by little show that the model has learned more than single images.',
    png: await encodeGrid(pictures, { count, shape, range, columns: gridColumns }),
  };
}

const reportColumns = 16;
const reportPictures = 128;

async function picturesOf(
  { shape, range, count: all }: Layout,
  { values: pictures }: Generated,
  { samples, training }: Compared,
  neighbours: PixelScores['neighbours'],
): Promise<ReportPicture[]> {
  const { width } = samples;
  const count = Math.min(reportPictures, all);
  const grid = await encodeGrid(pictures.subarray(0, count * width), {
    count,
    shape,
    range,
    columns: reportColumns,
  });
  const pairs = neighbours.slice(0, reportColumns);
  const rowAt = ({ values }: Rows, index: number): Float32Array =>
    values.subarray(index * width, (index + 1) * width);
  const rows = [
    ...pairs.map(({ sample }) => rowAt(samples, sample)),
    ...pairs.map((pair) => rowAt(training, pair.training)),
  ];
  const both = new Float32Array(rows.length * width);
  for (const [index, row] of rows.entries()) both.set(row, index * width);
  const neighbourGrid = await encodeGrid(both, {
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
