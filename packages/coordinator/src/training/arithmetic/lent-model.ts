/**
 * The model as a loan carries it, there and back: network by network the weights, the optimizer's
 * slots and the state.
 */
import {
  copyWith,
  movedLength,
  type Chunked,
  type RoundReport,
  type Threads,
} from '@lockstep/shared';
import type { Model, Network } from './model.ts';
import type { Committed } from './round.ts';
import { prepareToChange } from './sent-weights.ts';

/** The arrays of a network that replicas change: all but frozen weights. */
function changingFlats({ weights, optimizer, manifest, state }: Network): Float32Array[] {
  const moved = state === undefined ? [] : [state.subarray(0, movedLength(manifest.state!))];
  return [weights, ...Object.values(optimizer.state().slots), ...moved];
}

/** Lengths of the arrays with which a replica returns the model. */
export function returnLengths(model: Model): number[] {
  return [...model.values()].flatMap(changingFlats).map(({ length }) => length);
}

interface Returned {
  readonly flats: readonly Float32Array[];
  /** How often each network was updated during the loan. */
  readonly updates: Readonly<Record<string, number>>;
  readonly isBeingSent: boolean;
}

/**
 * Overwrites the model with a replica's. Its arrays have all arrived: a sender that dies now cannot
 * leave half of it.
 */
export function* takeBack(
  model: Model,
  { flats, updates, isBeingSent }: Returned,
  threads: Threads,
): Chunked<void> {
  const left = [...flats];
  for (const network of model.values()) {
    yield* prepareToChange(network, isBeingSent, threads);
    for (const flat of changingFlats(network)) yield* copyWith(threads, left.shift()!, flat);
    for (let update = 0; update < updates[network.name]!; update += 1) network.optimizer.complete();
  }
}

/**
 * Losses, norms and times of a round, from its members' reports. The times are those of the one
 * that computed longest, for which all waited.
 */
export function committedOf(phase: string, reports: readonly RoundReport[]): Committed {
  const { loss, metrics, networks, seconds } = reports.reduce((last, each) =>
    each.seconds.compute > last.seconds.compute ? each : last,
  );
  const updated = networks.map(({ name, gradientNorm, updateNorm, learningRate }) => ({
    name,
    gradientNorm,
    updateNorm,
    learningRate,
  }));
  return {
    phase,
    loss,
    metrics,
    networks: updated,
    reduceSeconds: seconds.reduce,
    applySeconds: seconds.apply,
  };
}
