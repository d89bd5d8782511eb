/** A worker's part of the evaluation `quality`: it generates images, and computes features. */
import type { Rows } from '@lockstep/models/core';
import { free, imageInput, type Tensor } from '@lockstep/shared';
import type { ComputeContext } from '../compute-context.ts';
import type { WeightsByNetwork } from '../recipe/recipe-functions.ts';

/**
 * Computes the features [2, count, features] of a shard: of its real images, then of those that are
 * generated from the other `rows`.
 */
export type FeaturesOf = (
  weights: WeightsByNetwork,
  count: number,
  rows: Rows,
) => Promise<Float32Array>;

export function createFeaturesOf({
  backend: { tf },
  recipe,
  run,
  runner,
}: ComputeContext): FeaturesOf {
  let network: ((images: Tensor) => Tensor) | undefined;
  return async (weights, count, rows) => {
    const { name, spec } = imageInput(recipe)!;
    network ??= (await import('@lockstep/outputs/quality-features')).createQualityFeatures(
      tf,
      spec,
      run.recipe?.given?.real.shape,
    );
    const { [name]: real, ...inputs } = rows;
    const generated = await runner.generate(count, weights, inputs);
    const both = new Float32Array(2 * generated.length);
    both.set(real!);
    both.set(generated, generated.length);
    free(generated);
    const { features } = await runner.infer(
      `quality ${count}`,
      weights,
      () => ({ images: tf.tensor(both, [2 * count, ...spec.shape]) }),
      (_, { images }) => ({ features: network!(images!) }),
      true,
    );
    return features!;
  };
}
