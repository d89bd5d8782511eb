/** For tests and benchmarks: an optimizer that comes with weights. */
import { atOnce } from '../numbers/chunked.ts';
import type { OptimizerSpec } from '../recipe/optimizers.ts';
import type { Optimizer, UpdateOptions } from './optimizer.ts';
import { createOptimizer } from './update-rules.ts';

export interface OptimizerWithWeights extends Optimizer {
  readonly weights: Float32Array;
  /**
   * Updates the weights from element `start` to `end` along a gradient. The part that reaches the
   * end completes the update.
   */
  apply(
    gradient: Float32Array,
    options?: UpdateOptions & { readonly start?: number; readonly end?: number },
  ): void;
}

/** Creates an optimizer that comes with weights, which start as a copy of `initial`. */
export function createTrained(
  spec: OptimizerSpec,
  initial: Float32Array,
  learningRateOverride?: number,
): OptimizerWithWeights {
  const weights = initial.slice();
  const optimizer = atOnce(createOptimizer(spec, weights, learningRateOverride));
  return {
    ...optimizer,
    weights,
    apply(gradient, { start = 0, end = weights.length, ...options } = {}) {
      const { part, complete } = optimizer.begin(weights, gradient, options);
      part(start, end);
      if (end === weights.length) complete();
    },
  };
}
