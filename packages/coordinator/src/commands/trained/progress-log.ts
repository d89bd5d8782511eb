import { type Clock, type Logger, systemClock } from '@lockstep/shared';
import { formatDuration } from '../../reporting/format-duration.ts';

const intervalMs = 5000;

/**
 * Returns the function that takes a worker's progress with `count` samples (or a plural noun), and logs it every few
 * seconds. The time that is left is predicted from the pace since its first report.
 */
export function createProgressLog(
  count: number | string,
  log: Pick<Logger, 'info'>,
  clock: Pick<Clock, 'nowMs'>,
): (percent: number) => void {
  let first: { readonly percent: number; readonly atMs: number } | undefined;
  let loggedMs = clock.nowMs();
  return (percent) => {
    const nowMs = clock.nowMs();
    first ??= { percent, atMs: nowMs };
    // The first samples wait for the compiler, and would predict far too much time.
    if (nowMs - loggedMs < intervalMs || percent >= 100 || percent <= first.percent || percent < 1)
      return;
    loggedMs = nowMs;
    const leftMs = ((nowMs - first.atMs) * (100 - percent)) / (percent - first.percent);
    log.info(
      `${Math.floor(percent)}% of ${typeof count === 'number' ? `${count} samples` : count} are done, about ${formatDuration(leftMs / 1000)} left.`,
    );
  };
}

/**
 * Creates a progress log for work in this process, which reports the share that is done, from 0 to
 * 1.
 */
export function createShareLog(noun: string, log: Pick<Logger, 'info'>): (share: number) => void {
  const report = createProgressLog(noun, log, systemClock);
  return (share) => report(Math.floor(100 * share));
}
