/**
 * Where a summed gradient becomes new weights, in the coordinator and in replicas: it is checked
 * and clipped, and the optimizers apply it.
 */
import { squaredDifference, squaredNorm, squaredNormInParts } from '../numbers/kernels/sums.ts';
import { inParts, partLength, type Chunked } from '../numbers/chunked.ts';
import { oneThread, type Threads } from '../numbers/share.ts';
import { type Manifest, movedLength } from '../numbers/tensor/manifest.ts';
import { type Ranges, rangesWithin } from '../numbers/tensor/sparse-flat.ts';
import { squaredNormOfRanges } from '../numbers/tensor/sparse-norm.ts';
import { constrain } from './constraints.ts';
import { clipScale, type Optimizer } from './optimizer.ts';
import { moveState } from './state.ts';

/** A network with all that an update changes. */
export interface TrainedNetwork {
  readonly name: string;
  readonly manifest: Manifest;
  /** The network's trained parameters, one after the other. */
  readonly weights: Float32Array;
  readonly optimizer: Optimizer;
  /** Moving averages of batch statistics, and frozen weights. Undefined if the network has none. */
  readonly state: Float32Array | undefined;
}

/**
 * How an update changed one network: the norms of its gradient and of the change, and the learning
 * rate.
 */
export interface UpdatedNetwork {
  readonly name: string;
  /** L2 norm of the gradient before clipping. */
  readonly gradientNorm: number;
  /** L2 norm of the change of the weights in this update; undefined if it was not measured. */
  readonly updateNorm: number | undefined;
  readonly learningRate?: number | undefined;
}

export interface ApplyOptions {
  /** Completed training steps, which the learning rate depends on. */
  readonly step: number;
  /**
   * A factor that is applied first to the gradient, but not to the batch statistics behind it
   * (`BatchStats.factor`). Default: 1.
   */
  readonly factor?: number | undefined;
  /**
   * Whether to find the L2 norm of the change of the weights, which costs a copy of the weights,
   * part by part.
   */
  readonly isMeasured?: boolean | undefined;
}

interface HostOptions<Network> extends ApplyOptions {
  readonly threads?: Threads | undefined;
  /** If given, the gradient is +0 outside these ranges, and stays so. */
  readonly ranges?: Ranges | undefined;
  /** Called before a network's weights change. It may replace them by a copy. */
  readonly beforeChange?: (network: Network) => Chunked<void>;
}

/**
 * Updates networks with the summed gradients and batch statistics. Undefined if any is not finite:
 * no network was changed then. All settings come from `optimizer.spec`, which replicas get too.
 */
export function* applySummedGradient<Network extends TrainedNetwork>(
  networks: readonly Network[],
  gradient: Float32Array,
  {
    step,
    factor = 1,
    isMeasured = false,
    threads = oneThread,
    ranges,
    beforeChange,
  }: HostOptions<Network>,
): Chunked<UpdatedNetwork[] | undefined> {
  let start = 0;
  // One pass finds the norm, which is finite exactly if the gradient is. Another clips on the way
  // into the optimizer.
  const updates: { network: Network; own: Float32Array; gradientNorm: number }[] = [];
  for (const network of networks) {
    const own = gradient.subarray(start, (start += network.manifest.length));
    const used = ranges && rangesWithin(ranges, start - own.length, start);
    if (factor !== 1) yield* multiplyFlat(own, factor, used);
    const squares =
      used === undefined ? yield* squaredNormInParts(own) : squaredNormOfRanges(own, used);
    updates.push({ network, own, gradientNorm: Math.sqrt(squares) });
  }
  const states = networks.flatMap(({ manifest, state }) => {
    if (manifest.state === undefined) return [];
    return [
      {
        state: state!,
        layout: manifest.state,
        moments: gradient.subarray(start, (start += movedLength(manifest.state))),
      },
    ];
  });
  const norms = [
    ...updates.map(({ gradientNorm }) => gradientNorm),
    ...states.map(({ moments }) => squaredNorm(moments)),
  ];
  if (!norms.every(Number.isFinite)) return undefined;
  for (const { state, layout, moments } of states) moveState(state, layout, moments);
  const updated: UpdatedNetwork[] = [];
  for (const { network, own, gradientNorm } of updates) {
    if (beforeChange !== undefined) yield* beforeChange(network);
    const scale = clipScale(gradientNorm, network.optimizer.spec.clipNorm);
    const begun = network.optimizer.begin(network.weights, own, { scale, step });
    const squares = isMeasured ? yield* measured(network.weights, begun.part) : undefined;
    if (squares === undefined) yield* threads.share(own.length, begun.part, begun.task);
    begun.complete();
    yield* constrain(network.manifest, network.weights);
    const updateNorm = squares === undefined ? undefined : Math.sqrt(squares);
    updated.push({
      name: network.name,
      gradientNorm,
      updateNorm,
      learningRate: network.optimizer.rateAt?.(step),
    });
  }
  return updated;
}

/** Multiplies in float64, and rounds once. With `ranges`, it multiplies only their elements. */
export function* multiplyFlat(
  flat: Float32Array,
  factor: number,
  ranges: Ranges = Uint32Array.of(0, flat.length),
): Chunked<void> {
  for (let at = 0; at < ranges.length; at += 2) {
    const first = ranges[at]!;
    yield* inParts(ranges[at + 1]! - first, (start, end) => {
      for (let index = first + start; index < first + end; index += 1) flat[index]! *= factor;
    });
  }
}

/**
 * Changes weights by `change`, part by part. Returns the sum of squares of what was added to them.
 */
function* measured(
  weights: Float32Array,
  change: (start: number, end: number) => void,
): Chunked<number> {
  let squares = 0;
  // One for all parts: several would be as much garbage as the network.
  const before = new Float32Array(Math.min(partLength, weights.length));
  yield* inParts(weights.length, (start, end) => {
    before.set(weights.subarray(start, end));
    change(start, end);
    squares += squaredDifference(weights.subarray(start, end), before);
  });
  return squares;
}
