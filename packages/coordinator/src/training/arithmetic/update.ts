/** Where a summed gradient becomes new weights: it is checked and clipped, and the optimizers apply it. */
import {
  copyWith,
  inParts,
  movedLength,
  oneThread,
  partLength,
  type Parts,
  type Recipe,
  type ShortFormat,
  squaredNorm,
  squaredNormInParts,
  type Threads,
} from '@lockstep/shared';
import { constrain } from './constraints.ts';
import type { Network } from './model.ts';
import { clipScale } from './optimizer/optimizer.ts';
import { createRoundedWeights, type RoundedWeights } from './rounded-weights.ts';
import { moveState } from './state.ts';

/** The weights as messages carry them: a copy where memory is shared. Otherwise ZeroMQ reads the weights themselves after `send`. */
export function* weightsToSend(network: Network, threads = oneThread): Parts<Float32Array> {
  // Checksums are remembered by view (`kernels/checksum.ts`), so each version gets a view of its own.
  network.sent ??= network.shared === undefined ? network.weights.subarray() : yield* copyWith(threads, network.weights);
  return network.sent;
}

/** The weights as messages carry them in a short format. */
export function roundedWeights(network: Network, format: ShortFormat): ReturnType<RoundedWeights['of']> {
  return (network.rounded ??= createRoundedWeights(network.weights.length, format)).of(network.weights);
}

/** How an update changed one network: the norms of its gradient and of the change, and the learning rate. */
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
  /** Whether to find the L2 norm of the change of the weights, which costs a copy of the weights, part by part. */
  readonly isMeasured?: boolean;
  /** Whether ZeroMQ may still read the weights for a message: then a copy of them is updated. */
  readonly isBeingSent?: boolean;
  readonly threads?: Threads;
}

/** Updates networks with the summed gradients and batch statistics. Undefined if any is not finite: nothing was changed then. */
export function* applyGradients(
  networks: readonly Network[],
  recipe: Recipe,
  gradient: Float32Array,
  { step, isMeasured = false, isBeingSent = false, threads = oneThread }: ApplyOptions,
): Parts<UpdatedNetwork[] | undefined> {
  let start = 0;
  // One pass finds the norm, which is finite exactly if the gradient is. Another clips on the way into the optimizer.
  const updates: { network: Network; own: Float32Array; gradientNorm: number }[] = [];
  for (const network of networks) {
    const own = gradient.subarray(start, (start += network.manifest.length));
    updates.push({ network, own, gradientNorm: Math.sqrt(yield* squaredNormInParts(own)) });
  }
  const states = networks.flatMap(({ manifest, state }) => {
    if (manifest.state === undefined) return [];
    return [{ state: state!, layout: manifest.state, moments: gradient.subarray(start, (start += movedLength(manifest.state))) }];
  });
  const norms = [...updates.map(({ gradientNorm }) => gradientNorm), ...states.map(({ moments }) => squaredNorm(moments))];
  if (!norms.every(Number.isFinite)) return undefined;
  for (const { state, layout, moments } of states) moveState(state, layout, moments);
  const updated: UpdatedNetwork[] = [];
  for (const { network, own, gradientNorm } of updates) {
    yield* prepareToChange(network, isBeingSent, threads);
    const scale = clipScale(gradientNorm, recipe.optimizers[network.name]!.clipNorm);
    const begun = network.optimizer.begin(network.weights, own, { scale, step });
    const squares = isMeasured ? yield* measured(network.weights, begun.part) : undefined;
    if (squares === undefined) yield* threads.share(own.length, begun.part, begun.task);
    begun.complete();
    yield* constrain(network.manifest, network.weights);
    const updateNorm = squares === undefined ? undefined : Math.sqrt(squares);
    updated.push({ name: network.name, gradientNorm, updateNorm, learningRate: network.optimizer.rateAt?.(step) });
  }
  return updated;
}

function* prepareToChange(network: Network, isBeingSent: boolean, threads: Threads): Parts<void> {
  const { shared, sent, weights } = network;
  if (shared !== undefined) shared.changes();
  else if (isBeingSent && sent !== undefined) network.weights = yield* copyWith(threads, weights);
  network.sent = undefined;
  network.rounded?.changes(isBeingSent);
}

/** Changes weights by `change`, part by part. Returns the sum of squares of what was added to them. */
function* measured(weights: Float32Array, change: (start: number, end: number) => void): Parts<number> {
  let squares = 0;
  // One for all parts: several would be as much garbage as the network.
  const before = new Float32Array(Math.min(partLength, weights.length));
  yield* inParts(weights.length, (start, end) => {
    before.set(weights.subarray(start, end));
    change(start, end);
    for (let index = start; index < end; index += 1) squares += (before[index - start]! - weights[index]!) ** 2;
  });
  return squares;
}
