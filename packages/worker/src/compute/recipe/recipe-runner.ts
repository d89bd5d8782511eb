/**
 * Runs a recipe's forward and backward passes on plain arrays: the gradients of its phases, the
 * metrics of its evaluations, and generated samples. Throws `recipe-invalid` for unusable results.
 */
import { createInputTensors, generateFrom, type Rows, type Sampler } from '@lockstep/models/core';
import type { Recipe, Tensor } from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';
import { createInference } from './inference.ts';
import { createOutputs, type Outputs } from './outputs.ts';
import { createPhases } from './phases.ts';
import {
  callGenerate,
  callLoss,
  callMetrics,
  callRanking,
  type Model,
  type Networks,
  type WeightsByNetwork,
} from './recipe-functions.ts';
import { countNothing, type MeansOf } from './shard-means.ts';
import { weighsEvaluation } from './weigh-by-counts.ts';
import { createCountFinder } from '../sample-flow/find-counts.ts';
import { statsOf, weighed, weightName, withWeight } from '../inputs/tensors.ts';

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
  const { dispose, ...phases } = createPhases(backend, model, batchSize, loss);
  const samplerWith = (weights: WeightsByNetwork): Sampler => ({
    tf,
    recipe,
    infer: (key, inputs, call) => inference.run(key, weights, inputs, call),
    callGenerate: (...given) => callGenerate(model, ...given),
  });
  return {
    loss,
    /** The same for the metrics that a phase returns beside its loss. */
    metrics: (phase: number, weights: WeightsByNetwork): MeansOf =>
      means(`metrics ${phase}`, weights, (networks, inputs) => {
        const { metrics, weight } = callLoss(model, recipe.phases[phase]!, networks, inputs);
        return withWeight(metrics, weight);
      }),
    ...phases,
    infer: inference.run,
    outputs: outputs.run,
    samplerWith,
    /** Generates samples [count, ...shape of `sampleInput`]. Only for a recipe that draws. */
    generate: (count: number, weights: WeightsByNetwork, rows: Rows): Promise<Float32Array> =>
      generateFrom(samplerWith(weights), count, rows),
    /** Returns the function that computes an evaluation's metrics. `isRepeated`: of a split. */
    evaluation(index: number, weights: WeightsByNetwork, isRepeated = false): MeansOf {
      const { inputs } = recipe.evaluations![index]!;
      const meansOf = means(
        `evaluation ${index}`,
        weights,
        (networks, inputs) => callWeighedMetrics(batchSize, model, index, networks, inputs),
        isRepeated,
      );
      return async (count, rows) => {
        const stats = await meansOf(count, rows);
        return weighed(stats, Object.values(stats.metrics), () =>
          countNothing(recipe, inputs, count, rows, meansOf, backend),
        );
      };
    },
    ranking: createRanking(model, inference),
    dispose() {
      dispose();
      outputs.dispose();
      inference.dispose();
    },
  };
}

/** Returns the function that computes the scores and the positives of an evaluation's `ranking`. */
function createRanking(model: Model, inference: ReturnType<typeof createInference>) {
  const tensors = createInputTensors(model.tf, model.recipe);
  return async (
    index: number,
    weights: WeightsByNetwork,
    count: number,
    rows: Rows,
    isRepeated: boolean,
  ): Promise<Outputs> => {
    const { scores, positives } = await inference.run(
      `ranking ${index}`,
      weights,
      () => tensors(rows, count),
      (networks, inputs) => callRanking(model, index, networks, inputs),
      isRepeated,
    );
    const form = { shape: [scores!.length / count], dtype: 'float32' as const };
    return { outputs: [form, form], values: [scores!, positives!] };
  };
}

/** Calls an evaluation, and adds the counts by which its metrics divide. */
function callWeighedMetrics(
  batchSize: number,
  ...given: Parameters<typeof callMetrics>
): Record<string, Tensor> {
  const [model, index, networks, inputs] = given;
  if (!weighsEvaluation(model)) return callMetrics(...given);
  const count = Object.values(inputs).find(({ rank }) => rank > 0)!.shape[0];
  // A shard of a script's evaluation may be a whole batch of any size.
  const share = model.recipe.isFromScript ? 1 : count / batchSize;
  const finder = createCountFinder(model.tf, { networks, inputs, share });
  try {
    const { [weightName]: weight, ...metrics } = finder.run((watched) =>
      callMetrics(model, index, watched, inputs),
    );
    return { ...metrics, ...finder.weigh(metrics, weight) };
  } finally {
    finder.dispose();
  }
}
