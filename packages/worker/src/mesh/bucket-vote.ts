/**
 * Decides which phases send their gradients in buckets, during the backward pass. This does not
 * change the result, but all members must slice alike. So each votes by its own timings, and a
 * phase uses buckets once the vote is unanimous.
 */

/**
 * The overhead of buckets in a round: a fixed part for the extra backend calls, and a part for each
 * extra message.
 */
const cutMs = 12;
const messageMs = 0.15;
/** The backward pass takes about this share of a shard's time. */
const backwardShare = 2 / 3;
/**
 * A member votes for buckets once they would have saved time in this many consecutive rounds. One
 * is too few, since a loan's first round includes waiting for the others to start.
 */
const roundsToVote = 2;

/** A round whose gradient was sent whole. */
export interface RoundTimes {
  readonly lastShardMs: number;
  readonly exchangeMs: number;
  /** Whether the exchange is GPUs' copies to and from shared memory. */
  readonly sharesMemory: boolean;
  /** How many more messages the member would have sent and received with buckets. */
  readonly extraMessages: number;
}

export type Ballot = ReturnType<typeof createBallot>;

/** Creates a member's votes, which hold as long as the members stay the same. */
export function createBallot() {
  /** For each phase, the number of consecutive rounds in which buckets would have saved time. */
  const streaks = new Map<number, number>();
  const hasVoted = (phase: number): boolean => (streaks.get(phase) ?? 0) >= roundsToVote;
  return {
    votes: (): number[] => [...streaks.keys()].filter(hasVoted),
    note(
      phase: number,
      { lastShardMs, exchangeMs, sharesMemory, extraMessages }: RoundTimes,
    ): void {
      if (hasVoted(phase)) return;
      const hiddenMs = Math.min(exchangeMs, backwardShare * lastShardMs);
      // On a GPU, each bucket's sum queues behind the previous bucket's uploads. If the uploads
      // take longer than the backward pass, they stall it by as much as the overlap saves.
      const stallsGpu = sharesMemory && hiddenMs < exchangeMs;
      const pays = !stallsGpu && hiddenMs > cutMs + messageMs * extraMessages;
      streaks.set(phase, pays ? (streaks.get(phase) ?? 0) + 1 : 0);
    },
  };
}

/** The phases that every member has voted for. */
export function elected([first = [], ...others]: readonly (readonly number[])[]): Set<number> {
  return new Set(first.filter((phase) => others.every((votes) => votes.includes(phase))));
}
