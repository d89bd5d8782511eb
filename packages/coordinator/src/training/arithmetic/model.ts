/**
 * The model: the weights, state and optimizer of every network, as they begin, and as checkpoints
 * hold them. `applySummedGradient` changes them.
 */
import {
  type Carriers,
  createOptimizer,
  free,
  initialFlatInParts,
  initialState,
  inParts,
  type Manifest,
  type Manifests,
  type OptimizerState,
  type Chunked,
  type Recipe,
  type SharedFlat,
  streams,
  type TrainedNetwork,
} from '@lockstep/shared';
import type { RoundedWeights } from './rounded-weights.ts';

export interface Network extends TrainedNetwork {
  /** Every commit changes them: in place, unless ZeroMQ may still read them. */
  weights: Float32Array;
  /**
   * The shared memory in which workers of this host read the weights; undefined if memory is not
   * shared.
   */
  readonly shared: SharedFlat | undefined;
  /**
   * The weights as messages to workers carry them (the array itself or a copy), until the next
   * commit.
   */
  sent: Float32Array | undefined;
  /** A rounded copy of the weights, if `--wire` asks for one. */
  rounded?: RoundedWeights;
  /** The learning rate with which the run began, which `--learning-rate-factor` multiplies. */
  readonly initialRate: number;
}

/** A network as a checkpoint holds it: everything it needs to continue as it was. */
export interface SavedNetwork {
  readonly name: string;
  readonly manifest: Manifest;
  readonly weights: Float32Array;
  readonly optimizer: { readonly kind: string } & OptimizerState;
  readonly state?: Float32Array;
}

export type Model = ReadonlyMap<string, Network>;

interface ModelOptions {
  /** Replaces the recipe's for every network. */
  readonly learningRate?: number | undefined;
  readonly saved?: readonly SavedNetwork[] | undefined;
  /**
   * Overwrites the randomly drawn initial weights and state of a network, for a run that starts
   * from weights of another.
   */
  readonly fill?: Fill | undefined;
  /**
   * Allocates shared memory for the weights of a network, which workers of this host can read.
   * Undefined if none can.
   */
  readonly share?: Carriers['share'] | undefined;
  /** Whether new weights are zeros, since the caller has its own. */
  readonly isOverwritten?: boolean;
}

export type Fill = (network: string, weights: Float32Array, state?: Float32Array) => void;

/** Creates the networks as they are at the start of a run, or as `saved`. */
export function* createModel(
  recipe: Recipe,
  manifests: Manifests,
  seed: number,
  { learningRate, saved, fill, share, isOverwritten = false }: ModelOptions = {},
): Chunked<Model> {
  const model = new Map<string, Network>();
  for (const [index, name] of Object.keys(recipe.networks).entries()) {
    const manifest = manifests[name]!;
    const before = saved?.find((network) => network.name === name);
    const initial =
      before?.weights ??
      (isOverwritten
        ? new Float32Array(manifest.length)
        : yield* initialFlatInParts(manifest, seed, streams.initialWeights + index));
    const state = before?.state?.slice() ?? initialState(manifest, seed, index);
    if (before === undefined) fill?.(name, initial, state);
    const shared = share && (yield* share(name, manifest.length));
    const weights = shared?.flat ?? new Float32Array(manifest.length);
    yield* inParts(initial.length, (start, end) =>
      weights.set(initial.subarray(start, end), start),
    );
    const optimizer = yield* createOptimizer(recipe.optimizers[name]!, weights, learningRate);
    if (before !== undefined) optimizer.restore(before.optimizer);
    // The initial weights have been copied, so free their megabytes now.
    else free(initial);
    const initialRate = optimizer.spec.learningRate;
    model.set(name, {
      name,
      manifest,
      weights,
      shared,
      optimizer,
      initialRate,
      state,
      sent: undefined,
    });
  }
  return model;
}

/**
 * The networks as they are now, for a checkpoint: not copies, so no gradient may be applied while
 * they are in use.
 */
export function savedModel(model: Model): SavedNetwork[] {
  return [...model.values()].map(({ name, manifest, weights, optimizer, state }) => ({
    name,
    manifest,
    weights,
    optimizer: { kind: optimizer.kind, ...optimizer.state() },
    ...(state === undefined ? {} : { state }),
  }));
}
