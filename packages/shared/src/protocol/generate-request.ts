/**
 * A request to generate samples, and its fields in WORK. A kind of output makes the request, and a
 * worker's `generate` gets it under the same names.
 */
import { z } from 'zod';
import { mostWords } from '../recipe/captions.ts';
import { maximumSources, type Styling } from '../recipe/styles.ts';
import { maximumPrompt, type TextGenerationRequest } from '../text/texts.ts';
import { count, type Draft, flag, listOf, whole } from './message-fields.ts';

/** Most images in one answer: half a gigabyte with the largest images in use. */
export const maximumImages = 2 ** 16;
/** Most tokens of one generated text. */
export const maximumWritten = 2 ** 16;

/** The operations on the styles of generated images (see `Styling`). */
const styling = z
  .object({
    truncation: z.number().min(-2).max(2),
    arrangement: z
      .object({ kind: z.enum(['mix', 'path']), sources: whole.max(maximumSources) })
      .readonly()
      .exactOptional(),
  } satisfies Record<keyof Styling, z.ZodType>)
  .readonly();

/** A request to generate text: its prompt, length and sampling (see `TextGenerationRequest`). */
const writing = z
  .object({
    prompt: z.array(count).min(1).max(maximumPrompt).readonly(),
    length: whole.max(maximumWritten),
    temperature: z.number().min(0),
    topK: whole.exactOptional(),
    topP: z.number().min(0).max(1).exactOptional(),
    end: count.exactOptional(),
    minLength: count.exactOptional(),
    morePrompts: z
      .array(z.array(count).min(1).max(maximumPrompt).readonly())
      .max(8)
      .readonly()
      .exactOptional(),
    stops: z.array(count).max(8).readonly().exactOptional(),
    withBase: z.boolean().exactOptional(),
    streams: z.boolean().exactOptional(),
  } satisfies Record<keyof TextGenerationRequest, z.ZodType>)
  .readonly();

/** The options of a request. One that is added here reaches the worker with no other change. */
const options = z.object({
  /** The seed of the random inputs. 0, the default, gives the samples of the run's previews. */
  sampleSeed: count.exactOptional(),
  /**
   * The class of all samples, or the words of their caption. By default each row of a grid has its
   * own.
   */
  pictureClass: z.union([count, listOf(count, mostWords)]).exactOptional(),
  /** Whether each row of a grid goes gradually from one random input to another. */
  interpolates: flag,
  /** What is done with the styles, for a recipe that has `styles`. */
  styling: styling.exactOptional(),
  /** The prompt and the sampling settings, for a recipe that generates tokens. */
  writing: writing.exactOptional(),
  /** The height and width of the images that `predict` gets, in pixels. */
  imageSize: z.tuple([whole, whole]).readonly().exactOptional(),
});
type Options = Draft<z.infer<typeof options>>;

/** A request to a worker. It calls the recipe's `generate`, unless it has an `input`. */
export interface GenerateRequest extends Options {
  /** How many images, rows or texts to generate, or how many samples to describe. */
  readonly count: number;
  readonly input?: ImagesInput | EditInput | undefined;
  /** Callback for each token of the first text as soon as it is chosen, with `writing.streams`. */
  readonly onToken?: ((token: number, index: number) => void) | undefined;
}

/** The input of the recipe's `describe`, or of a `predict` that returns images. */
interface ImagesInput {
  readonly call: 'describe' | 'predict';
  /** The bytes of images [count, ...shape]. For `predict`, those of `reverse` follow. */
  readonly samples: Uint8Array;
}

/** The input of the recipe's `edit`. */
interface EditInput {
  readonly call: 'edit';
  /** The bytes of one sample, and then its mask: a 0 or 1 for each pixel. */
  readonly samples: Uint8Array;
  /** How much changes, from 0 to 1. */
  readonly strength: number;
}

/** A request as fields of WORK, whose payload holds the samples of its `input`. */
export const generateFields = z.object({
  /** Absent in other tasks, which generate nothing. */
  count: count.max(maximumImages).exactOptional(),
  ...options.shape,
  call: z.enum(['describe', 'edit', 'predict']).exactOptional(),
  strength: z.number().min(0).max(1).exactOptional(),
});
export type GenerateFields = Draft<z.infer<typeof generateFields>>;

/** Converts a request to fields of WORK. The caller sends the samples of its `input`. */
export function toGenerateFields(request: GenerateRequest): GenerateFields {
  const { input } = request;
  return {
    count: request.count,
    ...pickOptions(request),
    call: input?.call,
    strength: input?.call === 'edit' ? input.strength : undefined,
  };
}

/** Reads the request in a WORK. `samples`: those of its payload. */
export function fromGenerateFields(fields: GenerateFields, samples: Uint8Array): GenerateRequest {
  const { call, strength } = fields;
  const request = { count: fields.count ?? 0, ...pickOptions(fields) };
  if (call === 'describe' || call === 'predict') return { ...request, input: { call, samples } };
  if (call === 'edit' && strength !== undefined)
    return { ...request, input: { call, samples, strength } };
  return request;
}

function pickOptions(source: Options): Options {
  const names = Object.keys(options.shape) as (keyof Options)[];
  return Object.fromEntries(names.map((name) => [name, source[name]]));
}
