/** Generates texts and descriptions: functions of a recipe outside of training, on plain arrays. */
import { setImmediate } from 'node:timers/promises';
import { dataInputs, type DescribeContext, type Recipe, type Tensor } from '@lockstep/shared';
import {
  checkedTensor,
  createGrowingTexts,
  logitsOf,
  type NextLogits,
  readAndDispose,
  type SampleJob,
  textsAtOnce,
  writeAllTexts,
} from '@lockstep/models/core';
import { inferencePass } from '../../networks/pass.ts';
import type { Compute, GenerateJob } from '../compute-interface.ts';
import type { ComputeContext } from '../compute-context.ts';
import { applyAll, type WeightsByNetwork } from '../recipe/recipe-functions.ts';
import { dataRows } from '../inputs/rows.ts';

/**
 * Creates the function that writes texts, as tokens [texts, length] without the prompt. Texts that
 * end early are filled up with `end`.
 */
export function createWrite(context: ComputeContext): Compute['generate'] {
  const {
    backend: { tf, accelerator },
    recipe,
    networks,
    held,
    run,
  } = context;
  const portion = textsAtOnce(recipe, run, accelerator === undefined);
  return (job) =>
    held.run('generate', job.averages, (weights) =>
      writeAllTexts(recipe, textJobOf(job, run.seed), portion, () => {
        const growing = createGrowingTexts(tf, recipe, () =>
          applyAll(networks, weights, inferencePass),
        );
        return accelerator === undefined || recipe.bases !== undefined
          ? growing
          : { ...growing, next: logitsInGraph(context, weights) };
      }),
    );
}

/** Pauses after each token that is streamed, so that the process sends it and hears signals. */
export function textJobOf(
  job: GenerateJob,
  seed: number,
  pauses = job.onToken !== undefined,
): SampleJob {
  async function onProgress(share: number): Promise<void> {
    await job.onProgress?.(share);
    if (pauses) await setImmediate();
  }
  return { ...job, seed, onProgress };
}

/**
 * For a small model on a GPU, the time for a token goes into kernel launches, whatever their size.
 * One graph over whole texts is then faster than a growing KV cache. A pretrained base may be a
 * hundred times larger, and still uses the cache.
 */
function logitsInGraph(
  { backend: { tf }, recipe, runner }: ComputeContext,
  weights: WeightsByNetwork,
): NextLogits {
  return async (tokens, count, position) => {
    const inputs = () => ({
      tokens: tf.tensor2d(tokens, [count, tokens.length / count], 'int32'),
      position: tf.tensor1d([position], 'int32'),
    });
    const { logits } = await runner.infer('next token', weights, inputs, (networks, given) => ({
      logits: tf.gather(logitsOf(tf, recipe, networks, given['tokens']!), given['position']!, 1),
    }));
    return logits!;
  };
}

/**
 * Computes the logits of the next token at every position: from tokens [count, length] to [count,
 * length, vocabulary].
 */
export type Logits = (
  weights: WeightsByNetwork,
  tokens: Int32Array,
  count: number,
) => Promise<Float32Array>;

export function createLogits({
  backend: { tf },
  recipe,
  networks,
}: Pick<ComputeContext, 'backend' | 'recipe' | 'networks'>): Logits {
  return (weights, tokens, count) => {
    const found = tf.tidy(() => {
      const given = tf.tensor2d(tokens, [count, tokens.length / count], 'int32');
      return logitsOf(tf, recipe, applyAll(networks, weights, inferencePass), given);
    });
    return readAndDispose(found);
  };
}

/**
 * Most samples whose features and class probabilities are computed at a time: bounds memory,
 * whatever their number.
 */
const describedPortion = 250;

/** Computes, for each sample of the job's input, its features, then the probability of each class. */
export function describeSamples(
  { backend: { tf }, recipe, runner, held }: ComputeContext,
  { input: described, count, averages, onProgress }: GenerateJob,
): Promise<Float32Array> {
  const { samples } = described!;
  return held.run('describe', averages, async (weights) => {
    const { input: name, features, classes } = recipe.describe!;
    const input = dataInputs(recipe).find((each) => each.name === name)!;
    const all = new Float32Array(count * (features + classes));
    for (let start = 0; start < count; start += describedPortion) {
      const rows = Math.min(describedPortion, count - start);
      const values = dataRows(
        input,
        samples.subarray(start * input.rowBytes, (start + rows) * input.rowBytes),
      );
      const inputs = () => ({ [name]: tf.tensor(values, [rows, ...input.spec.shape]) });
      const { found } = await runner.infer(
        `describe ${rows}`,
        weights,
        inputs,
        (networks, given) => ({
          found: describedBy(
            recipe,
            { tf, networks, ...given } as unknown as DescribeContext<string, string>,
            rows,
          ),
        }),
      );
      all.set(found!, start * (features + classes));
      await onProgress?.((start + rows) / count);
    }
    return all;
  });
}

function describedBy(
  recipe: Recipe,
  context: DescribeContext<string, string>,
  rows: number,
): Tensor {
  const { tf } = context;
  const { outputs, features, classes } = recipe.describe!;
  const found = outputs(context) as Partial<ReturnType<typeof outputs>> | undefined;
  const described = checkedTensor(tf, recipe, 'describe: features', found?.features, [
    rows,
    features,
  ]);
  const logits = checkedTensor(tf, recipe, 'describe: logits', found?.logits, [rows, classes]);
  return tf.concat([described, tf.softmax(logits)], 1);
}
