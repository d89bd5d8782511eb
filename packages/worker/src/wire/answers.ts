/**
 * Sends answers. A long one stays here until the coordinator has fetched it
 * (`coordinator/src/training/wire/fetches.ts`).
 */
import {
  type Clock,
  copyWithChecksum,
  createSendMemory,
  encode,
  type Fetch,
  free,
  type Frames,
  type Chunked,
  splitFence,
} from '@lockstep/shared';
import type { Answer } from '../core/events.ts';
import type { Observer } from '../metrics/observer.ts';
import type { MemorySharing } from './sharing.ts';

export interface AnswersOptions {
  readonly sharing: MemorySharing;
  readonly send: (frames: Frames) => void;
  /**
   * Size from which an answer that is sent in messages is kept until the coordinator fetches it.
   */
  readonly longAnswerBytes: number;
  readonly clock: Clock;
  readonly observer: Observer;
}

export function createAnswers({ sharing, send, longAnswerBytes, clock, observer }: AnswersOptions) {
  const memory = createSendMemory();
  let kept:
    | { readonly result: Pick<Answer, 'runId' | 'term' | 'workId'>; readonly frames: Frames }
    | undefined;
  /**
   * Number of the last answer, for shared memory. `workId` would not do: it starts again with each
   * term of the coordinator.
   */
  let version = 0;

  function* framesOf(answer: Answer, isLast: boolean): Chunked<Frames> {
    const { flats, rounded, room, times, ...result } = answer;
    version += 1;
    const keyed = flats.map((flat, index) => ({
      key: String(index),
      version,
      room,
      rounded,
      live: flat,
      // The coordinator sends the next WORK when it has this answer, or no longer needs it.
      allocate: (length: number) => memory.take(length, String(version)),
      *snapshot() {
        const copy = memory.take(flat.length, String(version));
        yield* copyWithChecksum(copy, flat);
        return copy;
      },
    }));
    const { payload, frames } = yield* sharing.carrier().pack(keyed);
    flats.forEach(free);
    const message = { ...result, times: times && { ...times, sent: clock.nowMs() } };
    const bytes = frames.reduce((sum, frame) => sum + frame.byteLength, 0);
    const isKept = payload.carrier === 'inline' && bytes >= longAnswerBytes && !isLast;
    if (!isKept) return encode({ ...message, payload }, frames);
    kept = { result, frames };
    return encode({ ...message, payload: { ...payload, isHeld: true } });
  }

  return {
    /**
     * The memory from which the coordinator will read a sum of gradients, if that is shared. It is
     * free once a WORK has come.
     */
    memoryFor: (sum: number, length: number, room: number): Float32Array | undefined =>
      sharing.memoryFor(String(sum), length, room),
    /**
     * Sends a RESULT, and frees its arrays. `isLast`: the worker ends, so the coordinator cannot
     * fetch anything afterwards. `isPosted`: through the mailbox, if it fits.
     */
    *send(answer: Answer, isLast: boolean, isPosted = false): Chunked<void> {
      const startMs = clock.nowMs();
      const frames = yield* framesOf(answer, isLast);
      const framedMs = clock.nowMs();
      observer.spent('serialise', (framedMs - startMs) / 1000);
      if (!isPosted || !sharing.post(frames)) send(frames);
      observer.spent('send', (clock.nowMs() - framedMs) / 1000);
      observer.answered(answer.task);
    },
    /**
     * Sends the part of a long answer that a FETCH message asks for, unless the answer is no longer
     * kept.
     */
    sendSegment(fetch: Fetch): void {
      const { workId, flat, start, bytes } = fetch;
      const isKept =
        kept?.result.workId === workId &&
        kept.result.runId === fetch.runId &&
        kept.result.term === fetch.term;
      const frame = isKept ? kept?.frames[flat] : undefined;
      if (frame === undefined) return;
      if (flat === kept!.frames.length - 1 && start + bytes >= frame.byteLength) kept = undefined;
      send(
        encode({ type: 'segment', ...splitFence(fetch).fence, workId, flat, start }, [
          frame.subarray(start, start + bytes),
        ]),
      );
    },
    drop: (): void => void (kept = undefined),
  };
}
