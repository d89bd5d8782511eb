/**
 * The weights that a worker holds: one version of each network. On a CPU, a backend with zero-copy
 * passes reads their arrays, and gets tensors only for other work than rounds.
 */
import { elementCount, type Layout, movedLength, type Tensor } from '@lockstep/shared';
import type { Source, WeightSources } from '@lockstep/tensorflow';
import type { Weights } from '../networks/networks.ts';
import type { Averages } from './compute-interface.ts';
import { type ErrorContext, failingAs } from './failing-as.ts';
import type { Networks, WeightsByNetwork } from './recipe/recipe-functions.ts';

export type HeldWeights = ReturnType<typeof createHeldWeights>;

/** The weights of a network, and the part of its state that training changes. */
interface Version {
  readonly version: number;
  readonly flat: Float32Array;
  readonly moved: Float32Array;
  /** `flat` and the state, cut into an array for each parameter. */
  arrays?: readonly Float32Array[];
  tensors?: Weights;
}

export function createHeldWeights(networks: Networks, errors: ErrorContext) {
  const { jit, accelerator } = errors.backend;
  const readsArrays = jit !== undefined && accelerator === undefined;
  const names = Object.keys(networks);
  const held = new Map<string, Version>();
  /**
   * The weights with `trainable: false`, which come last in a state. They are kept across versions,
   * so they are uploaded only once.
   */
  const frozen = new Map<string, Weights>();

  function versionOf(network: string): Version {
    const found = held.get(network);
    if (found === undefined)
      throw new Error(`network '${network}' has not received its weights from the coordinator yet`);
    return found;
  }
  function tensorsOf(network: string): Weights {
    const own = versionOf(network);
    const { split, splitState } = networks[network]!;
    return (own.tensors ??= [...split(own.flat, jit?.tensorOver), ...splitState(own.moved)]);
  }
  function arraysOf(network: string): readonly Float32Array[] {
    const own = versionOf(network);
    const { manifest } = networks[network]!;
    return (own.arrays ??= [...cut(own.flat, manifest), ...cut(own.moved, manifest.state)]);
  }
  function listAll<T extends Source>(changingOf: (network: string) => readonly T[]) {
    const all: Record<string, readonly (T | Tensor)[]> = {};
    for (const name of names)
      all[name] = networks[name]!.frozen ?? [...changingOf(name), ...(frozen.get(name) ?? [])];
    return all;
  }
  /** Replaces a network's frozen weights. `values` must never change. */
  function setFrozen(network: string, values: Float32Array): void {
    const { splitState, manifest } = networks[network]!;
    dispose(frozen.get(network));
    frozen.set(network, splitState(values, movedLength(manifest.state!)));
  }
  return {
    /** The arrays must not change until the next version is set. */
    set(
      network: string,
      version: number,
      flat: Float32Array,
      state: Float32Array = new Float32Array(0),
    ): void {
      if (networks[network] === undefined)
        throw new Error(`the recipe has no network '${network}'`);
      const { manifest } = networks[network];
      if (flat.length !== manifest.length)
        throw new Error(
          `the weight buffer has ${flat.length} elements, but the network has ${manifest.length}`,
        );
      const moved = manifest.state === undefined ? 0 : movedLength(manifest.state);
      dispose(held.get(network)?.tensors);
      held.set(network, { version, flat, moved: state.subarray(0, moved) });
      if (!readsArrays) tensorsOf(network);
      // A copy, since the array is freed or overwritten with the next version.
      if (state.length > moved) setFrozen(network, state.slice(moved));
    },
    setFrozen,
    /**
     * The tensors of a network's weights and moving averages, which a replica on a GPU overwrites
     * in place.
     */
    changingOf: tensorsOf,
    /** Notes that those tensors hold another version now. */
    overwritten: (network: string, version: number): void =>
      void held.set(network, { ...held.get(network)!, version }),
    version: (network: string): number | undefined => held.get(network)?.version,
    /** The current weights as tensors. Not to be called inside `tf.tidy`, which would dispose them. */
    tensors: (): WeightsByNetwork => listAll(tensorsOf),
    /**
     * The current weights for a zero-copy pass: arrays where they have come as such and the CPU
     * computes, and else tensors.
     */
    sources: (): WeightSources => listAll<Source>(readsArrays ? arraysOf : tensorsOf),
    /** Runs a function of the recipe, and classifies its errors. `what` names the function in them. */
    guard: <T>(what: string, run: () => Promise<T>): Promise<T> =>
      failingAs(errors, networks, what, run),
    /**
     * Runs a function as `guard` does, and gives it the current weights, or averages in place of
     * some.
     */
    run: <T>(
      what: string,
      averages: Averages = {},
      run: (weights: WeightsByNetwork) => Promise<T>,
    ): Promise<T> =>
      failingAs(errors, networks, what, () =>
        withAverages(networks, listAll(tensorsOf), averages, run),
      ),
    dispose(): void {
      for (const { tensors } of held.values()) dispose(tensors);
      frozen.forEach((tensors) => dispose(tensors));
      held.clear();
      frozen.clear();
    },
  };
}

async function withAverages<T>(
  networks: Networks,
  weights: Record<string, Weights>,
  averages: Averages,
  run: (weights: WeightsByNetwork) => Promise<T>,
): Promise<T> {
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
}

/** Returns the parameters of a layout that lie in an array. */
const cut = (flat: Float32Array, layout: Layout | undefined): Float32Array[] =>
  (layout?.parameters ?? [])
    .filter(({ offset }) => offset < flat.length)
    .map(({ shape, offset }) => flat.subarray(offset, offset + elementCount(shape)));

function dispose(tensors: Weights = []): void {
  for (const tensor of tensors) tensor.dispose();
}
