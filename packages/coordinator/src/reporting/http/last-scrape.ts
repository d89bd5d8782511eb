/**
 * Keeps a run's port open until every Prometheus has its final values. Without them, a complete run
 * looks like one that died shortly before its end.
 *
 * Servers are told apart by their connections, which they keep between scrapes. One that connects
 * anew each time, as through some proxies, counts as many, and so gets the whole wait.
 */
import { systemClock, type Timer } from '@lockstep/shared';

/** Longest wait for the last scrapes. The Prometheus of deploy/ comes every two seconds. */
const defaultTimeoutMs = 6_000;
/** A server that made none of the latest scrapes is taken to be gone. */
const rememberedScrapes = 32;

export type LastScrape = ReturnType<typeof createLastScrape>;

export function createLastScrape(timeoutMs: number = defaultTimeoutMs) {
  let latest: readonly string[] = [];
  let answered: ((connection: string) => void) | undefined;
  return {
    /**
     * Notes that a scrape begins on a connection. Returns the function to call when its answer is
     * sent, if the run has ended.
     */
    begin(connection: string): (() => void) | undefined {
      latest = [...latest, connection].slice(-rememberedScrapes);
      return answered?.bind(undefined, connection);
    },
    /**
     * Resolves when each server has the answer to a scrape that begins from now on, or is overdue;
     * at once if there never was a scrape.
     */
    async wait(): Promise<void> {
      const awaited = new Set(latest);
      if (awaited.size === 0) return;
      let timer: Timer | undefined;
      await new Promise<void>((resolve) => {
        answered = (connection) => {
          awaited.delete(connection);
          if (awaited.size === 0) resolve();
        };
        timer = systemClock.after(timeoutMs, resolve);
      });
      timer?.cancel();
    },
  };
}
