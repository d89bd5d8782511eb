/**
 * The coordinator's HTTP server. It shares the event loop with training, so everything is bounded,
 * and request bodies are not read.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { createHttpServer, hostAndPort, listenHttp, reachableAddress } from '@lockstep/shared';
import { createTokenAccess, type TokenAccess } from './token-access.ts';
import { addressIn, isOwnHost } from './hosts.ts';
import { type Answer, type Client, plain, type Route, type Routes } from './routes.ts';

const defaultLimits = {
  connections: 64,
  /**
   * Longest times for a client to send the headers of a request, to send the whole request, and to
   * take the answer.
   */
  headersMs: 5_000,
  requestMs: 10_000,
  answerMs: 30_000,
  /** Longest time between two requests on one connection. */
  idleMs: 20_000,
  /** Delay before a client that asks too often gets its refusal. */
  refusalMs: 500,
  /** Interval at which overdue connections are looked for. */
  checkEveryMs: 2_000,
};

export interface HttpServerOptions {
  readonly host: string;
  /** Port to listen at; 0 for any free one. */
  readonly port: number;
  readonly routes: Routes;
  /** The address of the live page for browsers, behind a reverse proxy. */
  readonly publicUrl?: string | undefined;
  /** Token that clients must show; undefined: everybody may read. */
  readonly token?: string | undefined;
  /**
   * Called with the next link to the live page when one has been used. With a token, each works
   * once.
   */
  readonly linkUsed?: (link: string) => void;
  readonly warn: (sentence: string) => void;
  readonly limits?: Partial<typeof defaultLimits>;
  /** Whether the process may end while the server or a connection is open. Default: false. */
  readonly isInBackground?: boolean;
}

export type HttpServer = Awaited<ReturnType<typeof startHttpServer>>;

/** Starts the HTTP server. Throws `address-in-use` or `address-invalid`. */
export async function startHttpServer(options: HttpServerOptions) {
  const { publicUrl, token, warn } = options;
  const limits = { ...defaultLimits, ...options.limits };
  /** The address of the live page; with a token it works once. */
  const link = (): string => {
    const page = publicUrl?.replace(/\/?$/, '/') ?? `http://${reachableAddress({ host, port })}/`;
    return `${page}${access?.link() ?? ''}`;
  };
  const access =
    token === undefined ? undefined : createTokenAccess(token, () => options.linkUsed?.(link()));
  const answer = answerer(options, limits, access);
  const server = createHttpServer(
    {
      headersTimeout: limits.headersMs,
      requestTimeout: limits.requestMs,
      keepAliveTimeout: limits.idleMs,
      connectionsCheckingInterval: limits.checkEveryMs,
    },
    (request, response) => void answer(request, response),
  );
  server.maxConnections = limits.connections;
  const { address: host, port } = await listenHttp(server, options.host, options.port);
  if (options.isInBackground === true) server.unref().on('connection', (socket) => socket.unref());
  server.on('error', (error) =>
    warn(`the metrics server met an error and goes on: ${error.message}`),
  );
  let closed: Promise<void> | undefined;
  /** Frees the port and ends every connection. Safe to repeat. */
  const close = (): Promise<void> =>
    (closed ??= new Promise((resolve) => {
      server.close(() => resolve());
      server.closeAllConnections();
    }));
  return { url: `http://${hostAndPort(host, port)}`, link, host, port, close };
}

function answerer(
  { host, publicUrl, warn, ...options }: HttpServerOptions,
  { answerMs, refusalMs }: typeof defaultLimits,
  access: TokenAccess | undefined,
): (request: IncomingMessage, response: ServerResponse) => Promise<void> {
  const routes = new Map(Object.entries(options.routes));
  const names = [host, ...(publicUrl === undefined ? [] : [new URL(publicUrl).hostname])];
  const prefix = publicUrl === undefined ? '' : new URL(publicUrl).pathname.replace(/\/$/, '');
  /** Paths whose failure was logged: a client must not fill the log. */
  const warned = new Set<string>();
  return async (request, response) => {
    const overdue = setTimeout(() => request.socket.destroy(), answerMs).unref();
    response.on('close', () => clearTimeout(overdue));
    const { path, search } = parseTarget(request.url ?? '/', prefix, routes);
    if (path === '') return send(request, response, redirectToFolder(prefix, search));
    const [served, route] = routeOf(routes, path);
    if (route?.allows?.(request.socket.remoteAddress ?? '') === false) {
      // Until the refusal, nothing else that this client sends is read.
      request.socket.pause();
      await delay(refusalMs, undefined, { ref: false });
      if (!response.destroyed)
        send(
          request,
          response,
          plain(429, 'too many requests: at most twenty a second are answered'),
        );
      return;
    }
    const refusal =
      refusalOf(request, route, names) ??
      (route?.isOpen === true ? undefined : access?.stop(request, path + search));
    if (refusal !== undefined) return send(request, response, refusal);
    if (route?.stream !== undefined) {
      clearTimeout(overdue);
      return stream(request, response, route.stream);
    }
    let answer: Answer;
    try {
      answer = (await route?.answer?.(path, describeClient(request, search))) ?? notServed(routes);
    } catch (error) {
      if (!warned.has(served))
        warn(
          `${served} cannot be served: ${error instanceof Error ? error.message : String(error)}`,
        );
      warned.add(served);
      answer = plain(500, "internal error; the coordinator's log says why");
    }
    if (!response.destroyed) send(request, response, answer);
  };
}

/**
 * Splits the target of a request. A reverse proxy may strip the path of the public URL (`prefix`), or
 * pass it on: then it is removed here.
 */
function parseTarget(
  target: string,
  prefix: string,
  routes: ReadonlyMap<string, Route>,
): { readonly path: string; readonly search: string } {
  const path = target.split('?', 1)[0]!;
  const hasPrefix = `${path}/`.startsWith(`${prefix}/`) && routeOf(routes, path)[1] === undefined;
  return { path: hasPrefix ? path.slice(prefix.length) : path, search: target.slice(path.length) };
}

/** The live page's links are relative, so its address needs a final slash. */
function redirectToFolder(prefix: string, search: string): Answer {
  return { ...plain(307, 'this way'), headers: { location: `${prefix}/${search}` } };
}

function describeClient({ headers, socket }: IncomingMessage, search: string): Client {
  return {
    asked: addressIn(headers.host),
    query: new URLSearchParams(search),
    connection: `${socket.remoteAddress} ${socket.remotePort}`,
    isPrometheus: headers['x-prometheus-scrape-timeout-seconds'] !== undefined,
  };
}

function routeOf(
  routes: ReadonlyMap<string, Route>,
  path: string,
): readonly [string, Route | undefined] {
  const above = path.slice(0, path.indexOf('/', 1) + 1);
  return routes.has(path) ? [path, routes.get(path)] : [above, routes.get(above)];
}

function refusalOf(
  { method, headers }: IncomingMessage,
  route: Route | undefined,
  names: readonly string[],
): Answer | undefined {
  if (method !== 'GET' && method !== 'HEAD') return plain(405, 'only GET and HEAD are served');
  if (route === undefined || route.byAnyName === true || isOwnHost(headers.host, names))
    return undefined;
  return plain(
    421,
    'this host name is not allowed; use an IP address (http://127.0.0.1), or start with --metrics-url and the address in your browser',
  );
}

function notServed(routes: ReadonlyMap<string, Route>): Answer {
  const known = [...routes].map(([served, { about }]) => `${served.padEnd(10)} ${about}`);
  return plain(404, ['unknown path; the known paths are:', ...known].join('\n'));
}

/**
 * HTTP headers of every answer. Browsers load only this server's own files, and show them in no
 * frame of another site.
 */
const commonHeaders = {
  'cache-control': 'no-store',
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cross-origin-resource-policy': 'same-origin',
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; media-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
};

function send(
  request: IncomingMessage,
  response: ServerResponse,
  { code, type, body, headers, sent }: Answer,
): void {
  response.writeHead(code, {
    ...commonHeaders,
    'content-type': type,
    'content-length': Buffer.byteLength(body),
    ...(code === 405 ? { allow: 'GET, HEAD' } : {}),
    ...(code === 429 ? { 'retry-after': '1' } : {}),
    ...headers,
    // The connection ends in place of reading a body, which may be endless.
    ...(hasBody(request) || code === 429 ? { connection: 'close' } : {}),
  });
  response.end(request.method === 'HEAD' ? undefined : body, sent);
}

function stream(
  request: IncomingMessage,
  response: ServerResponse,
  open: NonNullable<Route['stream']>,
): void {
  // Only set, since there may still be another answer. The last one tells nginx not to buffer.
  const headers = {
    ...commonHeaders,
    'content-type': 'text/event-stream',
    'x-accel-buffering': 'no',
  };
  for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
  if (request.method === 'HEAD') return void response.end();
  if (!open(response)) send(request, response, plain(503, 'too many pages are open; close one'));
}

function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || (headers['content-length'] ?? '0') !== '0';
}
