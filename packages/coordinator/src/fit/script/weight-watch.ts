/** Notices when code of the script uses the weights of a model, as `predict` and `save` do. */
import { weightsInOrder } from '@lockstep/models/core';
import type { LayersModel, Tf } from '@lockstep/shared';

let isPaused = false;

/** Runs synchronous code whose use of weights is Lockstep's own, and does not count. */
export function unwatched<Result>(run: () => Result): Result {
  const wasPaused = isPaused;
  isPaused = true;
  try {
    return run();
  } finally {
    isPaused = wasPaused;
  }
}

/** Whether the code that is running is within `unwatched`. */
export const isUnwatched = (): boolean => isPaused;

const watchers = new WeakSet<object>();

/** Whether a value is a method that `watchWeights` has given to a weight. */
export const isWatcher = (value: unknown): boolean => watchers.has(value as object);

/** A method that a script has given to a weight is left as it is. */
const isOfScript = (weight: object, name: string): boolean =>
  Object.hasOwn(weight, name) && !isWatcher(Reflect.get(weight, name));

export type WeightWatch = ReturnType<typeof watchWeights>;

export function watchWeights(tf: Tf, model: LayersModel) {
  const weights = weightsInOrder(model);
  const methods = ['read', 'write'] as const;
  let uses = 0;
  // Own properties hide the methods of the class, and deleting them restores these.
  for (const weight of weights)
    for (const name of methods) {
      if (isOfScript(weight, name)) continue;
      const method = weight[name].bind(weight) as (...args: unknown[]) => unknown;
      const watcher = (...args: unknown[]): unknown => {
        if (!isPaused) uses += 1;
        return method(...args);
      };
      watchers.add(watcher);
      Reflect.set(weight, name, watcher);
    }
  return {
    /** How often the weights were read or written so far. */
    uses: (): number => uses,
    /** Counts the tensors that share the present weights' memory, as clones do, and are no variables. */
    countClones(): number {
      const data = new Set(weights.map(({ val }) => val.dataId));
      const { registeredVariables, state } = tf.engine();
      const variables = Object.values(registeredVariables).filter(({ dataId }) => data.has(dataId));
      const counts = [...data].map((id) => state.tensorInfo.get(id)?.backend.refCount(id) ?? 0);
      return counts.reduce((sum, count) => sum + count, 0) - variables.length;
    },
    close(): void {
      for (const weight of weights)
        for (const name of methods)
          if (!isOfScript(weight, name)) Reflect.deleteProperty(weight, name);
    },
  };
}
