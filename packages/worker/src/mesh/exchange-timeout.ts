/**
 * How long a member of a loan waits for the others' slices: a frozen one should cost seconds, and a
 * slow link or model no false alarm.
 */

/**
 * It waits so many times the longest of the last rounds, and at least so long: a busy machine
 * pauses for seconds.
 */
const factor = 4;
const leastMs = 4000;
const roundsRemembered = 16;

export type ExchangeTimeout = ReturnType<typeof createExchangeTimeout>;

/**
 * Creates the timeout of a round's exchange, which follows the durations of recent rounds.
 * `timeoutMs`: the longest wait beyond the member's own computing, and that of the first round.
 */
export function createExchangeTimeout(timeoutMs: number) {
  const recentMs: number[] = [];
  const cutPhases = new Set<number>();
  return {
    /**
     * The time to wait in a round for which this member has computed so long. `cutPhase`: its phase,
     * if that is in buckets. Others may still be compiling them in the first such round.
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
     * Whether a round that has computed so long has the time to cut its phase: the comparison with
     * the whole computes a shard twice more.
     */
    allowsCut: (computeMs: number): boolean => computeMs < timeoutMs,
    /** Notes how long a whole round took. */
    note(roundMs: number): void {
      if (recentMs.push(roundMs) > roundsRemembered) recentMs.shift();
    },
  };
}
