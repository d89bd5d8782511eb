/** The coordinator's HTTP routes, except for those of the live page (`live/page-routes.ts`). */
import type { ServerResponse } from 'node:http';
import { createMetricsText, createRateLimit, scrapesPerSecond } from '@lockstep/shared';
import type { Registry } from 'prom-client';
import { addLabels } from '../metrics/add-labels.ts';
import type { Status } from '../status.ts';
import { coordinatorLabels } from '../targets.ts';
import type { LastScrape } from './last-scrape.ts';

export interface Answer {
  readonly code: number;
  readonly type: string;
  readonly body: string | Uint8Array;
  /** HTTP headers, added to the usual ones or in their place. */
  readonly headers?: Readonly<Record<string, string>>;
  /** Called when the answer has been sent. */
  readonly sent?: () => void;
}

/** What a route knows of a request, beside its path. */
export interface Client {
  /** The HOST:PORT by which the client knows this server. */
  readonly asked: string | undefined;
  readonly query: URLSearchParams;
  /** The client's own address and port. */
  readonly connection: string;
  /** Whether the client is Prometheus, or a collector that scrapes as it does. */
  readonly isPrometheus: boolean;
}

export interface Route {
  /**
   * A description of the route. The server answers a request for an unknown path with these texts.
   */
  readonly about: string;
  readonly answer?: (path: string, client: Client) => Answer | Promise<Answer>;
  /**
   * Replaces `answer` for a response that stays open. Returns false, and does nothing, if too many
   * are open.
   */
  readonly stream?: (response: ServerResponse) => boolean;
  /** Whether the path is served under any host name, for programs such as Prometheus. */
  readonly byAnyName?: boolean;
  /** Whether the path is served without a token. */
  readonly isOpen?: boolean;
  /** Counts a request from an address. Returns false if the address has asked too often. */
  readonly allows?: (address: string) => boolean;
}

/** Routes by path. A path that ends with a slash stands for all paths below it. */
export type Routes = Readonly<Record<string, Route>>;

export interface RouteSources {
  readonly runId: string;
  readonly registry: Registry;
  readonly lastScrape: LastScrape;
  readonly status: () => Status;
  /**
   * Addresses at which the coordinator and the workers serve metrics, in the format of Prometheus's
   * http_sd.
   */
  readonly targets: (asked: string | undefined) => unknown;
  readonly nowMs: () => number;
}

export function createRoutes({
  runId,
  registry,
  lastScrape,
  status,
  targets,
  nowMs,
}: RouteSources): Routes {
  const render = createMetricsText(registry, nowMs);
  return {
    '/metrics': {
      about: 'metrics in the Prometheus text format',
      byAnyName: true,
      allows: createRateLimit(scrapesPerSecond, nowMs),
      async answer(_path, { query, connection, isPrometheus }) {
        // A Prometheus that follows /sd names the run. It goes on asking for an ended one, and
        // would store this run's values under that name.
        const run = query.get('run') ?? undefined;
        if (run !== undefined && run !== runId)
          return plain(404, `that run has ended; this is ${runId}`);
        const sent = isPrometheus || run !== undefined ? lastScrape.begin(connection) : undefined;
        const text = await (sent === undefined ? render() : registry.metrics());
        // A static target lacks the labels of /sd, by which dashboards and alerts select a run.
        const needsLabels = isPrometheus && run === undefined && query.get('labels') !== 'none';
        const body = needsLabels ? addLabels(text, coordinatorLabels(runId)) : text;
        return { code: 200, type: registry.contentType, body, ...(sent && { sent }) };
      },
    },
    '/sd': {
      about: 'everybody who serves metrics, for http_sd_configs of Prometheus',
      answer: (_, { asked }) => json(targets(asked)),
      byAnyName: true,
    },
    '/healthz': {
      about: '200 while the process lives',
      answer: () => plain(200, 'live'),
      byAnyName: true,
      isOpen: true,
    },
    '/readyz': {
      about: '200 while the run advances or is done, otherwise 503 and why',
      answer() {
        const { ready, state, reason } = status();
        return plain(ready ? 200 : 503, `${state}: ${reason}`);
      },
      byAnyName: true,
      isOpen: true,
    },
    '/status': {
      about: 'the state of the run as JSON, and one sentence that says why',
      answer: () => json(status()),
    },
  };
}

export function plain(code: number, text: string): Answer {
  return { code, type: 'text/plain; charset=utf-8', body: `${text}\n` };
}

function json(value: unknown): Answer {
  return {
    code: 200,
    type: 'application/json; charset=utf-8',
    body: `${JSON.stringify(value, null, 2)}\n`,
  };
}
