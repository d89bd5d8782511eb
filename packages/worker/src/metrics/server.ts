/**
 * Serves a worker's metrics at /metrics. Since it shares the event loop with computing, every
 * client is bounded.
 */
import type { RequestListener } from 'node:http';
import {
  createHttpServer,
  createMetricsText,
  createRateLimit,
  listenHttp,
  reachableAddress,
  scrapesPerSecond,
  showsToken,
} from '@lockstep/shared';
import type { Registry } from 'prom-client';

export interface ServerOptions {
  readonly host: string;
  /** Port of the server; 0 takes any free one. */
  readonly port: number;
  /** Secret that a program has to send to read the metrics, if any. */
  readonly token: string | undefined;
  readonly registry: Registry;
  readonly nowMs: () => number;
}

const limits = {
  headersTimeout: 5000,
  requestTimeout: 10_000,
  keepAliveTimeout: 20_000,
  connectionsCheckingInterval: 2000,
};
const maxConnections = 16;

/**
 * Starts the server of a worker's metrics. Rejects with a LockstepError if the address cannot be
 * bound.
 */
export async function serveMetrics({ host, port, token, registry, nowMs }: ServerOptions) {
  const server = createHttpServer(limits, answerer(registry, token, nowMs));
  server.maxConnections = maxConnections;
  const { address, port: taken } = await listenHttp(server, host, port);
  // An open connection does not keep a worker alive.
  server.unref();
  return {
    /** Address of the server as other machines reach it, HOST:PORT. */
    address: reachableAddress({ host: address, port: taken }),
    close(): void {
      server.close();
      server.closeAllConnections();
    },
  };
}

function answerer(
  registry: Registry,
  token: string | undefined,
  nowMs: () => number,
): RequestListener {
  const text = createMetricsText(registry, nowMs);
  const allows = createRateLimit(scrapesPerSecond, nowMs);
  return (request, response) => {
    const refuse = (code: number): void =>
      void response.writeHead(code, { connection: 'close' }).end();
    if (request.method !== 'GET' || request.url !== '/metrics') return refuse(404);
    if (!showsToken(request.headers.authorization, token)) return refuse(401);
    if (!allows(request.socket.remoteAddress ?? '')) return refuse(429);
    text().then(
      (body) =>
        response
          .writeHead(200, { 'content-type': registry.contentType, 'cache-control': 'no-store' })
          .end(body),
      () => refuse(500),
    );
  };
}
