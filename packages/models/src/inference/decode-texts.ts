/**
 * Generates texts with a recipe's `generate.decode`: the prompts at once, then a token at a time,
 * with a KV cache of a fixed size.
 */
import {
  type Apply,
  type DecodeSpec,
  type Recipe,
  sequence,
  streams,
  type Tensor,
  type TextGenerationRequest,
  textGenerator,
  type Tf,
  uniform,
} from '@lockstep/shared';
import { chooseToken } from './choose-token.ts';
import { checkedTensor, readAndDispose, vocabularyOf } from './recipe-logits.ts';
import type { SampleJob } from './sampler.ts';
import { collectTokens } from './write-all-texts.ts';
import type { TextNumbers } from './write-texts.ts';

/**
 * The most texts, and the most tokens of each prompt, that are computed at once. They bound the
 * memory.
 */
const textsAtOnce = 4;
export const promptTokensAtOnce = 128;

/** Takes the tensors of the cache, `tokens` and `positions`, and returns what `decodeStep` does. */
type Step = (inputs: Readonly<Record<string, Tensor>>) => readonly Tensor[];

const decodeOf = (recipe: Recipe): DecodeSpec => textGenerator(recipe)!.decode!;

/** Computes the logits, followed by the tensors of the cache. */
export function decodeStep(
  tf: Tf,
  recipe: Recipe,
  networks: Readonly<Record<string, Apply>>,
  { tokens, positions, ...cache }: Parameters<Step>[0],
): Tensor[] {
  const inputs = { tf, networks, tokens: tokens!, positions: positions! };
  const found = decodeOf(recipe).step({ ...inputs, cache: Object.values(cache) });
  const shape = [tokens!.shape[0], vocabularyOf(recipe)];
  return [
    checkedTensor(tf, recipe, 'generate.decode: logits', found.logits, shape),
    ...found.cache,
  ];
}

interface Steps {
  readonly prompt: Step;
  readonly token: Step;
}

/** Returns what `collectTokens` does. */
export function decodeAll(
  tf: Tf,
  recipe: Recipe,
  job: SampleJob,
  steps: Steps,
): Promise<Float32Array> {
  return collectTokens(job, textsAtOnce, (some) => decode(tf, recipe, job.writing!, some, steps));
}

/** Yields the next token of each text, until all have ended. */
async function* decode(
  tf: Tf,
  recipe: Recipe,
  writing: TextGenerationRequest,
  { seed, sampleSeed, start: first, count }: TextNumbers,
  steps: Steps,
) {
  const { length, end, stops = [], morePrompts = [] } = writing;
  const prompts = [writing.prompt, ...morePrompts];
  const texts = Array.from({ length: count }, (_, index) => ({
    prompt: prompts[(first + index) % prompts.length]!,
    random: sequence(seed, streams.texts, sampleSeed, first + index),
  }));
  const longest = Math.max(...texts.map(({ prompt }) => prompt.length));
  const shapes = decodeOf(recipe).cacheShapes(longest + length);
  let cache: Tensor[] = shapes.map((shape) => tf.zeros([texts.length, ...shape]));
  const run = (step: Step, tokens: number[][], positions: number[][]): Promise<Float32Array> => {
    const [logits, ...updated] = tf.tidy(() => {
      const given = {
        tokens: tf.tensor(tokens, undefined, 'int32'),
        positions: tf.tensor(positions, undefined, 'int32'),
      };
      return [...step({ ...Object.fromEntries(cache.entries()), ...given })];
    });
    tf.dispose(cache);
    cache = updated;
    return readAndDispose(logits!);
  };
  try {
    let logits!: Float32Array;
    for (let start = 0; start < longest; start += promptTokensAtOnce) {
      // Shorter prompts are padded at their beginning, so that all end together.
      const width = Math.min(promptTokensAtOnce, longest - start);
      const positions = texts.map(({ prompt }) =>
        Array.from({ length: width }, (_, index) =>
          Math.max(-1, start + index - longest + prompt.length),
        ),
      );
      const tokens = positions.map((row, text) =>
        row.map((position) => texts[text]!.prompt[position] ?? 0),
      );
      logits = await run(steps.prompt, tokens, positions);
    }
    const vocabulary = logits.length / texts.length;
    let last: number[] = [];
    for (let written = 0; ; written += 1) {
      last = texts.map(({ random }, text) => {
        const token = chooseToken(
          logits.subarray(text * vocabulary, (text + 1) * vocabulary),
          writing,
          uniform(random),
        );
        return end !== undefined && (last[text] === end || stops.includes(token)) ? end : token;
      });
      yield last;
      if (written + 1 === length || last.every((token) => token === end)) return;
      const positions = texts.map(({ prompt }) => [prompt.length + written]);
      logits = await run(
        steps.token,
        last.map((token) => [token]),
        positions,
      );
    }
  } finally {
    tf.dispose(cache);
  }
}
