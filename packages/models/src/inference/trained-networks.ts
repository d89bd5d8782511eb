/**
 * Trained networks outside of workers: for exports, predictions and the exported page. The recipe
 * builds them, as it did for training, since a model.json cannot hold a layer's code.
 */
import {
  type Apply,
  comparableName,
  type LayersModel,
  type Recipe,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { trackHeldWeights } from './held-weights.ts';
import { correctRepeatedInputs } from './repeated-inputs.ts';
import { withNoise, withSeededRandom } from './seeded-random.ts';
import { nameWeights } from './topology.ts';

export type NetworkBuilder = Recipe['networks'][string];

/** Builds a network, and copies the stored weights into it by name. Disposes `weights`. */
export async function buildTrained(
  tf: Tf,
  build: NetworkBuilder,
  weights: Readonly<Record<string, Tensor>>,
): Promise<LayersModel> {
  try {
    correctRepeatedInputs(tf);
    const buildEmpty = async (): Promise<LayersModel> => {
      const built = await withoutInitializers(tf, () => build(withSeededRandom(tf)));
      // A stored model may have only the weights that its layers list.
      return built.weights.length < Object.keys(weights).length
        ? withoutInitializers(tf, () => trackHeldWeights(tf, built))
        : built;
    };
    const model = await buildEmpty();
    await nameWeights(model, buildEmpty);
    const built = new Map(
      model.weights.map(({ originalName: name }) => [comparableName(name), name]),
    );
    const stored = Object.fromEntries(
      Object.entries(weights).map(([name, tensor]) => [
        built.get(comparableName(name)) ?? name,
        tensor,
      ]),
    );
    const mismatch = findMismatch(model, stored);
    if (mismatch !== undefined) {
      model.dispose();
      throw new Error(mismatch);
    }
    // `write` would apply constraints, which averaged weights need not meet.
    for (const weight of model.weights)
      (weight.read() as ReturnType<Tf['variable']>).assign(stored[weight.originalName]!);
    return model;
  } finally {
    tf.dispose(weights);
  }
}

function findMismatch(
  model: LayersModel,
  stored: Readonly<Record<string, Tensor>>,
): string | undefined {
  const built = new Map(model.weights.map(({ originalName, shape }) => [originalName, shape]));
  const shown = (shape?: readonly unknown[]): string =>
    shape === undefined ? 'missing' : `[${shape.join(', ')}]`;
  const name = [...built.keys(), ...Object.keys(stored)].find(
    (each) => shown(built.get(each)) !== shown(stored[each]?.shape),
  );
  if (name === undefined) return undefined;
  return `the weight '${name}' is ${shown(built.get(name))} in the network that was built, and ${shown(stored[name]?.shape)} in the trained one`;
}

/** Has new weights start as zeros: drawing those of a large network takes seconds. */
function withoutInitializers<Result>(tf: Tf, build: () => Result): Result {
  type AddWeight = (...parameters: unknown[]) => unknown;
  const prototype = tf.layers.Layer.prototype as unknown as { addWeight: AddWeight };
  const { addWeight } = prototype;
  prototype.addWeight = function (name, shape, dtype, _initializer, ...rest) {
    return addWeight.call(this, name, shape, dtype, tf.initializers.zeros(), ...rest);
  };
  try {
    return build();
  } finally {
    prototype.addWeight = addWeight;
  }
}

/** A model as the function that a recipe calls outside of training. */
export function applyOf(tf: Tf, model: LayersModel): Apply {
  const byName = (weights: LayersModel['weights']): Record<string, Tensor> =>
    Object.fromEntries(weights.map((weight) => [weight.originalName, weight.read()]));
  const call = (...inputs: Tensor[]): unknown =>
    withNoise(tf, undefined, () => model.apply(inputs, { training: false }));
  return Object.assign(call, {
    weights: byName(model.weights),
    frozenWeights: byName(model.nonTrainableWeights),
  }) as unknown as Apply;
}

/** Calls a function with a recipe's networks, and resolves to its result. */
type WithNetworks<Network> = <Result>(
  use: (networks: Readonly<Record<string, Network>>) => Result,
) => Promise<Result>;

/**
 * Loads only the networks that are used. Loading is asynchronous and a recipe's functions are not,
 * so a function that reads a missing network is interrupted, and called again once it is loaded.
 */
export function loadOnDemand<Network>(
  names: readonly string[],
  load: (name: string) => Promise<Network>,
): WithNetworks<Network> {
  const loading = new Map<string, Promise<unknown>>();
  const networks: Record<string, Network> = {};
  let missing: string | undefined;
  for (const name of names) {
    const get = (): never => {
      missing ??= name;
      throw new Error(`the network '${name}' is needed, but its weights were not loaded`);
    };
    Object.defineProperty(networks, name, { get, enumerable: true, configurable: true });
  }
  const loadOnce = (name: string): Promise<unknown> => {
    if (!loading.has(name))
      loading.set(
        name,
        load(name).then((value) => Object.defineProperty(networks, name, { value })),
      );
    return loading.get(name)!;
  };
  return async (use) => {
    for (;;) {
      missing = undefined;
      try {
        return use(networks);
      } catch (error) {
        if (missing === undefined) throw error;
        await loadOnce(missing);
      }
    }
  };
}
