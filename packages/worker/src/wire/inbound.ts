/**
 * Reads messages of the coordinator: checks them, finds the tensors of a WORK, and answers or
 * passes on what is not for the core.
 */
import {
  decode,
  type Fetch,
  type Chunked,
  type PeerId,
  type Pieces,
  type RoundMessage,
  splitFence,
  type StartMessage,
  toWorker,
  type Work,
  version,
} from '@lockstep/shared';
import type { Event, WorkTensors } from '../core/events.ts';
import type { BasePieces } from './base-pieces.ts';
import type { ModelTransfers } from './model-transfers.ts';
import type { MemorySharing } from './sharing.ts';

export interface Receiver {
  readonly peer: PeerId;
  readonly sharing: MemorySharing;
  readonly sendSegment: (fetch: Fetch) => void;
  readonly basePieces: Pick<BasePieces, 'take' | 'welcomed'>;
  readonly transfers: Pick<ModelTransfers, 'take'>;
  readonly ignore: (reason: string) => void;
}

export function* receive(pieces: Pieces, receiver: Receiver): Chunked<Event | undefined> {
  const { peer, sharing, sendSegment, basePieces, ignore } = receiver;
  const decoded = decode(toWorker, pieces);
  if (!decoded.ok && decoded.otherRelease !== undefined) {
    const { name, refusal } = decoded.otherRelease;
    const reason =
      refusal === undefined
        ? `The coordinator has ${name}, and this worker has Lockstep ${version}. Install the same release on both.`
        : `The coordinator refused this worker, which has Lockstep ${version}: ${refusal}`;
    return { type: 'failed', code: 'version-mismatch', reason };
  }
  if (!decoded.ok || decoded.message.peer !== peer) {
    ignore(decoded.ok ? 'a message for another worker' : decoded.reason);
    return undefined;
  }
  const { message, frames } = decoded;
  if (message.type === 'work' || message.type === 'start')
    return yield* readWork(message, frames, sharing);
  if (message.type === 'round') return yield* readRound(message, frames, sharing);
  if (message.type === 'model' || message.type === 'received')
    receiver.transfers.take(message, frames);
  else if (message.type === 'fetch') sendSegment(message);
  else if (message.type === 'piece') basePieces.take(message, frames);
  else {
    if (message.type === 'welcome') {
      sharing.open(message.region, message.samples);
      basePieces.welcomed(splitFence(message).fence);
    }
    return message;
  }
  return undefined;
}

/**
 * Reads a WORK or a START without copying its tensors. Shared memory is written again only when the
 * round is over for this worker (committed, or its shards reassigned): what it still computes from
 * there is dropped.
 */
function* readWork(
  { payload, ...work }: Work | StartMessage,
  frames: readonly Pieces[],
  sharing: MemorySharing,
): Chunked<Event> {
  const flats = yield* sharing.carrier().unpack(payload, frames);
  const need = {
    type: 'need',
    ...splitFence(work).fence,
    workId: work.workId,
    networks: work.sends,
  } as const;
  if (flats === 'damaged') return { ...need, damaged: true };
  // Newer weights have replaced them in shared memory: this order is late, and another one is on
  // its way.
  if (flats === undefined && payload.carrier !== 'inline') return need;
  const tensors = flats === undefined ? undefined : tensorsOf(flats, work);
  if (tensors !== undefined) return { ...work, tensors: { ...tensors, table: sharing.table() } };
  return {
    type: 'failed',
    code: 'compute-failed',
    reason: 'The coordinator sent a malformed WORK message, whose frames do not match its header.',
  };
}

/**
 * Reads a ROUND without copying its samples: their shared memory is written again only when the
 * round is committed, or the loan is over.
 */
function* readRound(
  { payload, ...round }: RoundMessage,
  frames: readonly Pieces[],
  sharing: MemorySharing,
): Chunked<Event> {
  const flats = yield* sharing.carrier().unpack(payload, frames);
  const sampleBytes = [round, ...(round.ahead ?? [])].reduce(
    (sum, { sampleBytes: own = 0 }) => sum + 4 * Math.ceil(own / 4),
    0,
  );
  const tensors =
    flats === undefined || flats === 'damaged'
      ? undefined
      : tensorsOf(flats, { sends: [], sampleBytes });
  return tensors === undefined
    ? { ...round, type: 'round-damaged' }
    : { ...round, samples: tensors.samples, table: sharing.table() };
}

/**
 * Sorts the arrays of a WORK into weights, states, averages, and samples. Undefined if their number
 * or length does not fit.
 */
export function tensorsOf(
  flats: readonly Float32Array[],
  {
    sends: weights,
    states = [],
    averages = [],
    sampleBytes,
  }: Pick<Work, 'sends' | 'states' | 'averages' | 'sampleBytes'>,
): WorkTensors | undefined {
  const sent = weights.length + states.length + averages.length;
  const [samples = new Float32Array(0), ...others] = flats.slice(sent);
  if (flats.length < sent || others.length > 0 || samples.length !== Math.ceil(sampleBytes / 4))
    return undefined;
  const named = (networks: readonly string[], start: number): Record<string, Float32Array> =>
    Object.fromEntries(networks.map((network, index) => [network, flats[start + index]!]));
  return {
    weights: flats.slice(0, weights.length),
    states: named(states, weights.length),
    averages: named(averages, weights.length + states.length),
    samples: new Uint8Array(samples.buffer, samples.byteOffset, sampleBytes),
  };
}
