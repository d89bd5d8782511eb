/** `coordinator evaluate` for image-to-image translation: whole test images against their targets. */
import { counted, type Dataset, loadDataset, type PixelImage } from '@lockstep/data/core';
import { loadTestPairs, type TestPairFlags } from '@lockstep/data/pairs';
import {
  LockstepError,
  type Logger,
  silentLogger,
  type Tf,
  translationsOf,
} from '@lockstep/shared';
import { describeModel } from '../common/describe-model.ts';
import { refuseOtherFlags } from '../common/flags.ts';
import type { Evaluation } from '../common/output-kind.ts';
import type { ReportImage, Score } from '../common/report.ts';
import type { StoredRun } from '../common/stored-run.ts';
import { compareImages, type ImageScores } from '../scores/compare-images.ts';
import { enlargeBicubic } from '../tiles/bicubic.ts';
import { convertLike, cropMiddle, encodeRows, readImage } from '../common/image-rows.ts';
import { describeScaling } from '../predict/preparation.ts';
import { loadTranslator, type Translator } from '../predict/translator.ts';

type Scores = Record<'output' | 'input', ImageScores>;

const shown = { count: 8, side: 256 };
const methods = {
  mae: ['Mean absolute error', '', 'Of all pixels, which go from 0 to 1. Lower is better.', ''],
  psnr: ['PSNR', 'dB', 'Peak signal-to-noise ratio, the mean of all images. Higher is better.', ''],
  ssim: [
    'SSIM',
    '',
    'Structural similarity in Gaussian windows of 11 x 11 pixels, the mean of all channels. 1 for equal images.',
    'Wang, Bovik, Sheikh and Simoncelli 2004',
  ],
} as const;
const names = Object.keys(methods) as (keyof ImageScores)[];

interface ScoringOptions extends TestPairFlags {
  readonly memoryBytes?: number | undefined;
  readonly log?: Logger;
}

/** `flags.count`: the most images that are scored. Throws `data-invalid` without test pairs. */
export async function evaluateTranslation(
  tf: Tf,
  run: StoredRun,
  flags: { readonly count?: number | undefined },
  onProgress: (share: number) => void,
  { memoryBytes, log = silentLogger, ...pairFlags }: ScoringOptions = {},
): Promise<Evaluation> {
  refuseOtherFlags(flags, [], () => 'is not for a model that translates images');
  const translators: Translator[] = [];
  let dataset: Dataset | undefined;
  try {
    for (const translation of translationsOf(run.recipe))
      translators.push(await loadTranslator(tf, run, translation, { memoryBytes, warn: log.warn }));
    const [
      {
        size,
        translation: { scale },
      },
    ] = translators as [Translator];
    dataset = await openTestPairs(run, translators[0]!, pairFlags, log);
    if (dataset.isUnpaired)
      throw new LockstepError(
        'data-invalid',
        `The test split of ${dataset.source} has no targets to compare with. Give --data a folder of pairs with the same file names, or look at the results of coordinator predict.`,
      );
    const count = Math.min(flags.count ?? Infinity, dataset.count);
    const images = `${counted(count, 'test image')}${size === undefined ? '' : `, ${describeScaling(size)}`}`;
    const baseline = scale === 1 ? 'unchanged input' : 'bicubic scaling';
    const directions = [];
    for (const [index, translator] of translators.entries()) {
      const { name, input, target } = translator.translation;
      const progress = (share: number): void => onProgress((index + share) / translators.length);
      const scored = await score(translator, dataset, count, progress);
      directions.push({ name, title: `${input.name} to ${target.name}`, ...scored });
    }
    const model = await describeModel(run);
    return {
      results: {
        ...model,
        dataset: dataset.source,
        count,
        baseline,
        scores: Object.fromEntries(directions.map(({ name, scores }) => [name, scores])),
      },
      page: {
        title: `Evaluation of ${run.runId}`,
        facts: [
          ['Model', `${model.recipe} after step ${model.step}`],
          ['Data', `${images}: ${dataset.source}`],
        ],
        scores: directions.flatMap(({ title, scores }) => listScores(title, baseline, scores)),
        images: directions.map(({ title, png }): ReportImage => ({
          title,
          caption: 'The first test images: inputs, outputs and targets.',
          png,
        })),
      },
      summary: directions.map(({ title, scores }) =>
        summarize(`${title}, ${images}`, baseline, scores),
      ),
    };
  } finally {
    dataset?.close();
    for (const { dispose } of translators) dispose();
  }
}

/** Inputs get the size that `predict` gives them, and targets that of its results. */
async function openTestPairs(
  { dataRequest: request, dataDecisions: { spec }, dataset: { sha256 } }: StoredRun,
  { size, translation: { input, scale } }: Translator,
  flags: TestPairFlags,
  log: Logger,
): Promise<Dataset> {
  if (spec?.files.kind !== 'pairs') return loadDataset({ ...request, split: 'test' });
  const sizeOf = (field: string): Translator['size'] =>
    field === input.name
      ? size
      : size && { ...size, width: scale * size.width, height: scale * size.height };
  const dataset = await loadTestPairs({ request, spec, sha256, sizeOf }, flags, log.info);
  for (const { isWarning, summary } of flags.data === undefined ? [] : (dataset.decisions ?? []))
    if (isWarning === true) log.warn(summary);
  return dataset;
}

async function score(
  { translation, translate }: Translator,
  dataset: Dataset,
  count: number,
  onProgress: (share: number) => void,
): Promise<{ readonly scores: Scores; readonly png: Buffer }> {
  const all: Scores[] = [];
  const columns: PixelImage[][] = [];
  for (let id = 0; id < count; id += 1) {
    const [given, target] = [translation.input, translation.target].map((field) =>
      readImage(dataset, field, id),
    ) as [PixelImage, PixelImage];
    const translated = await translate(given, (share) => onProgress((id + share) / count));
    const [input, output] = [
      convertLike(enlargeBicubic(given, translation.scale), target),
      convertLike(translated, target),
    ];
    all.push({ output: compareImages(output, target), input: compareImages(input, target) });
    if (id >= shown.count) continue;
    const { height, width } = columns[0]?.[0] ?? target;
    const size = [Math.min(shown.side, height), Math.min(shown.side, width)] as const;
    columns.push([input, output, target].map((image) => cropMiddle(image, ...size)));
  }
  const meanOf = (which: keyof Scores): ImageScores =>
    Object.fromEntries(
      names.flatMap((name) => {
        const values = all.flatMap((each) => each[which][name] ?? []);
        return values.length === 0 ? [] : [[name, values.reduce((a, b) => a + b) / values.length]];
      }),
    ) as never;
  const rows = [0, 1, 2].map((row) => columns.map((column) => column[row]!));
  return {
    scores: { output: meanOf('output'), input: meanOf('input') },
    png: await encodeRows(rows),
  };
}

function listScores(title: string, label: string, scores: Scores): Score[] {
  return names.flatMap((key) => {
    const [name, unit, method, source] = methods[key];
    const [output, input] = [scores.output[key], scores.input[key]];
    if (output === undefined || input === undefined) return [];
    const baseline = 'The same score without the model, which the model has to beat.';
    return [
      { name, label: title, value: output, unit, method, source },
      { name, label, value: input, unit, method: baseline, source: '' },
    ];
  });
}

function summarize(title: string, baseline: string, { output, input }: Scores): string {
  const parts = [
    `mean absolute error ${output.mae.toFixed(4)} (${baseline}: ${input.mae.toFixed(4)})`,
    `PSNR ${output.psnr.toFixed(2)} dB (${input.psnr.toFixed(2)})`,
    ...(output.ssim === undefined
      ? []
      : [`SSIM ${output.ssim.toFixed(3)} (${input.ssim!.toFixed(3)})`]),
  ];
  return `${title}: ${parts.join(', ')}.`;
}
