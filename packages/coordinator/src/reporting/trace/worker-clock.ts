/**
 * The offset between a worker's clock and the coordinator's. Messages arrive after they were sent,
 * so each WORK with its RESULT bounds the offset from both sides. The middle of the tightest bounds
 * is taken: no aligned time lies before its cause.
 */

/**
 * When a WORK and its RESULT were sent and received, each by the clock of the program that did so.
 */
export interface Exchange {
  readonly workSentMs: number;
  readonly workReceivedMs: number;
  readonly resultSentMs: number;
  readonly resultReceivedMs: number;
}

/** How fast two clocks may drift apart: twice the usual for quartz. */
const driftRatio = 1e-4;

export function createWorkerClock() {
  let known = { least: -Infinity, most: Infinity, atMs: 0 };
  return {
    /**
     * Estimates by how many milliseconds the worker's clock is ahead of the coordinator's, from the
     * times of one more exchange.
     */
    offsetMs({ workSentMs, workReceivedMs, resultSentMs, resultReceivedMs }: Exchange): number {
      const least = resultSentMs - resultReceivedMs;
      const most = workReceivedMs - workSentMs;
      const driftMs = (resultReceivedMs - known.atMs) * driftRatio;
      const both = {
        least: Math.max(least, known.least - driftMs),
        most: Math.min(most, known.most + driftMs),
      };
      // Bounds that exclude each other: a clock has jumped, as after a suspension.
      known = { ...(both.least <= both.most ? both : { least, most }), atMs: resultReceivedMs };
      return (known.least + known.most) / 2;
    },
  };
}
