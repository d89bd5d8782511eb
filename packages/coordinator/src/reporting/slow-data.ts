/** Warns once if a run spends most of its time waiting for its samples. */
import type { Logger } from '@lockstep/shared';
import type { Callback } from './callback.ts';
import { handleEvents } from './run-events.ts';

/** A run is judged by stretches of this length, each of which begins with a wait. */
const stretch = { ms: 10_000, steps: 3 };

export function warnOfSlowData(log: Pick<Logger, 'warn'>): Callback {
  let measured: { startMs: number; waitedMs: number; steps: number } | undefined;
  let sinceMs = 0;
  let hasWarned = false;
  const onEvent = handleEvents({
    'await-samples': ({ atMs }) => void (sinceMs = atMs),
    'report-step': () => void (measured && (measured.steps += 1)),
    'receive-samples'({ atMs }) {
      if (hasWarned) return;
      measured ??= { startMs: sinceMs, waitedMs: 0, steps: 0 };
      measured.waitedMs += atMs - sinceMs;
      if (atMs - measured.startMs < stretch.ms || measured.steps < stretch.steps) return;
      const share = measured.waitedMs / (atMs - measured.startMs);
      measured = undefined;
      hasWarned = share > 0.5;
      if (hasWarned)
        log.warn(
          `The run waits for its samples ${Math.round(100 * share)} % of the time: the coordinator reads or decodes the data more slowly than the workers compute, so more workers will not help. If this lasts beyond the first epoch, put the data and the cache (XDG_CACHE_HOME) on a fast disk with room, or store the samples as arrays.`,
        );
    },
  });
  return { onEvent };
}
