/**
 * Runs a recipe's forward and backward passes on plain arrays: the gradients of its phases, the
 * metrics of its evaluations, and generated samples. Throws `recipe-invalid` for unusable results.
 */
import { imageInput, realRows, type Recipe, type Tensor } from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';
import { createInference } from './inference.ts';
import { createOutputs } from './outputs.ts';
import { createPhases } from './phases.ts';
import {
  callLoss,
  callMetrics,
  type Model,
  type Networks,
  runGenerate,
  type WeightsByNetwork,
} from './recipe-functions.ts';
import { countNothing, type MeansOf } from './shard-means.ts';
import { divisorsOf, weighsEvaluation } from './weigh-by-counts.ts';
import { createCountFinder } from '../means/find-counts.ts';
import {
  createInputTensors,
  statsOf,
  type Rows,
  weighed,
  weightName,
  withWeight,
} from '../inputs/tensors.ts';

export type RecipeRunner = ReturnType<typeof createRecipeRunner>;

export function createRecipeRunner(
  backend: Backend,
  recipe: Recipe,
  networks: Networks,
  batchSize: number,
  { watch, run }: Pick<Model, 'watch' | 'run'> = {},
) {
  const { tf } = backend;
  const model = { tf, recipe, networks, watch, run };
  const inference = createInference(backend, networks);
  const tensors = createInputTensors(tf, recipe);
  const outputs = createOutputs(backend, model, inference, batchSize);
  const means =
    (
      key: string,
      weights: WeightsByNetwork,
      call: Parameters<typeof inference.run>[3],
      isRepeated = false,
    ): MeansOf =>
    async (count, rows) => {
      const found = await inference.run(key, weights, () => tensors(rows, count), call, isRepeated);
      return statsOf(Object.keys(found), Object.values(found));
    };
  /**
   * Returns the function that computes a phase's loss alone, in inference mode: batch normalization
   * uses its moving averages.
   */
  const loss = (phase: number, weights: WeightsByNetwork): MeansOf =>
    means(`loss ${phase}`, weights, (networks, inputs) => {
      const found = callLoss(model, recipe.phases[phase]!, networks, inputs);
      return withWeight({ loss: found.loss }, found.weight);
    });
  const { gradient, lazyGradient, compiledFor, findCompiled, remarks, dispose } = createPhases(
    backend,
    model,
    batchSize,
    loss,
  );
  return {
    loss,
    /** The same for the metrics that a phase returns beside its loss. */
    metrics: (phase: number, weights: WeightsByNetwork): MeansOf =>
      means(`metrics ${phase}`, weights, (networks, inputs) => {
        const { metrics, weight } = callLoss(model, recipe.phases[phase]!, networks, inputs);
        return withWeight(metrics, weight);
      }),
    gradient,
    lazyGradient,
    compiledFor,
    findCompiled,
    remarks,
    infer: inference.run,
    outputs: outputs.run,
    ...createSampling(model, inference, tensors),
    /** Returns the function that computes an evaluation's metrics. `isRepeated`: of a split. */
    evaluation(index: number, weights: WeightsByNetwork, isRepeated = false): MeansOf {
      const { inputs } = recipe.evaluations![index]!;
      const meansOf = means(
        `evaluation ${index}`,
        weights,
        (networks, inputs) => callWeighedMetrics(model, index, networks, inputs),
        isRepeated,
      );
      return async (count, rows) => {
        const stats = await meansOf(count, rows);
        return weighed(stats, Object.values(stats.metrics), () =>
          countNothing(recipe, inputs, count, rows, meansOf, backend),
        );
      };
    },
    dispose() {
      dispose();
      outputs.dispose();
      inference.dispose();
    },
  };
}

/** Calls an evaluation, and adds the counts by which its metrics divide. */
function callWeighedMetrics(...given: Parameters<typeof callMetrics>): Record<string, Tensor> {
  const [model, index, networks, inputs] = given;
  if (!weighsEvaluation(model)) return callMetrics(...given);
  const finder = createCountFinder(model.tf, { networks, inputs });
  try {
    const { [weightName]: weight, ...metrics } = finder.run((watched) =>
      callMetrics(model, index, watched, inputs),
    );
    if (finder.weightOf(Object.values(metrics), weight) !== undefined)
      return withWeight(metrics, weight);
    return { ...metrics, ...divisorsOf(finder, metrics) };
  } finally {
    finder.dispose();
  }
}

/** Creates the functions that run a recipe's `generate` and `edit`. */
function createSampling(
  model: Model,
  inference: ReturnType<typeof createInference>,
  tensors: ReturnType<typeof createInputTensors>,
) {
  const { tf, recipe } = model;
  return {
    /**
     * Generates images [count, ...shape of `sampleInput`], with values in the range of that
     * input. Only for a recipe that draws. `batchFactor`: as in `Backend.replay`.
     */
    async generate(
      count: number,
      weights: WeightsByNetwork,
      rows: Rows,
      batchFactor = 1,
    ): Promise<Float32Array> {
      const { samples } = await inference.run(
        `generate ${count} x ${batchFactor} from ${Object.keys(rows).toSorted().join()}`,
        weights,
        () => tensors(rows, count),
        (networks, inputs) => ({ samples: runGenerate(model, networks, inputs, count) }),
        false,
        batchFactor,
      );
      return samples!;
    },
    /**
     * Generates images from a given one. `bytes`: its pixels, then a 0 or 1 for each of them.
     * Only for a recipe with `edit`.
     */
    async edit(
      count: number,
      weights: WeightsByNetwork,
      rows: Rows,
      bytes: Uint8Array,
      strength: number,
      batchFactor: number,
    ): Promise<Float32Array> {
      const { spec, rowBytes } = imageInput(recipe)!;
      const [height, width] = spec.shape as [number, number];
      const marks = bytes.subarray(rowBytes, rowBytes + height * width);
      const source = () => ({
        'edited image': tf.tensor(realRows(spec, bytes.subarray(0, rowBytes)), [1, ...spec.shape]),
        ...(marks.includes(0) && {
          'edited mask': tf.tensor(Float32Array.from(marks), [1, height, width, 1]),
        }),
      });
      const call: Parameters<typeof inference.run>[3] = (
        networks,
        { 'edited image': image, 'edited mask': mask, ...inputs },
      ) => ({
        samples: runGenerate(model, networks, inputs, count, { image: image!, mask, strength }),
      });
      const inputs = () => ({ ...tensors(rows, count), ...source() });
      const { samples } = await inference.run(
        `edit ${count} ${strength}`,
        weights,
        inputs,
        call,
        false,
        batchFactor,
      );
      return samples!;
    },
  };
}
