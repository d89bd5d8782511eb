/**
 * Sends runs to open live pages as server-sent events: first everything, then once a second what is
 * new.
 */
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import type { RunMessage } from './messages.ts';
import type { RunView } from './run-view.ts';

export type LiveFeed = ReturnType<typeof createLiveFeed>;

const maximumClients = 16;
const updateEveryMs = 1_000;
/**
 * Most data that may wait for a slow page. One for which more is waiting is cut off: it connects
 * again, and gets everything.
 */
const maximumWaitingBytes = 4 * 1024 * 1024;
/**
 * Longest time that the server, when it ends, waits for live pages to fetch their last images
 * from a busy machine.
 */
const fetchingMs = 3_000;
/**
 * Longest time that the server, when it has ended its responses to the live pages, waits for them
 * to close their connections.
 */
const closingMs = 1_000;

export function createLiveFeed(runs: readonly RunView[], warn: (sentence: string) => void) {
  /** Open pages, each with whether it has been sent everything. */
  const clients = new Map<ServerResponse, boolean>();
  let updated: Promise<void> = Promise.resolve();
  let timer: NodeJS.Timeout | undefined;
  let hasWarned = false;

  const textOf = (partsOf: (run: RunView) => Omit<RunMessage, 'run' | 'count'>): string =>
    runs
      .map((run, index) => messageOf({ run: index, count: runs.length, ...partsOf(run) }))
      .join('');
  async function refreshAndSend(): Promise<void> {
    try {
      for (const run of runs) await run.refresh();
      const news = textOf((run) => run.news());
      for (const [client, hasAll] of clients) {
        // Without a comment now and then, proxies end the connection, and the page reports silence.
        send(client, hasAll ? news || ': no news\n\n' : textOf((run) => run.all()));
        clients.set(client, true);
      }
    } catch (error) {
      if (!hasWarned)
        warn(
          `the live page cannot read the run: ${error instanceof Error ? error.message : String(error)}`,
        );
      hasWarned = true;
    }
    clearTimeout(timer);
    if (clients.size > 0) timer = setTimeout(() => void update(), updateEveryMs).unref();
  }
  const update = (): Promise<void> => (updated = updated.then(refreshAndSend));
  const allClosed = async (durationMs: number): Promise<void> => {
    const signal = AbortSignal.timeout(durationMs);
    await Promise.allSettled(
      [...clients.keys()].map((client) => once(client, 'close', { signal })),
    );
  };

  return {
    /**
     * Keeps a live page up to date, in a response whose headers are set. Returns false, and does
     * nothing, if too many pages are open.
     */
    connect(response: ServerResponse): boolean {
      if (clients.size >= maximumClients) return false;
      clients.set(response, false);
      const leave = (): void => {
        clients.delete(response);
        if (clients.size === 0) clearTimeout(timer);
      };
      response.on('close', leave).on('error', leave);
      void update();
      return true;
    },
    /**
     * Tells live pages that the server ends. Resolves when every page has fetched its last images
     * and left, or after some seconds.
     */
    async end(): Promise<void> {
      if (clients.size === 0) return;
      await update();
      for (const client of clients.keys())
        send(client, messageOf({ run: 0, count: runs.length, isLast: true }));
      await allClosed(fetchingMs);
      for (const client of clients.keys()) client.end();
      await allClosed(closingMs);
    },
  };
}

/** Writes a message to live pages as a server-sent event; empty for a run without news. */
function messageOf({ run, count, ...parts }: RunMessage): string {
  return Object.keys(parts).length === 0
    ? ''
    : `data: ${JSON.stringify({ run, count, ...parts })}\n\n`;
}

function send(client: ServerResponse, text: string): void {
  if (client.writableLength > maximumWaitingBytes) client.destroy();
  else if (!client.writableEnded) client.write(text);
}
