/**
 * Decides which phases exchange their gradients in buckets, during the backward pass. That changes
 * no bit, but all members must cut their slices alike. So each votes by its own times, and a phase
 * is cut once all have voted for it.
 */

/** What cutting a round costs a member: more calls of the backend, and for each further message. */
const cutMs = 12;
const messageMs = 0.15;
/** The backward pass takes about this share of a shard's time. */
const backwardShare = 2 / 3;
/** It must have paid in so many rounds in a row: the first of a loan waits for everybody. */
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
  /** By phase, in how many rounds in a row buckets would have paid. */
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
      // On a GPU, each bucket's sum queues behind the uploads of the one before. If those outlast
      // the backward pass, they hold it up by as much as it hides of them.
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
