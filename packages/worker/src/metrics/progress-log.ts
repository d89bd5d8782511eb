/** A worker's lines of progress. The coordinator alone knows the step and the losses. */
import type { Logger } from '@lockstep/shared';

const firstLineMs = 10_000;
const everyMs = 60_000;

/** Returns the function that counts computed shards, and logs their number about once a minute. */
export function createProgressLog(
  log: Pick<Logger, 'info'>,
  nowMs: () => number,
): (shards: number) => void {
  let total = 0;
  let last: { readonly atMs: number; readonly total: number; readonly waitMs: number } | undefined;
  return (shards) => {
    total += shards;
    const atMs = nowMs();
    last ??= { atMs, total, waitMs: firstLineMs };
    if (atMs - last.atMs < last.waitMs) return;
    const rate = Number(((1000 * (total - last.total)) / (atMs - last.atMs)).toPrecision(3));
    log.info(`Training: computed the gradients of ${total} shards so far, ${rate} per second.`);
    last = { atMs, total, waitMs: everyMs };
  };
}
