/**
 * Bounds the received messages that wait to be handled, for each sender: ZeroMQ's own bound cannot
 * be used (docs/decisions/protocol.md).
 */
import { byteLengthOf } from './pieces.ts';
import type { Pieces } from './transport.ts';

/**
 * Bytes that each message counts for besides its own. A short one keeps a buffer of ZeroMQ's of 8
 * KiB alive.
 */
export const messageBytes = 16 * 1024;

/**
 * Counts the bytes that wait. One message of any length is let in while the sender is within
 * `limitBytes`.
 *
 * @example
 * const leave = backlog.enter(peer, pieces);
 * if (leave !== undefined) queue.push({ pieces, leave });
 */
export function createBacklog(limitBytes: () => number) {
  const waiting = new Map<string, number>();
  return {
    /**
     * Counts a message in, and returns the function that counts it out. Undefined if too much of
     * its sender's waits already.
     */
    enter(sender: string, pieces: Pieces): (() => void) | undefined {
      const before = waiting.get(sender) ?? 0;
      if (before > 0 && before > limitBytes()) return undefined;
      const bytes = messageBytes + byteLengthOf(pieces);
      waiting.set(sender, before + bytes);
      return () => {
        const left = waiting.get(sender)! - bytes;
        if (left > 0) waiting.set(sender, left);
        else waiting.delete(sender);
      };
    },
  };
}
