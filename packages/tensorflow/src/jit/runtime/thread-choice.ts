/**
 * Decides whether a launch starts its further threads, or the first takes all parts. Stealing work
 * copes with a slow core. But a thread that the system interrupts keeps its part, and with short ops
 * the others then wait longer than they gain. No bit depends on the choice. Pure.
 */

/** The share of the time that may be lost on trying the way that has been slower, and on its first trial. */
const [trialShare, firstTrialShare] = [0.02, 0.1];

/**
 * Whether a time is so far above the usual one that the process must have been paused, as by Ctrl-Z or
 * a laptop's sleep. A busy system keeps a thread waiting for a few milliseconds.
 */
const hasPause = (ms: number, usualMs: number): boolean => ms > 2 * usualMs + 100;

export interface ThreadChoice {
  readonly startsThreads: () => boolean;
  /** Takes the time of the launch that has followed the last answer. */
  readonly note: (ms: number) => void;
}

export function createThreadChoice(threads: number): ThreadChoice {
  /** Moving averages of the time with threads, and of that without. */
  const averageMs = new Map<boolean, number>();
  let [usual, next] = [true, true];
  let budgetMs = 0;
  let wasPaused = false;
  return {
    startsThreads: () => next,
    note(ms) {
      // A pause says nothing about threads. Only a second such time in a row counts.
      wasPaused = !wasPaused && hasPause(ms, averageMs.get(next) ?? ms);
      if (wasPaused) return;
      // A first time, with which nothing could be compared, may have had a pause too.
      if (hasPause(averageMs.get(next) ?? ms, ms)) averageMs.delete(next);
      // A trial is rare, so it counts more.
      const weight = next === usual ? 0.25 : 0.5;
      averageMs.set(next, weight * ms + (1 - weight) * (averageMs.get(next) ?? ms));
      const share = averageMs.has(false) ? trialShare : firstTrialShare;
      budgetMs = next === usual ? budgetMs + share * ms : 0;
      const togetherMs = averageMs.get(true)!;
      const aloneMs = averageMs.get(false) ?? threads * togetherMs;
      usual = togetherMs <= aloneMs;
      next = budgetMs > Math.abs(aloneMs - togetherMs) ? !usual : usual;
    },
  };
}
