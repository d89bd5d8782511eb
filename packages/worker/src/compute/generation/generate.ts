/**
 * Generates images, texts and descriptions: functions of a recipe outside of training, on plain
 * arrays.
 */
import {
  conditionRows,
  dataInputs,
  type DescribeContext,
  elementCount,
  free,
  gridColumns,
  gridPictures,
  type InputSpec,
  type Recipe,
  sampleInput,
  shardSizes,
  streams,
  type Tensor,
  textGenerator,
} from '@lockstep/shared';
import {
  checkedTensor,
  createGrowingTexts,
  logitsOf,
  type NextLogits,
  readAndDispose,
  vocabularyOf,
  writeTexts,
} from '@lockstep/models/core';
import { compileInference } from '@lockstep/tensorflow';
import { inferencePass } from '../../networks/pass.ts';
import type { Compute } from '../compute-interface.ts';
import type { ComputeContext } from '../compute-context.ts';
import { applyAll, type WeightsByNetwork } from '../recipe/recipe-functions.ts';
import { dataRows, drawInputs } from '../inputs/rows.ts';
import { blendNoise } from './noise-path.ts';

/**
 * Creates the function that generates images. The recipe's `generate` gets whole grids, one at a
 * time: no more memory than in training.
 */
export function createGenerate({
  backend,
  recipe,
  runner,
  held,
  run,
}: ComputeContext): Compute['generate'] {
  const names = Object.keys(recipe.inputs);
  const portion = gridPictures(recipe);
  return ({
    count: total,
    sampleSeed = 0,
    pictureClass,
    interpolates = false,
    averages,
    input,
    onProgress,
  }) =>
    held.run('generate', averages, async (weights) => {
      const length = elementCount(sampleInput(recipe)!.spec.shape);
      const all = new Float32Array(total * length);
      for (let start = 0; start < total; start += portion) {
        const count = Math.min(portion, total - start);
        const rows = drawInputs(recipe, names, {
          seed: run.seed,
          stream: streams.samples,
          round: sampleSeed,
          start,
          count,
        });
        if (interpolates)
          for (const name of names)
            interpolate(
              rows[name]!,
              elementCount(recipe.inputs[name]!.shape),
              recipe.inputs[name]!.distribution,
            );
        const inputs = { ...rows, ...conditionRows(recipe, start, count, pictureClass) };
        // An image of the last, smaller portion gets the bits that it has in a whole one.
        const batchFactor = backend.compilingChangesBits === true ? portion / count : 1;
        const drawn = await (input?.call === 'edit'
          ? runner.edit(count, weights, inputs, input.samples, input.strength, batchFactor)
          : runner.generate(count, weights, inputs, batchFactor));
        all.set(drawn, start * length);
        free(drawn);
        await onProgress?.((start + count) / total);
      }
      return all;
    });
}

/** Makes each row of a grid go from its first image to its last in equal steps, in place. */
export function interpolate(
  rows: Float32Array,
  length: number,
  distribution: InputSpec['distribution'],
): void {
  const perLine = gridColumns * length;
  for (let start = 0; start + perLine <= rows.length; start += perLine) {
    const first = rows.slice(start, start + length);
    const last = rows.slice(start + perLine - length, start + perLine);
    for (let column = 0; column < gridColumns; column += 1) {
      const share = column / (gridColumns - 1);
      rows.set(blendNoise(first, last, share, distribution), start + column * length);
    }
  }
}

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
  return ({ count: texts, sampleSeed = 0, averages, writing, onProgress }) =>
    held.run('generate', averages, async (weights) => {
      const portion = textsAtOnce(context);
      const { length, end = 0 } = writing!;
      const all = new Float32Array(texts * length).fill(end);
      for (let start = 0; start < texts; start += portion) {
        const count = Math.min(portion, texts - start);
        const growing = createGrowingTexts(tf, recipe, () =>
          applyAll(networks, weights, inferencePass),
        );
        const full = openFullTexts(context, weights);
        const next =
          accelerator === undefined || recipe.bases !== undefined
            ? full.besides(growing.next)
            : logitsInGraph(context, weights);
        let written = 0;
        try {
          for await (const tokens of writeTexts(
            { seed: run.seed, sampleSeed, start, count },
            writing!,
            textGenerator(recipe)!,
            next,
          )) {
            tokens.forEach((token, text) => (all[(start + text) * length + written] = token));
            written += 1;
            await onProgress?.((start + (count * written) / length) / texts);
          }
        } finally {
          growing.dispose();
          full.dispose();
        }
      }
      return all;
    });
}

/**
 * Once a text fills the context, each token moves all others, and no KV cache helps. On `jit`, such
 * texts are compiled. Previews are not: they are short, and share the cores with other workers.
 */
function openFullTexts(
  { backend, recipe, networks, run }: ComputeContext,
  weights: WeightsByNetwork,
) {
  const { tf } = backend;
  const { context, stride = 1 } = textGenerator(recipe)!;
  const isCompiled =
    run.generatesOnly === true &&
    backend.compilingChangesBits === true &&
    recipe.bases === undefined &&
    stride === 1;
  const compiled = compileInference(
    tf,
    ({ tokens }) => {
      const logits = logitsOf(tf, recipe, applyAll(networks, weights, inferencePass), tokens!);
      return [tf.slice(logits, [0, context - 1], [-1, 1])];
    },
    () => Object.values(weights).flat(),
  );
  return {
    /** `growing` computes the texts that are not full. */
    besides:
      (growing: NextLogits): NextLogits =>
      (tokens, count, position) => {
        if (!isCompiled || position < context - 1) return growing(tokens, count, position);
        const given = (): Tensor => tf.tensor2d(tokens, [count, context], 'int32');
        return readAndDispose(tf.tidy(() => compiled.run({ tokens: given() })[0]!));
      },
    dispose: compiled.dispose,
  };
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
function textsAtOnce({ backend, recipe, run }: ComputeContext): number {
  const isSmall =
    recipe.bases === undefined &&
    textGenerator(recipe)!.context * vocabularyOf(recipe) <= smallLogits;
  return Math.max(
    shardSizes(run.batchSize, run.shardCount)[0]!,
    isSmall && backend.accelerator === undefined ? smallPortion : 1,
  );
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

export function createDescribe({
  backend: { tf },
  recipe,
  runner,
  held,
}: ComputeContext): Compute['describe'] {
  return ({ samples, count, averages, onProgress }) =>
    held.run('describe', averages, async (weights) => {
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
        const { described } = await runner.infer(
          `describe ${rows}`,
          weights,
          inputs,
          (networks, given) => ({
            described: describedBy(
              recipe,
              { tf, networks, ...given } as unknown as DescribeContext<string, string>,
              rows,
            ),
          }),
        );
        all.set(described!, start * (features + classes));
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
