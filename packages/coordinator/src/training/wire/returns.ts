/**
 * Models on their way back from replicas. Each is collected beside the coordinator's own copy, which
 * must stay whole in case the sender dies, and checksummed as it arrives.
 */
import {
  type Carrier,
  type Chunked,
  createChecksum,
  free,
  type ModelMessage,
  type ModelSegment,
  type PeerId,
  type Pieces,
  readModelSegment,
} from '@lockstep/shared';
import { arraysOf } from '../arithmetic/lent-model.ts';
import type { Trainer } from '../arithmetic/trainer.ts';
import type { State } from '../core/state.ts';

interface Arrival {
  readonly workId: number;
  readonly flats: readonly Float32Array[];
  readonly checksum: ReturnType<typeof createChecksum>;
  segments: number;
}

export type Returns = ReturnType<typeof createReturns>;

export function createReturns(trainer: Pick<Trainer, 'model' | 'segments'>) {
  const arrivals = new Map<PeerId, Arrival>();

  function drop(peer: PeerId): void {
    arrivals.get(peer)?.flats.forEach(free);
    arrivals.delete(peer);
  }

  function arrivalOf(peer: PeerId, workId: number): Arrival {
    if (arrivals.get(peer)?.workId === workId) return arrivals.get(peer)!;
    drop(peer);
    const lengths = arraysOf(trainer.model()!).map(() => 0);
    for (const { array, end } of trainer.segments('return')) lengths[array] = end;
    const flats = lengths.map((length) => new Float32Array(length));
    arrivals.set(peer, { workId, flats, checksum: createChecksum(), segments: 0 });
    return arrivals.get(peer)!;
  }

  return {
    /**
     * Stores the next segment, and returns how many have arrived. Returns undefined for a segment
     * out of sequence, such as a duplicate.
     */
    *take(
      peer: PeerId,
      message: ModelMessage,
      frames: readonly Pieces[],
      carrier: Carrier,
    ): Chunked<number | 'damaged' | undefined> {
      const arrival = arrivalOf(peer, message.transfer);
      const segment: ModelSegment | undefined = trainer.segments('return')[arrival.segments];
      if (segment === undefined || message.segment !== arrival.segments) return undefined;
      const values = yield* readModelSegment(message, frames, carrier, segment);
      if (values === undefined) return 'damaged';
      const target = arrival.flats[segment.array]!.subarray(segment.start, segment.end);
      target.set(values);
      free(values);
      arrival.checksum.add(new Uint8Array(target.buffer, target.byteOffset, target.byteLength));
      return (arrival.segments += 1);
    },
    /** Hands over a model that has arrived. Undefined if segments of it are missing. */
    finish(peer: PeerId, workId: number) {
      const { flats, checksum, segments } = arrivalOf(peer, workId);
      if (segments < trainer.segments('return').length) return undefined;
      arrivals.delete(peer);
      return { payload: flats, checksum: checksum.value() };
    },
    /** Frees what has arrived for WORKs that nobody waits for any more. */
    retain(workers: State['workers']): void {
      for (const [peer, { workId }] of arrivals) {
        const work = workers.get(peer)?.work;
        if (work?.id !== workId || work.shards.length === 0) drop(peer);
      }
    },
  };
}
