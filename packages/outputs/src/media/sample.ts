/** `coordinator sample` for music, sound and video. */
import { type Sample, type Start, UnusableSource } from '@lockstep/data/media';
import {
  type GenerateRequest,
  gridPictures,
  LockstepError,
  type Logger,
  maximumPrompt,
  msg,
  option,
  type Recipe,
  textGenerator,
} from '@lockstep/shared';
import { logClassesLeftOut } from '../common/class-coverage.ts';
import { readCondition } from '../common/condition.ts';
import { joinSuffix, padIndex, slugify, slugifyStem } from '../common/file-names.ts';
import { classFlag, decodingFlags, editingFlags, refuseOtherFlags } from '../common/flags.ts';
import type {
  SamplingContext,
  OutputFiles,
  SamplingPlan,
  TypedFlags,
} from '../common/output-kind.ts';
import type { RecipeMedia } from './media-output.ts';
import { encodeDrawings, encodePlayable } from './preview.ts';
import { findCopies } from './splits.ts';

export const sampleFlags = { ...classFlag, ...editingFlags, ...decodingFlags } as const;

type Flags = TypedFlags<typeof sampleFlags>;

const defaultSequences = 4;
const mostInGrid = 256;

export async function planMedia(
  context: SamplingContext,
  media: RecipeMedia,
  flags: Flags,
): Promise<SamplingPlan> {
  const { model, log } = context;
  const { recipe } = model;
  const noun = `${media.medium.nouns.sample}s`;
  const explain = (): string =>
    `does not apply to the ${noun} that the recipe '${recipe.name}' makes`;
  refuseOtherFlags(flags, await listAcceptedFlags(recipe, media), explain);
  const start = await readStart(media, flags, log);
  const { request, prompt } =
    textGenerator(recipe) === undefined
      ? levelsRequest(model, flags, start, log)
      : tokensRequest(recipe, media, flags, start);
  logClassesLeftOut(context, request);
  async function* files(values: Float32Array): OutputFiles {
    const samples = media.samplesIn(values, request.count, prompt);
    yield* mediaFiles(samples, media);
    if (context.isUnlogged === true || model.isWithoutRun === true) return;
    // The file of --from may be training data, so only what was generated after it is checked.
    if (start !== undefined && prompt === undefined) return;
    const generated = start === undefined ? samples : media.samplesIn(values, request.count);
    const warning = await findCopies(generated, media, model).catch(explainUnchecked);
    if (warning !== undefined) log.warn(warning);
  }
  const { from, mask, class: className } = flags;
  const suffix = joinSuffix(
    className && slugify(className),
    from && `from-${slugifyStem(from)}`,
    mask && `mask-${slugifyStem(mask)}`,
  );
  return { noun, request, suffix, files };
}

async function listAcceptedFlags(recipe: Recipe, { medium }: RecipeMedia): Promise<string[]> {
  const canStart = (await medium.loadReader()).startFrom !== undefined;
  if (textGenerator(recipe) !== undefined)
    return [...Object.keys(decodingFlags), ...(canStart ? ['from'] : [])];
  return ['class', ...(canStart && recipe.edit !== undefined ? Object.keys(editingFlags) : [])];
}

/** Yields a file and a drawing of each sample, and then the same for several together. */
async function* mediaFiles(samples: readonly Sample[], media: RecipeMedia): OutputFiles {
  for (const [index, sample] of samples.entries()) {
    const { ending, bytes } = await media.output.encode(sample, media.format);
    yield [`${padIndex(index, samples.length)}.${ending}`, bytes];
    yield [`${padIndex(index, samples.length)}.png`, await encodeDrawings(media, [sample])];
  }
  const { ending, bytes } = await encodePlayable(media, samples);
  yield [`all.${ending}`, bytes];
  yield ['all.png', await encodeDrawings(media, samples.slice(0, mostInGrid))];
}

function explainUnchecked(error: unknown): string {
  if (!(error instanceof LockstepError)) throw error;
  return `The samples are not checked for copies of the training data. ${error.message}`;
}

async function readStart(
  { medium, format }: RecipeMedia,
  { from, mask, strength }: Flags,
  log: Logger,
): Promise<Start | undefined> {
  if (from === undefined && (mask ?? strength) === undefined) return undefined;
  if (from === undefined)
    throw new LockstepError(
      'usage',
      msg`${option(mask === undefined ? 'strength' : 'mask')} needs a ${medium.nouns.sample} to start from: add ${option({ from: 'FILE' })}.`,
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
      msg`${from} cannot be used: ${cause.message}. Give ${option('from')} another file.`,
      { cause },
    );
  }
}

interface MediaRequest {
  readonly request: GenerateRequest;
  /** All tokens before the generated ones. The model sees the last of them. */
  readonly prompt?: readonly number[];
}

function tokensRequest(
  recipe: Recipe,
  { medium, format }: RecipeMedia,
  flags: Flags,
  start: Start | undefined,
): MediaRequest {
  const defaults = medium.tokensOf!(format);
  const {
    count = defaultSequences,
    temperature = defaults.temperature,
    topK = defaults.topK,
    topP = defaults.topP,
    length = defaults.length,
  } = flags;
  const prompt = start === undefined ? defaults.prompt : Array.from(start.sample);
  const seen = prompt.slice(-Math.min(textGenerator(recipe)!.context, maximumPrompt));
  // With --length, the model may not end the sample earlier.
  const minLength = flags.length ?? defaults.minLength ?? 0;
  return {
    request: {
      count,
      writing: {
        ...defaults,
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
  model: SamplingContext['model'],
  flags: Flags,
  start: Start | undefined,
  log: Logger,
): MediaRequest {
  const { recipe } = model;
  const pictureClass = readCondition(recipe, { class: flags.class }, log, model);
  // Without --class or --from, there are as many samples as in the run's previews.
  const {
    count = start === undefined && pictureClass === undefined ? gridPictures(recipe) : 8,
    strength = 1,
  } = flags;
  if (start === undefined) return { request: { count, pictureClass } };
  const samples = Uint8Array.from([...Array.from(start.sample), ...start.mask!], Math.round);
  return { request: { count, pictureClass, input: { call: 'edit', samples, strength } } };
}
