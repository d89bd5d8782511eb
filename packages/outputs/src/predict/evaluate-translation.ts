/** `coordinator evaluate` for image-to-image translation: whole test images against their targets. */
import { counted, type Dataset, loadDataset, type PixelImage } from '@lockstep/data';
import { LockstepError, type Tf, translationsOf } from '@lockstep/shared';
import { describeModel } from '../common/describe-model.ts';
import { refuseOtherFlags } from '../common/flags.ts';
import type { Evaluation } from '../common/output-kind.ts';
import type { ReportImage, Score } from '../common/report.ts';
import type { StoredRun } from '../common/stored-run.ts';
import { compareImages, type ImageScores } from '../scores/compare-images.ts';
import { convertLike, cropMiddle, encodeRows, readImage } from '../translation/comparison.ts';
import { loadTranslator, type Translator } from './translator.ts';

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

/** `flags.count`: the most images that are scored. Throws `data-invalid` without test pairs. */
export async function evaluateTranslation(
  tf: Tf,
  run: StoredRun,
  flags: { readonly count?: number },
  onProgress: (share: number) => void,
): Promise<Evaluation> {
  refuseOtherFlags(flags, [], () => 'is not for a model that translates images');
  const dataset = await loadDataset({ ...run.dataRequest, split: 'test' });
  try {
    if (dataset.isUnpaired)
      throw new LockstepError(
        'data-invalid',
        `The test split of ${dataset.source} has no targets to compare with. Give the test images of both sides the same file names, or look at the results of coordinator predict.`,
      );
    const count = Math.min(flags.count ?? Infinity, dataset.count);
    const translations = translationsOf(run.recipe);
    const directions = [];
    for (const [index, translation] of translations.entries()) {
      const translator = await loadTranslator(tf, run, translation);
      const progress = (share: number): void => onProgress((index + share) / translations.length);
      const scored = await score(translator, dataset, count, progress).finally(translator.dispose);
      const title = `${translation.input.name} to ${translation.target.name}`;
      directions.push({ name: translation.name, title, ...scored });
    }
    const model = await describeModel(run);
    return {
      results: {
        ...model,
        count,
        scores: Object.fromEntries(directions.map(({ name, scores }) => [name, scores])),
      },
      page: {
        title: `Evaluation of ${run.runId}`,
        facts: [
          ['Model', `${model.recipe} after step ${model.step}`],
          ['Data', `${counted(count, 'test image')}: ${dataset.source}`],
        ],
        scores: directions.flatMap(({ title, scores }) => listScores(title, scores)),
        images: directions.map(({ title, png }): ReportImage => ({
          title,
          caption: 'The first test images: inputs, outputs and targets.',
          png,
        })),
      },
      summary: directions.map(({ title, scores }) =>
        summarize(`${title}, ${counted(count, 'test image')}`, scores),
      ),
    };
  } finally {
    dataset.close();
  }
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
    const [input, output] = [convertLike(given, target), convertLike(translated, target)];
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

function listScores(title: string, scores: Scores): Score[] {
  return names.flatMap((key) => {
    const [name, unit, method, source] = methods[key];
    const [output, input] = [scores.output[key], scores.input[key]];
    if (output === undefined || input === undefined) return [];
    const baseline = 'The same score without the model, which the model has to beat.';
    return [
      { name, label: title, value: output, unit, method, source },
      { name, label: 'unchanged input', value: input, unit, method: baseline, source: '' },
    ];
  });
}

function summarize(title: string, { output, input }: Scores): string {
  const parts = [
    `mean absolute error ${output.mae.toFixed(4)} (unchanged input: ${input.mae.toFixed(4)})`,
    `PSNR ${output.psnr.toFixed(2)} dB (${input.psnr.toFixed(2)})`,
    ...(output.ssim === undefined
      ? []
      : [`SSIM ${output.ssim.toFixed(3)} (${input.ssim!.toFixed(3)})`]),
  ];
  return `${title}: ${parts.join(', ')}.`;
}
