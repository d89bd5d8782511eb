/** The weights that a worker holds: one version of each network, as tensors. */
import { LockstepError, memoryError, movedLength } from '@lockstep/shared';
import { recipePlace } from '@lockstep/models/core';
import { type Backend, gpuFailure } from '@lockstep/tensorflow';
import type { Weights } from '../networks/networks.ts';
import type { Networks, WeightsByNetwork } from './recipe/recipe-functions.ts';

/** Averaged weights by network, as flat arrays, to use instead of its current weights. */
export type Averages = Readonly<Record<string, Float32Array>>;

export type HeldWeights = ReturnType<typeof createHeldWeights>;

/** The facts that error messages need. */
interface ErrorContext {
  readonly backend: Backend;
  readonly isFromScript: boolean;
  /** The `--shards` to advise if the GPU's memory is full. */
  readonly advisedShards: number | 'none';
}

export function createHeldWeights(networks: Networks, errors: ErrorContext) {
  const held = new Map<string, { readonly version: number; readonly changing: Weights }>();
  /**
   * The weights with `trainable: false`, which come last in a state. They are kept across versions,
   * so they are uploaded only once.
   */
  const frozen = new Map<string, Weights>();
  const tensorsOf = (network: string): Weights => {
    const weights = held.get(network);
    if (weights === undefined)
      throw new Error(`network '${network}' has not received its weights from the coordinator yet`);
    return [...weights.changing, ...(frozen.get(network) ?? [])];
  };
  /** Replaces a network's frozen weights. `values` must never change. */
  function setFrozen(network: string, values: Float32Array): void {
    const { splitState, manifest } = networks[network]!;
    dispose(frozen.get(network));
    frozen.set(network, splitState(values, movedLength(manifest.state!)));
  }
  return {
    set(
      network: string,
      version: number,
      flat: Float32Array,
      state: Float32Array = new Float32Array(0),
    ): void {
      if (networks[network] === undefined)
        throw new Error(`the recipe has no network '${network}'`);
      const { split, splitState, manifest } = networks[network];
      const moved = manifest.state === undefined ? 0 : movedLength(manifest.state);
      const changing = [
        ...split(flat, errors.backend.tensorOver),
        ...splitState(state.subarray(0, moved)),
      ];
      dispose(held.get(network)?.changing);
      held.set(network, { version, changing });
      // A copy, since the array is freed or overwritten with the next version.
      if (state.length > moved) setFrozen(network, state.slice(moved));
    },
    setFrozen,
    /**
     * The tensors of a network's weights and moving averages, which a replica on a GPU overwrites
     * in place.
     */
    changingOf: (network: string): Weights => held.get(network)!.changing,
    /** Notes that those tensors hold another version now. */
    overwritten: (network: string, version: number): void =>
      void held.set(network, { ...held.get(network)!, version }),
    version: (network: string): number | undefined => held.get(network)?.version,
    /**
     * Runs a function of the recipe with the current weights, or averages in place of some. `what`
     * names the function in errors.
     */
    run: <T>(
      what: string,
      averages: Averages = {},
      run: (weights: WeightsByNetwork) => Promise<T>,
    ): Promise<T> =>
      failingAs(errors, what, async () => {
        const weights = Object.fromEntries(
          Object.keys(networks).map((network) => [
            network,
            networks[network]!.frozen ?? tensorsOf(network),
          ]),
        );
        const replaced = Object.entries(averages).map(
          ([network, flat]) => [network, networks[network]!.split(flat)] as const,
        );
        // Averages replace only the weights. The state, which follows them, stays.
        for (const [network, tensors] of replaced)
          weights[network] = [...tensors, ...weights[network]!.slice(tensors.length)];
        try {
          return await run(weights);
        } finally {
          for (const tensor of replaced.flatMap(([, tensors]) => tensors)) tensor.dispose();
        }
      }),
    dispose(): void {
      for (const { changing } of held.values()) dispose(changing);
      frozen.forEach((tensors) => dispose(tensors));
      held.clear();
      frozen.clear();
    },
  };
}

function dispose(tensors: Weights = []): void {
  for (const tensor of tensors) tensor.dispose();
}

/** Text in TensorFlow's errors for an operation with a wrong argument. */
const wrongArgument = 'Invalid TF_Status: 3';

/**
 * Runs `run`, and classifies its errors: those of the recipe's code would recur with the same
 * samples, unlike those of the backend, such as a lost device.
 */
async function failingAs<T>(
  { backend, isFromScript, advisedShards }: ErrorContext,
  what: string,
  run: () => Promise<T>,
): Promise<T> {
  try {
    return await run();
  } catch (error) {
    const known =
      error instanceof LockstepError ? error : gpuFailure(error, backend, advisedShards);
    if (known !== undefined) throw known;
    const message = error instanceof Error ? error.message : String(error);
    const where = isOfDevice(error, message) ? undefined : recipePlace(error);
    if (where === undefined)
      throw new LockstepError('compute-failed', `The backend failed in ${what}: ${message}`, {
        cause: error,
      });
    throw new LockstepError(
      'recipe-invalid',
      isFromScript
        ? `The model failed: ${message}`
        : `The recipe's ${what} failed in ${where}: ${message}`,
      { cause: error },
    );
  }
}

function isOfDevice(error: unknown, message: string): boolean {
  // A trap of WebAssembly.
  if (memoryError(error) !== undefined || (error instanceof Error && error.name === 'RuntimeError'))
    return true;
  return message.includes('TF_Status') && !message.includes(wrongArgument);
}
