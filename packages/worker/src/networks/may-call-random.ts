import { allLayers, builtInClassOf, withNoise } from '@lockstep/models/core';
import type { LayersModel, Tensor, Tf } from '@lockstep/shared';
import type { DryRun } from '@lockstep/tensorflow';
import { applyModel } from './network-inputs.ts';
import { plainPass } from './pass.ts';

/**
 * Whether layers of a recipe's own classes may call the seeded functions in training. It runs
 * the model on two samples of zeros. If that fails, the answer is yes, which only costs time.
 */
export function mayCallRandom(tf: Tf, model: LayersModel, dryRun?: DryRun): boolean {
  if (allLayers(model).every((layer) => builtInClassOf(layer) !== undefined)) return false;
  // This pass has no noise, and throws if a layer asks for some.
  const run = (inputs: Tensor[]): void =>
    void withNoise(tf, plainPass.noise, () => applyModel(model, model.name, inputs, plainPass));
  try {
    tf.tidy(() => {
      const inputs = model.inputs.map(({ shape, dtype }) =>
        tf.zeros([2, ...shape.slice(1).map((size) => size ?? 1)], dtype),
      );
      if (dryRun === undefined) run(inputs);
      else dryRun(inputs, run);
    });
    return false;
  } catch {
    return true;
  }
}
