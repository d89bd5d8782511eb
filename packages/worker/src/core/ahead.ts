/** Rounds that are handed out ahead, by a WORK of a star or a ROUND of a loan. */
import type { RoundAhead } from '@lockstep/shared';

interface HandingOut {
  readonly round: number;
  readonly samplePosition?: number;
  readonly ahead?: readonly RoundAhead[];
}

/**
 * Derives the message for the next round from one that lists rounds `ahead`. Returns undefined if
 * it lists none.
 */
export function nextRoundOf<Message extends HandingOut>(
  message: Message,
): (Omit<Message, 'samplePosition'> & HandingOut) | undefined {
  const { samplePosition: _, ahead = [], ...same } = message;
  if (ahead.length === 0) return undefined;
  const next = { ...same, ...ahead[0], round: message.round + 1, ahead: ahead.slice(1) };
  return next as Omit<Message, 'samplePosition'> & HandingOut;
}
