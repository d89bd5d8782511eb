/**
 * How long a member of a loan waits for the others' slices. A frozen member should be detected
 * within seconds, but a slow link or model must not cause a false alarm.
 */

/**
 * The timeout is `factor` times the longest recent round, and at least `leastMs`, since a busy
 * machine can pause for seconds.
 */
const factor = 4;
const leastMs = 4000;
const roundsRemembered = 16;

export type ExchangeTimeout = ReturnType<typeof createExchangeTimeout>;

/**
 * Creates a timeout that adapts to the durations of recent rounds. Its upper limit, which the first
 * round gets, is `timeoutMs` plus the member's own computing time.
 */
export function createExchangeTimeout(timeoutMs: number) {
  const recentMs: number[] = [];
  const cutPhases = new Set<number>();
  return {
    /**
     * Returns the timeout for a round that took this member `computeMs`. `cutPhase` is the round's
     * phase, if it uses buckets. The first such round gets the upper limit, since others may still
     * be compiling.
     */
    after(computeMs: number, cutPhase?: number): number {
      const mostMs = timeoutMs + computeMs;
      const isFirst = cutPhase === undefined ? recentMs.length === 0 : !cutPhases.has(cutPhase);
      if (cutPhase !== undefined) cutPhases.add(cutPhase);
      return isFirst
        ? mostMs
        : Math.min(mostMs, Math.max(leastMs, factor * Math.max(computeMs, ...recentMs)));
    },
    /**
     * Whether the timeout leaves room to switch a phase to buckets. Checking them against the whole
     * graph computes a shard two more times.
     */
    allowsCut: (computeMs: number): boolean => computeMs < timeoutMs,
    /** Notes how long a whole round took. */
    note(roundMs: number): void {
      if (recentMs.push(roundMs) > roundsRemembered) recentMs.shift();
    },
  };
}
