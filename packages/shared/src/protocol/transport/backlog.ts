/**
 * Bounds the received messages that wait to be handled, for each sender: ZeroMQ's own bound cannot
 * be used (docs/decisions/protocol.md).
 */
import { byteLengthOf } from './pieces.ts';
import type { Pieces } from './transport.ts';

/**
 * The overhead that is counted for each message. Even a short one keeps one of ZeroMQ's 8 KiB
 * buffers alive.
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
     * Adds a message to its sender's backlog, and returns the function that removes it. Returns
     * undefined if that backlog is already over the limit.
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
