/**
 * The model as it is sent to replicas and back: for each network its weights, the optimizer's
 * slots, and its state.
 */
import {
  copyWith,
  free,
  type ModelSegment,
  modelSegments,
  type Chunked,
  type Threads,
} from '@lockstep/shared';
import type { ReportedRound } from '../core/events.ts';
import type { Model, Network } from './model.ts';
import type { CommittedRound } from './round.ts';
import { prepareToChange } from './sent-weights.ts';

function arraysOfNetwork({ weights, optimizer, state }: Network): Float32Array[] {
  return [weights, ...Object.values(optimizer.state().slots), ...(state ? [state] : [])];
}

/** The model's own arrays, in the order that `ModelSegment.array` counts. */
export function arraysOf(model: Model): Float32Array[] {
  return [...model.values()].flatMap(arraysOfNetwork);
}

export function segmentsOfModel(
  model: Model,
  direction: 'lend' | 'return',
  segmentBytes: number,
): ModelSegment[] {
  const networks = [...model.values()].map(({ manifest, optimizer }) => ({
    manifest,
    slots: Object.keys(optimizer.state().slots),
  }));
  return modelSegments(networks, direction, segmentBytes);
}

interface ReturnedModel {
  /** The arrays in the order of `arraysOf`, without frozen weights. `takeBack` frees them. */
  readonly flats: readonly Float32Array[];
  /** How often each network was updated during the loan. */
  readonly updates: Readonly<Record<string, number>>;
  readonly isBeingSent: boolean;
}

/**
 * Overwrites the model with a replica's. All arrays have already arrived, so a sender that dies now
 * cannot leave it half written.
 */
export function* takeBack(
  model: Model,
  { flats, updates, isBeingSent }: ReturnedModel,
  threads: Threads,
): Chunked<void> {
  const left = [...flats];
  for (const network of model.values()) {
    yield* prepareToChange(network, isBeingSent, threads);
    for (const own of arraysOfNetwork(network)) {
      const returned = left.shift()!;
      yield* copyWith(threads, returned, own.subarray(0, returned.length));
      free(returned);
    }
    for (let update = 0; update < updates[network.name]!; update += 1) network.optimizer.complete();
  }
}

/**
 * Losses, norms and times of a round, from its members' reports. The times are those of the one
 * that computed longest, for which all waited.
 */
export function committedOf(phase: string, reports: readonly ReportedRound[]): CommittedRound {
  const { loss, metrics, predictions, networks, seconds, agoSeconds } = reports.reduce(
    (last, each) => (each.seconds.compute > last.seconds.compute ? each : last),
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
    ...(predictions && { predictions }),
    networks: updated,
    reduceSeconds: seconds.reduce,
    applySeconds: seconds.apply,
    agoSeconds,
  };
}
