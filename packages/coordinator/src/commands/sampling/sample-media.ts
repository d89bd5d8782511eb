/** `coordinator sample` for music, sound and video. */
import { type RecipeMedium, type Start, UnusableSource } from '@lockstep/data';
import {
  gridPictures,
  LockstepError,
  type Log,
  maximumPrompt,
  type Recipe,
  textGenerator,
} from '@lockstep/shared';
import { encodeDrawings, previewOf } from '../../reporting/media.ts';
import type { GenerateRequest } from '../trained/generate.ts';
import { copiesAmong } from '../trained/media-data.ts';
import type { TrainedRun } from '../trained/trained-run.ts';
import { type Files, numberOf } from './sample-files.ts';
import { inName, stemInName } from './suffix.ts';
import { wantedOf } from './wanted.ts';

/** The options that were typed. */
interface Asked {
  readonly count?: number | undefined;
  readonly class?: string | undefined;
  readonly from?: string | undefined;
  readonly mask?: string | undefined;
  readonly strength?: number | undefined;
  readonly temperature?: number | undefined;
  readonly topK?: number | undefined;
  readonly topP?: number | undefined;
  readonly length?: number | undefined;
}

const usualSequences = 4;

/** The options of `sample` that apply to a recipe of media, beside those for all samples. */
export async function optionsOfMedia(
  recipe: Recipe,
  { medium }: RecipeMedium,
): Promise<readonly (keyof Asked)[]> {
  const canStart = (await medium.loadReader()).startFrom !== undefined;
  if (textGenerator(recipe) !== undefined)
    return ['temperature', 'topK', 'topP', 'length', ...(canStart ? (['from'] as const) : [])];
  return canStart && recipe.edit !== undefined ? ['class', 'from', 'mask', 'strength'] : ['class'];
}

export async function mediaSamplesOf(run: TrainedRun, media: RecipeMedium, asked: Asked, log: Log) {
  const { recipe } = run.prepared;
  const { from, mask, class: className } = asked;
  const start = await startOf(media, asked, log);
  const { request, prompt } =
    textGenerator(recipe) === undefined
      ? levelsRequest(recipe, asked, start, log)
      : tokensRequest(recipe, media, asked, start);
  const names = [
    className && inName(className),
    from && `from-${stemInName(from)}`,
    mask && `mask-${stemInName(mask)}`,
  ];
  async function* files(generated: Float32Array): Files {
    const samples = media.samplesIn(generated, request.count, prompt);
    for (const [index, sample] of samples.entries()) {
      const { ending, bytes } = await media.medium.encode(sample, media.format);
      yield [`${numberOf(index, samples.length)}.${ending}`, bytes];
      yield [`${numberOf(index, samples.length)}.png`, await encodeDrawings(media, [sample])];
    }
    const preview = await previewOf(media, samples);
    yield [`all.${preview.ending}`, preview.bytes];
    yield ['all.png', await encodeDrawings(media, samples.slice(0, mostInGrid))];
    // What was given to start from may well be training data.
    const own =
      start === undefined
        ? samples
        : prompt === undefined
          ? []
          : media.samplesIn(generated, request.count);
    const copies =
      own.length === 0 ? undefined : await copiesAmong(own, media, run).catch(unchecked);
    if (copies !== undefined) log.warn(copies);
  }
  return { request, files, suffix: names.filter(Boolean).join('-') || undefined };
}

const mostInGrid = 256;

function unchecked(error: unknown): string {
  if (!(error instanceof LockstepError)) throw error;
  return `The samples are not checked for copies of the training data. ${error.message}`;
}

async function startOf(
  { medium, format }: RecipeMedium,
  { from, mask, strength }: Asked,
  log: Log,
): Promise<Start | undefined> {
  if (from === undefined && (mask ?? strength) === undefined) return undefined;
  if (from === undefined)
    throw new LockstepError(
      'usage',
      `--${mask === undefined ? 'strength' : 'mask'} needs a ${medium.nouns.sample} to start from: add --from FILE.`,
    );
  const remarks = new Set<string>();
  try {
    const start = await (
      await medium.loadReader()
    ).startFrom!({ from, mask }, format, (predicate) => remarks.add(predicate));
    for (const predicate of remarks)
      log.info(`${from} is read as those ${medium.nouns.source}s that ${predicate}.`);
    return start;
  } catch (cause) {
    if (!(cause instanceof UnusableSource)) throw cause;
    throw new LockstepError(
      'data-invalid',
      `${from} cannot be used: ${cause.message}. Give --from another file.`,
      { cause },
    );
  }
}

interface Requested {
  readonly request: GenerateRequest;
  /** All tokens before the generated ones. The model sees the last of them. */
  readonly prompt?: readonly number[];
}

function tokensRequest(
  recipe: Recipe,
  { medium, format }: RecipeMedium,
  asked: Asked,
  start: Start | undefined,
): Requested {
  const usual = medium.tokensOf!(format);
  const {
    count = usualSequences,
    temperature = usual.temperature,
    topK = usual.topK,
    topP = usual.topP,
    length = usual.length,
  } = asked;
  const prompt = start === undefined ? usual.prompt : Array.from(start.sample);
  const seen = prompt.slice(-Math.min(textGenerator(recipe)!.context, maximumPrompt));
  // A length that was asked for is meant: the model may not end the sample earlier.
  const minLength = asked.length ?? usual.minLength ?? 0;
  return {
    request: {
      count,
      writing: {
        ...usual,
        prompt: seen,
        temperature,
        topK,
        length,
        minLength,
        ...(topP !== undefined && { topP }),
      },
    },
    prompt,
  };
}

function levelsRequest(
  recipe: Recipe,
  asked: Asked,
  start: Start | undefined,
  log: Log,
): Requested {
  const pictureClass = wantedOf(recipe, { class: asked.class, prompt: undefined }, log);
  // Of all classes, as many as the run's grids have.
  const {
    count = start === undefined && pictureClass === undefined ? gridPictures(recipe) : 8,
    strength = 1,
  } = asked;
  if (start === undefined) return { request: { count, pictureClass } };
  return {
    request: {
      count,
      pictureClass,
      strength,
      samples: Uint8Array.from([...Array.from(start.sample), ...start.mask!], Math.round),
    },
  };
}
