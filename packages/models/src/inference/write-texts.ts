/** Writes texts token by token, in the worker and in browsers. */
import {
  sequence,
  streams,
  type TextSpec,
  uniform,
  type TextGenerationRequest,
} from '@lockstep/shared';
import { chooseToken } from './choose-token.ts';

/**
 * Which texts to write: numbers `start` to `start + count - 1` of a `sampleSeed`. Each has its own
 * random stream.
 */
export interface TextNumbers {
  readonly seed: number;
  readonly sampleSeed: number;
  readonly start: number;
  readonly count: number;
}

/**
 * Computes the logits [count, vocabulary] of the token after `position`, for texts [count, length].
 */
export type NextLogits = (
  tokens: Int32Array,
  count: number,
  position: number,
) => Promise<Float32Array>;

/**
 * Shortest length to which texts are padded. Few different lengths occur, since the first run of a
 * model on a new one takes time.
 */
const shortest = 16;

/**
 * Yields the next token of each text, until all have ended. A token depends on (seed, sampleSeed,
 * number of the text, tokens before it) alone. The model sees the last `context` tokens at most, of
 * which `stride` are dropped at once.
 */
export async function* writeTexts(
  { seed, sampleSeed, start, count }: TextNumbers,
  { prompt, length, end, minLength = 0, ...choosing }: TextGenerationRequest,
  { context, stride = 1 }: Pick<TextSpec, 'context' | 'stride'>,
  nextLogits: NextLogits,
): AsyncGenerator<readonly number[], void, undefined> {
  const texts = Array.from({ length: count }, (_, index) => ({
    tokens: prompt.slice(-context),
    isOver: false,
    next: sequence(seed, streams.texts, sampleSeed, start + index),
  }));
  for (let written = 0; written < length && texts.some(({ isOver }) => !isOver); written += 1) {
    const seen = texts[0]!.tokens.length;
    const width = widthFor(seen, context);
    // The padding behind the last token does not influence what comes before.
    const tokens = new Int32Array(count * width);
    texts.forEach((text, index) => tokens.set(text.tokens, index * width));
    const logits = await nextLogits(tokens, count, seen - 1);
    const vocabulary = logits.length / count;
    for (const [index, text] of texts.entries()) {
      const own = logits.subarray(index * vocabulary, (index + 1) * vocabulary);
      if (end !== undefined && written < minLength) own[end] = -Infinity;
      const token = chooseToken(own, choosing, uniform(text.next));
      text.tokens = [...text.tokens.slice(seen < context ? 0 : stride), text.isOver ? end! : token];
      text.isOver ||= token === end;
    }
    yield texts.map((text) => text.tokens.at(-1)!);
  }
}

/**
 * Length to which texts are padded: the next power of two, at least `shortest`, at most the
 * context.
 */
function widthFor(seen: number, context: number): number {
  return Math.min(context, Math.max(shortest, 2 ** (32 - Math.clz32(seen - 1))));
}
