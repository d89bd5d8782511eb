/**
 * Finds into how many segments the slices of a mesh are best cut, by trying. It changes no bit.
 *
 * More segments keep slow links busy; fewer save processor time, which goes by the message. The time of one exchange does not tell which
 * of the two is short, and cutting finer whenever it is long makes busy processors slower still.
 */

/** The numbers of segments that are tried, and the first. */
const counts = [1, 2, 4, 8] as const;
const firstCount = 4;
/** For how many exchanges a measured time counts: for as many as came before it, within these bounds. Programs get faster as they warm up. */
const [shortestMemory, longestMemory] = [8, 256];

/** What is known of the exchanges of one phase among one number of members. */
export interface SegmentTrials {
  /** Number of segments for the next exchange. */
  next: number;
  exchanges: number;
  /** By number of segments: the time of an exchange, and up to which exchange that counts. */
  readonly times: Map<number, { readonly ms: number; readonly until: number }>;
}

export function createSegmentTrials(): SegmentTrials {
  return { next: firstCount, exchanges: 0, times: new Map() };
}

/** Notes the time of an exchange with `trials.next` segments. The next has the fastest number, or an untried neighbour of that. */
export function noteExchange(trials: SegmentTrials, tookMs: number): void {
  const { times, next: tried } = trials;
  const now = (trials.exchanges += 1);
  // Disturbances only ever add time, so a longer one is believed slowly.
  const before = times.get(tried)?.ms ?? tookMs;
  const ms = Math.min(tookMs, before + (tookMs - before) / 4);
  times.set(tried, { ms, until: now + Math.min(longestMemory, Math.max(shortestMemory, now)) });
  for (const [count, { until }] of times) if (until < now) times.delete(count);
  const [fastest] = [...times].toSorted(([, a], [, b]) => a.ms - b.ms)[0]!;
  trials.next = counts.find((count) => (count === fastest / 2 || count === fastest * 2) && !times.has(count)) ?? fastest;
}
