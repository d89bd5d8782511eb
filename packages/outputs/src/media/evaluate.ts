/**
 * `coordinator evaluate` for music, sound and video: each measure of the model's samples beside
 * that of held-out data and of a baseline.
 */
import { conditionOf, conditionRows, type OptionTable, textGenerator } from '@lockstep/shared';
import { describeModel } from '../common/describe-model.ts';
import { refuseOtherFlags } from '../common/flags.ts';
import type { CommandContext, Evaluation, TypedFlags } from '../common/output-kind.ts';
import { playableTypes } from '../common/playable-types.ts';
import { escapeHtml } from '../common/report.ts';
import type { RecipeMedia, Samples } from './media-output.ts';
import { encodeDrawings, encodePlayable } from './preview.ts';
import { findCopies, readSpacedSamples, withSplit } from './splits.ts';

/** The default number of generated samples, for models of tokens and of levels. */
const defaultCounts = { tokens: 32, levels: 320 } as const;
/** The most samples of each split that are compared with. */
const mostReal = 4096;
/** The samples of each set that the report shows. */
const shownSamples = 16;

interface ComparedMeasure {
  readonly name: string;
  readonly unit: string;
  readonly method: string;
  readonly generated: number;
  /** Undefined for a measure that does not apply to these samples. */
  readonly heldOut: number | undefined;
  readonly baseline: number | undefined;
}

export async function evaluateMedia(
  context: CommandContext,
  media: RecipeMedia,
  flags: TypedFlags<OptionTable>,
): Promise<Evaluation> {
  const { model, seed, log } = context;
  refuseOtherFlags(flags, [], () => `does not apply to ${media.medium.kind}`);
  const scores = await media.output.loadScores();
  const read = (split: 'train' | 'test'): Promise<Samples> =>
    withSplit(model, split, (dataset) => readSpacedSamples(dataset, media, mostReal));
  log.info(`Reading the samples to compare with: ${model.dataset.source}.`);
  const training = await read('train');
  const hasHeldOut = model.dataDecisions.spec?.hasLearnedTest !== true;
  if (!hasHeldOut)
    log.info('The training samples stand in for the held-out ones, which are no longer unseen.');
  const references = { training, heldOut: hasHeldOut ? await read('test') : training };
  const { backend, ...generated } = await generateSet(context, media, flags.count);
  log.info('Measuring the generated samples, the held-out ones and a baseline.');
  const baseline = scores.baseline(references, media.format);
  const [ofModel, ...others] = [generated, references.heldOut, baseline].map((set) =>
    scores.measure(set, references, media.format),
  );
  const measures = ofModel!.map(({ value, ...measure }): ComparedMeasure => {
    const [heldOut, ofBaseline] = others.map(
      (all) => all.find(({ name }) => name === measure.name)?.value,
    );
    return {
      ...measure,
      generated: value,
      heldOut: hasHeldOut ? heldOut : undefined,
      baseline: ofBaseline,
    };
  });
  log.info('Looking for copies of the training data.');
  const notice = await findCopies(generated.samples, media, model);
  const samples = generated.samples.length;
  const facts = [
    ['Recipe', `${model.recipe.name}, step ${model.step}`],
    [
      'Data',
      `${model.dataset.source}, ${hasHeldOut ? references.heldOut.samples.length : 'no'} held-out samples`,
    ],
    ['Samples', `${samples}, seed ${seed}, generated on ${backend}`],
    ['Baseline', baseline.name],
  ] as const;
  const sets = Object.entries({
    'Generated, not chosen': generated,
    [hasHeldOut ? 'Held out' : 'Training']: references.heldOut,
    Baseline: baseline,
  });
  const sections = [
    renderMeasures(measures),
    ...(await Promise.all(sets.map(([title, set]) => renderSamples(title, set, media)))),
  ];
  const description = await describeModel(model);
  return {
    results: { notice, ...description, samples, seed, backend, baseline: baseline.name, measures },
    page: {
      title: `Evaluation of ${model.runId}`,
      notice,
      facts,
      scores: [],
      images: [],
      sections,
    },
    summary: [...measures.map(formatMeasure), `The baseline: ${baseline.name}.`],
  };
}

function formatMeasure({ name, unit, generated, heldOut, baseline }: ComparedMeasure): string {
  const value = `${formatValue(generated)} ${unit}`.trim();
  return `${name}: ${value} (held out ${formatValue(heldOut)}, baseline ${formatValue(baseline)})`;
}

async function generateSet(
  { model, seed, log }: CommandContext,
  media: RecipeMedia,
  typedCount: number | undefined,
): Promise<Samples & { backend: string }> {
  const { recipe } = model;
  const writing = textGenerator(recipe) && media.medium.tokensOf!(media.format);
  const count = typedCount ?? defaultCounts[writing === undefined ? 'levels' : 'tokens'];
  log.info(
    `Generating ${count} ${media.medium.nouns.sample}s with ${recipe.name} after step ${model.step}, seed ${seed}.`,
  );
  const { values, backend } = await model.generate({
    count,
    sampleSeed: seed,
    ...(writing && { writing }),
  });
  const [classes = new Int32Array(count)] =
    conditionOf(recipe).classes === undefined ? [] : Object.values(conditionRows(recipe, 0, count));
  return {
    samples: media.samplesIn(values, count, writing?.prompt),
    labels: [...classes],
    backend,
  };
}

const formatValue = (value: number | undefined): string =>
  value === undefined || Number.isNaN(value) ? 'none' : String(Number(value.toPrecision(3)));

function renderMeasures(measures: readonly ComparedMeasure[]): string {
  const rows = measures.map(({ name, unit, method, generated, heldOut, baseline }) => {
    const values = [generated, heldOut, baseline].map(
      (value) => `<td class="value">${formatValue(value)} ${escapeHtml(unit)}</td>`,
    );
    return `<tr><th scope="row">${escapeHtml(name)}</th>${values.join('')}<td>${escapeHtml(method)}</td></tr>`;
  });
  const head =
    '<tr><th>Measure</th><th>Generated</th><th>Held out</th><th>Baseline</th><th>How it was computed</th></tr>';
  return `<h2>Measures</h2>\n<table>${head}\n${rows.join('\n')}</table>`;
}

/** Renders an image and a player of some samples, evenly spaced so that several classes appear. */
async function renderSamples(
  title: string,
  { samples }: Samples,
  media: RecipeMedia,
): Promise<string> {
  const count = Math.min(shownSamples, samples.length);
  const some = Array.from(
    { length: count },
    (_, index) => samples[Math.floor((index * samples.length) / count)]!,
  );
  const address = (type: string, bytes: Uint8Array): string =>
    `data:${type};base64,${Buffer.from(bytes).toString('base64')}`;
  const type = playableTypes[media.output.previewEnding];
  const source = address(type, (await encodePlayable(media, some)).bytes);
  const player = type.startsWith('audio/')
    ? `<audio controls aria-label="${title}" src="${source}"></audio>`
    : `<img alt="${title}, animated" src="${source}">`;
  return `<figure><h2>${title}</h2><img alt="${title}" src="${address('image/png', await encodeDrawings(media, some))}"><br>${player}</figure>`;
}
