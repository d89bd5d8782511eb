/** The thread of `early-health.ts`. It ends at once if it cannot have the port. */
import { workerData } from 'node:worker_threads';
import { createHttpServer, listenHttp } from '@lockstep/shared';
import type { HttpAddress } from './early-health.ts';

const answers = new Map<string | undefined, readonly [code: number, text: string]>([
  ['/healthz', [200, 'live']],
  ['/readyz', [503, 'starting: The coordinator is reading its data and its model.']],
]);
const limits = { headersTimeout: 5000, requestTimeout: 10_000, connectionsCheckingInterval: 2000 };

const server = createHttpServer(limits, ({ method, url, socket }, response) => {
  const answer = answers.get(url?.split('?', 1)[0]);
  // An open live page tries again after a lost connection, but never after an error's status.
  if (answer === undefined || (method !== 'GET' && method !== 'HEAD')) return void socket.destroy();
  const [code, text] = answer;
  response.writeHead(code, {
    'content-type': 'text/plain; charset=utf-8',
    'cache-control': 'no-store',
    connection: 'close',
  });
  response.end(`${text}\n`);
});
server.maxConnections = 64;
const { metricsHost, metricsPort } = workerData as HttpAddress;
await listenHttp(server, metricsHost, metricsPort);
