/** Notices when code of the script uses the weights of a model, as `predict` and `save` do. */
import { weightsInOrder } from '@lockstep/models/core';
import type { LayersModel } from '@lockstep/shared';

let isPaused = false;

/** Runs synchronous code whose use of weights is Lockstep's own, and does not count. */
export function unwatched<Result>(run: () => Result): Result {
  isPaused = true;
  try {
    return run();
  } finally {
    isPaused = false;
  }
}

export type WeightWatch = ReturnType<typeof watchWeights>;

export function watchWeights(model: LayersModel) {
  const weights = weightsInOrder(model);
  const methods = ['read', 'write'] as const;
  let uses = 0;
  // Own properties hide the methods of the class, and deleting them restores these.
  for (const weight of weights)
    for (const name of methods) {
      const method = weight[name].bind(weight) as (...args: unknown[]) => unknown;
      Reflect.set(weight, name, (...args: unknown[]) => {
        if (!isPaused) uses += 1;
        return method(...args);
      });
    }
  return {
    /** How often the weights were read or written so far. */
    uses: (): number => uses,
    close(): void {
      for (const weight of weights)
        for (const name of methods) Reflect.deleteProperty(weight, name);
    },
  };
}
