/**
 * Merges the messages of two channels in the order in which they were sent. The first channel
 * carries a marker for each message of the second.
 */
import { byteLengthOf } from './pieces.ts';
import type { Pieces } from './transport.ts';

/**
 * The most messages that may queue behind one from the second channel. A well-behaved sender causes
 * a few hundred.
 */
const maximumWaiting = 4096;

export function createTurns(deliver: (pieces: Pieces) => void) {
  const waiting: ((() => void) | 'second channel')[] = [];
  const messages: Pieces[] = [];
  /** Bytes of the messages of both channels that wait. */
  let waitingBytes = 0;
  let isOver = false;
  function goOn(): void {
    for (let next = waiting[0]; next !== undefined; next = waiting[0]) {
      if (next === 'second channel' && messages.length === 0 && !isOver) return;
      waiting.shift();
      if (next !== 'second channel') next();
      else if (messages.length > 0) {
        waitingBytes -= byteLengthOf(messages[0]!);
        deliver(messages.shift()!);
      }
    }
  }
  return {
    /**
     * Calls `act`, which handles a message of the first channel, after all messages that were sent
     * before it.
     */
    take(act: () => void, bytes = 0): void {
      waitingBytes += bytes;
      waiting.push(() => {
        waitingBytes -= bytes;
        act();
      });
      goOn();
    },
    /**
     * Notes that the next message was sent over the second channel, where it may still be on its
     * way.
     */
    pass(): void {
      waiting.push('second channel');
      goOn();
    },
    /**
     * Takes a message of the second channel, which may arrive earlier or later than its neighbours
     * on the first.
     */
    arrived(pieces: Pieces): void {
      waitingBytes += byteLengthOf(pieces);
      messages.push(pieces);
      goOn();
    },
    /** Whether so much is queued that the awaited message must be taken as lost. */
    isStuck: (maximumBytes = Infinity): boolean =>
      Math.max(waiting.length, messages.length) >= maximumWaiting || waitingBytes > maximumBytes,
    /** Stops waiting for messages of the second channel, which is closed or lost. */
    end(): void {
      isOver = true;
      goOn();
    },
  };
}
