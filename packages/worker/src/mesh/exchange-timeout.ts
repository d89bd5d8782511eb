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

/**
 * Creates the timeout of a round's exchange, which follows the durations of recent rounds.
 * `timeoutMs`: the longest wait beyond the member's own computing, and that of the first round.
 */
export function createExchangeTimeout(timeoutMs: number) {
  const recentMs: number[] = [];
  return {
    /** The time to wait in a round for which this member has computed so long. */
    after(computeMs: number): number {
      const mostMs = timeoutMs + computeMs;
      return recentMs.length === 0
        ? mostMs
        : Math.min(mostMs, Math.max(leastMs, factor * Math.max(computeMs, ...recentMs)));
    },
    /** Notes how long a whole round took. */
    note(roundMs: number): void {
      if (recentMs.push(roundMs) > roundsRemembered) recentMs.shift();
    },
  };
}
