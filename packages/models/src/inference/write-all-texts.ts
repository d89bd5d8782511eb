/** Writes the texts of a request, some at a time, in a worker or in a program's own process. */
import { type Recipe, type RunSettings, shardSizes, textGenerator } from '@lockstep/shared';
import { vocabularyOf } from './recipe-logits.ts';
import type { SampleJob } from './sampler.ts';
import { type NextLogits, type TextNumbers, writeTexts } from './write-texts.ts';

/**
 * Returns tokens [texts, length] without the prompts. Texts that end early are filled up with `end`.
 * `write` is called for each `portion` of texts, and yields the next token of each.
 */
export async function collectTokens(
  { count: texts, seed, sampleSeed = 0, writing, onToken, onProgress }: SampleJob,
  portion: number,
  write: (numbers: TextNumbers) => AsyncIterable<readonly number[]>,
): Promise<Float32Array> {
  const { length, end = 0 } = writing!;
  const all = new Float32Array(texts * length).fill(end);
  for (let start = 0; start < texts; start += portion) {
    const count = Math.min(portion, texts - start);
    let written = 0;
    for await (const tokens of write({ seed, sampleSeed, start, count })) {
      tokens.forEach((token, text) => (all[(start + text) * length + written] = token));
      if (start === 0) onToken?.(tokens[0]!, written);
      written += 1;
      await onProgress?.((start + (count * written) / length) / texts);
    }
  }
  return all;
}

/** Returns what `collectTokens` does. `open` is called for each `portion` of texts. */
export function writeAllTexts(
  recipe: Recipe,
  job: SampleJob,
  portion: number,
  open: () => { readonly next: NextLogits; readonly dispose: () => void },
): Promise<Float32Array> {
  return collectTokens(job, portion, async function* (numbers) {
    const { next, dispose } = open();
    try {
      yield* writeTexts(numbers, job.writing!, textGenerator(recipe)!, next);
    } finally {
      dispose();
    }
  });
}

/**
 * The most logits of a whole text with which a model counts as small, and the texts that it then
 * writes at a time.
 */
const smallLogits = 2 ** 18;
const smallPortion = 8;

/**
 * Generating as many texts as a shard has samples needs no more memory than training. For a small
 * model on a CPU, the overhead of kernel calls outweighs the arithmetic, so further texts are
 * almost free.
 */
export function textsAtOnce(
  recipe: Recipe,
  { batchSize, shardCount }: Pick<RunSettings, 'batchSize' | 'shardCount'>,
  isOnCpu: boolean,
): number {
  const isSmall =
    recipe.bases === undefined &&
    textGenerator(recipe)!.context * vocabularyOf(recipe) <= smallLogits;
  return Math.max(shardSizes(batchSize, shardCount)[0]!, isSmall && isOnCpu ? smallPortion : 1);
}
