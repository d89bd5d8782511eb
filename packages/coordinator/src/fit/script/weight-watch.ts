/** Notices when code of the script uses the weights of a model, as `predict` and `save` do. */
import { weightsInOrder } from '@lockstep/models/core';
import type { LayersModel, Tensor, Tf } from '@lockstep/shared';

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

/**
 * Whether `call` leaves a clone of one of `weights` behind, other than in a variable. Memory does not show
 * that: a reshaped weight shares it too, and a clone on `wasm` does not.
 */
async function keepsClone(
  tf: Tf,
  weights: ReadonlySet<object>,
  call: () => Promise<void>,
): Promise<boolean> {
  const engine = tf.engine();
  const runKernel = Reflect.get(engine, 'runKernel') as (...args: unknown[]) => Tensor;
  let clones: Tensor[] | undefined = [];
  function watched(name: string, inputs: { readonly x: object }, attributes: unknown): Tensor {
    const result = runKernel.call(engine, name, inputs, attributes);
    if (name === 'Identity' && weights.has(inputs.x)) clones?.push(result);
    return result;
  }
  Reflect.set(engine, 'runKernel', watched);
  try {
    await call();
    const others = Object.values(engine.registeredVariables).filter((each) => !weights.has(each));
    const inVariables = new Set(others.map(({ dataId }) => dataId));
    return clones.some(({ isDisposed, dataId }) => !isDisposed && !inVariables.has(dataId));
  } finally {
    clones = undefined;
    // The callback of another model may be watched meanwhile.
    if (Reflect.get(engine, 'runKernel') === watched) Reflect.set(engine, 'runKernel', runKernel);
  }
}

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
    keepsClone: (call: () => Promise<void>): Promise<boolean> =>
      keepsClone(tf, new Set(weights.map(({ val }) => val)), call),
    close(): void {
      for (const weight of weights)
        for (const name of methods)
          if (!isOfScript(weight, name)) Reflect.deleteProperty(weight, name);
    },
  };
}
