/** The weights that a worker holds: one version of each network, as tensors. */
import { LockstepError, memoryError } from '@lockstep/shared';
import { recipePlace } from '@lockstep/models';
import type { Weights } from '../networks/networks.ts';
import type { Networks, WeightsByNetwork } from './recipe-functions.ts';

/** Averaged weights by network, as flat arrays, to use instead of its current weights. */
export type Averages = Readonly<Record<string, Float32Array>>;

export type HeldWeights = ReturnType<typeof createHeldWeights>;

export function createHeldWeights(networks: Networks) {
  const held = new Map<string, { readonly version: number; readonly tensors: Weights }>();
  const release = (network: string): void => held.get(network)?.tensors.forEach((tensor) => tensor.dispose());
  const tensorsOf = (network: string): Weights => {
    const weights = held.get(network);
    if (weights === undefined) throw new Error(`network '${network}' has no weights yet`);
    return weights.tensors;
  };
  return {
    set(network: string, version: number, flat: Float32Array, state?: Float32Array): void {
      if (networks[network] === undefined) throw new Error(`there is no network '${network}'`);
      const tensors = [...networks[network].split(flat), ...(state === undefined ? [] : networks[network].splitState(state))];
      release(network);
      held.set(network, { version, tensors });
    },
    version: (network: string): number | undefined => held.get(network)?.version,
    /** Runs a function of the recipe with the current weights, or averages in place of some. `what` names the function in errors. */
    run: <T>(what: string, averages: Averages = {}, run: (weights: WeightsByNetwork) => Promise<T>): Promise<T> =>
      failingAs(what, async () => {
        const weights = Object.fromEntries(
          Object.keys(networks).map((network) => [network, networks[network]!.frozen ?? tensorsOf(network)]),
        );
        const replaced = Object.entries(averages).map(([network, flat]) => [network, networks[network]!.split(flat)] as const);
        // A network keeps its state.
        for (const [network, tensors] of replaced) weights[network] = [...tensors, ...weights[network]!.slice(tensors.length)];
        try {
          return await run(weights);
        } finally {
          for (const tensor of replaced.flatMap(([, tensors]) => tensors)) tensor.dispose();
        }
      }),
    dispose(): void {
      for (const network of held.keys()) release(network);
      held.clear();
    },
  };
}

/** Text in TensorFlow's errors for an operation with a wrong argument. */
const wrongArgument = 'Invalid TF_Status: 3';

/** Tells errors of the recipe's code, which would come again with the same samples, from those of the backend, such as a lost device. */
async function failingAs<T>(what: string, run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    if (error instanceof LockstepError) throw error;
    const message = error instanceof Error ? error.message : String(error);
    const where = isOfDevice(error, message) ? undefined : recipePlace(error);
    if (where === undefined) throw new LockstepError('compute-failed', `The backend failed in ${what}: ${message}`, { cause: error });
    throw new LockstepError('recipe-invalid', `The recipe's ${what} failed in ${where}: ${message}`, { cause: error });
  }
}

function isOfDevice(error: unknown, message: string): boolean {
  // A trap of WebAssembly.
  if (memoryError(error) !== undefined || (error instanceof Error && error.name === 'RuntimeError')) return true;
  return message.includes('TF_Status') && !message.includes(wrongArgument);
}
