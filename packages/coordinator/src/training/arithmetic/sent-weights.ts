/** Provides the weights for messages, and protects messages in flight from the next update. */
import {
  copyWith,
  oneThread,
  type Chunked,
  type ShortFormat,
  type Threads,
} from '@lockstep/shared';
import type { Network } from './model.ts';
import { createRoundedWeights, type RoundedWeights } from './rounded-weights.ts';

/**
 * Returns the weights to put in a message. Weights in shared memory are copied. Others are not, so
 * ZeroMQ may still read them after `send` returns.
 */
export function* weightsToSend(network: Network, threads = oneThread): Chunked<Float32Array> {
  // Checksums are cached by typed-array view (`kernels/checksum.ts`), so each version gets a new
  // view.
  network.sent ??=
    network.shared === undefined
      ? network.weights.subarray()
      : yield* copyWith(threads, network.weights);
  return network.sent;
}

/** The weights as messages carry them in a short format. */
export function roundedWeights(
  network: Network,
  format: ShortFormat,
): ReturnType<RoundedWeights['of']> {
  return (network.rounded ??= createRoundedWeights(network.weights.length, format)).of(
    network.weights,
  );
}

/**
 * To be called before a network's weights change. `isBeingSent`: ZeroMQ may still read them for a
 * message, so a copy takes their place.
 */
export function* prepareToChange(
  network: Network,
  isBeingSent: boolean,
  threads: Threads,
): Chunked<void> {
  const { shared, sent, weights } = network;
  if (shared !== undefined) shared.changes();
  else if (isBeingSent && sent !== undefined) network.weights = yield* copyWith(threads, weights);
  network.sent = undefined;
  network.rounded?.changes(isBeingSent);
}
