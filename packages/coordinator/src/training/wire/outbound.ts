/**
 * WORK and START messages: the core's decision that a worker computes shards, and the tensors that
 * it needs for them.
 */
import {
  copyInParts,
  type Draft,
  type GenerateRequest,
  type KeyedFlat,
  movedLength,
  oneThread,
  type Chunked,
  type RoundAhead,
  type ShortFormat,
  type Threads,
  toGenerateFields,
  type Work,
} from '@lockstep/shared';
import type { Network } from '../arithmetic/model.ts';
import type { Trainer } from '../arithmetic/trainer.ts';
import { roundedWeights, weightsToSend } from '../arithmetic/sent-weights.ts';
import type { Cursor } from '../core/cursor.ts';
import type { Do } from '../core/events.ts';
import { indexInRecipe, type Plan } from '../core/plan.ts';
import { weightFormat } from '../core/versions.ts';

/**
 * The tensors of a WORK, in its order: weights, states, averages, samples. The other fields are
 * those of the message.
 */
interface Load extends Pick<
  Draft<Work>,
  'states' | 'averages' | 'sampleBytes' | 'batchSize' | 'poisson' | 'takesSparse'
> {
  readonly flats: readonly KeyedFlat[];
  /** What a `generate` task asks for. */
  readonly request: GenerateRequest;
}

/** Collects the tensors that a WORK carries. */
export function* load(
  effect: Do<'assign'>,
  trainer: Trainer,
  run: Pick<Plan['run'], 'wire' | 'variant'>,
  threads: Threads = oneThread,
): Chunked<Load> {
  const { task, sends, versions, workId, seat } = effect;
  // The worker may now write over its last answer.
  yield* trainer.detach();
  const model = trainer.model()!;
  const sent = sends.map((name) => model.get(name)!);
  const states = sent.flatMap((network) => stateToSend(network, effect) ?? []);
  const isTraining = task !== 'generate' && task !== 'evaluate';
  const averages = isTraining
    ? []
    : [...model.values()].filter(({ optimizer }) => optimizer.average !== undefined);
  const samples = trainer.samplesOf(effect);
  const weights: KeyedFlat[] = [];
  for (const network of sent)
    weights.push(
      yield* weightsOf(
        network,
        nameSharedWeights(network.name, run),
        versions[network.name]!,
        weightFormat(run, task),
        threads,
      ),
    );
  return {
    flats: [
      ...weights,
      ...states.map(({ flat }) => flat),
      ...averages.map(({ name, optimizer }) =>
        copied(`average of ${name}`, versions[name]!, optimizer.average!),
      ),
      ...(samples.length === 0
        ? []
        : [
            copied(
              `samples of seat ${seat}`,
              workId,
              asFlat(samples),
              trainer.sampleMemory.length / 4,
            ),
          ]),
    ],
    states: namesOf(states),
    averages: namesOf(averages),
    sampleBytes: samples.length,
    batchSize: trainer.batchSize(),
    poisson: trainer.poisson(),
    takesSparse: trainer.takesSparse() || undefined,
    request: trainer.request(),
  };
}

/** Names the place of a network's weights in shared memory. Each variant of a pool has its own. */
export function nameSharedWeights(
  network: string,
  { variant }: Pick<Plan['run'], 'variant'>,
): string {
  return variant === undefined ? network : `${network} of variant ${variant.index}`;
}

function* weightsOf(
  network: Network,
  key: string,
  version: number,
  format: ShortFormat | undefined,
  threads: Threads,
): Chunked<KeyedFlat> {
  const { name, weights } = network;
  if (format === undefined)
    return { key, version, live: weights, snapshot: () => weightsToSend(network, threads) };
  return {
    key: `rounded ${name}`,
    version,
    ...(yield* roundedWeights(network, format)),
    isConstant: true,
  };
}

/**
 * Returns the part of a network's state to send, or undefined if there is none. The frozen weights
 * at its end go only to a worker that has no earlier version.
 */
function stateToSend(
  { name, manifest, state }: Pick<Network, 'name' | 'manifest' | 'state'>,
  { held, versions }: Do<'assign'>,
) {
  if (state === undefined) return undefined;
  const moved = movedLength(manifest.state!);
  if (moved < state.length && !held.includes(name))
    return { name, flat: copied(`whole state of ${name}`, versions[name]!, state) };
  return moved === 0
    ? undefined
    : { name, flat: copied(`state of ${name}`, versions[name]!, state.subarray(0, moved)) };
}

/**
 * Describes an array that is copied for its message. With the version NaN, shared memory is always
 * rewritten.
 */
export function copied(
  key: string,
  version: number,
  live: Float32Array,
  room = live.length,
): KeyedFlat {
  return { key, version, room, live, snapshot: () => copyInParts(live) };
}

export function asFlat({ buffer, byteOffset, length }: Uint8Array): Float32Array {
  return new Float32Array(buffer, byteOffset, Math.ceil(length / 4));
}

function namesOf(networks: readonly { readonly name: string }[]): string[] | undefined {
  return networks.length === 0 ? undefined : networks.map(({ name }) => name);
}

/** Where the batch of a round begins, for a worker that has the data, if the round reads any. */
export function positionFor({ phases }: Plan, cursor: Cursor, hasData = false): number | undefined {
  return hasData && phases[cursor.phase]!.readsData ? cursor.samplePosition : undefined;
}

/** The field `ahead` of a WORK or a ROUND. */
export function aheadFor(
  plan: Plan,
  cursors: readonly Cursor[] = [],
  hasData = false,
): RoundAhead[] | undefined {
  if (cursors.length === 0) return undefined;
  return cursors.map((cursor) => {
    const { step, phase } = cursor;
    const samplePosition = positionFor(plan, cursor, hasData);
    return samplePosition === undefined ? { step, phase } : { step, phase, samplePosition };
  });
}

/**
 * Builds a WORK, or the START that replaces it. `load` has the fields that describe its tensors.
 * With `timed`, it asks for timestamps.
 */
export function workMessage(
  effect: Do<'assign'>,
  plan: Plan,
  { request, ...load }: Omit<Load, 'flats'> & Pick<Work, 'payload'>,
  timed: boolean,
) {
  const { to: peer, cursor, evaluation, hasData, workId, task, shards, versions, sends } = effect;
  const { runId, term } = plan;
  const fence = { runId, term, peer, round: cursor.round };
  const common = { ...fence, workId, variant: plan.run.variant?.id, versions, sends, ...load };
  if (effect.isHandedOut) return { type: 'start', ...common, timed: timed || undefined } as const;
  return {
    type: 'work',
    ...common,
    task,
    shards,
    phase: evaluation === undefined ? cursor.phase : indexInRecipe(plan, evaluation.evaluation),
    rows: evaluation && {
      start: evaluation.start,
      count: evaluation.count,
      ...(evaluation.isOnce && { isOnce: evaluation.isOnce }),
      ...(evaluation.hasWholeBatches && { hasWholeBatches: evaluation.hasWholeBatches }),
    },
    ...(task === 'generate' && toGenerateFields(request)),
    samplePosition: positionFor(plan, cursor, hasData),
    ahead: aheadFor(plan, effect.ahead, hasData),
    timed: timed || undefined,
  } as const;
}
