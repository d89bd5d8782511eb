/**
 * Keeps a run's port open until Prometheus has its final values. Without them, a complete run looks
 * like one that died shortly before its end.
 */

/** Longest wait for the last scrape. The Prometheus of deploy/ comes every two seconds. */
const defaultTimeoutMs = 6_000;

export type LastScrape = ReturnType<typeof createLastScrape>;

export function createLastScrape(timeoutMs: number = defaultTimeoutMs) {
  let isScraped = false;
  let end: (() => void) | undefined;
  return {
    /**
     * Notes that a scrape begins. Returns the function to call when its answer is sent, if it is
     * the last one.
     */
    begin(): (() => void) | undefined {
      isScraped = true;
      return end;
    },
    /**
     * Resolves when a scrape that begins from now on is answered, or is overdue; at once if there
     * never was one.
     */
    async wait(): Promise<void> {
      if (!isScraped) return;
      let timer: NodeJS.Timeout | undefined;
      await new Promise<void>((resolve) => {
        end = resolve;
        timer = setTimeout(resolve, timeoutMs);
      });
      clearTimeout(timer);
    },
  };
}
