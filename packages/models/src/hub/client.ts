/**
 * HTTP requests for the files of one model: the token, redirects, waiting after 429, and a sentence
 * for each way to fail.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { failureReason, type Network, openNetwork, type Logger } from '@lockstep/shared';
import type { Headers, Response } from 'undici';
import type { Settings } from './settings.ts';
import { cannotFetch, isCommit } from './source.ts';

/**
 * A file's metadata, which the hub sends without the file. A mirror that is a plain file server
 * knows neither commit nor hash.
 */
export interface Metadata {
  /**
   * `forbidden`: a 403 without a reason, which object stores also give for files that they do not
   * have.
   */
  readonly status: 'found' | 'missing' | 'forbidden';
  readonly commit: string | undefined;
  /** The SHA-256 of a large file, or git's SHA-1 of a small one. */
  readonly hash: string | undefined;
  readonly bytes: number | undefined;
}

/** How long a request for metadata may take, as in huggingface_hub. */
const metadataTimeoutMs = 10_000;
const maximumRedirects = 5;
/** Pauses before a request is repeated, unless the server names one. */
export const backoffsMs = [500, 1000, 2000, 4000];
/** The hub counts requests in windows of five minutes. */
const maximumWaitMs = 310_000;

/** A model at the hub or a mirror. */
export interface Hub extends Pick<Settings, 'endpoint' | 'token'> {
  /** The model as the user named it. */
  readonly source: string;
  /** Its OWNER/NAME. */
  readonly name: string;
  readonly origin: string;
  readonly network: Network;
}

export function hubOf(source: string, name: string, { endpoint, token }: Settings): Hub {
  const site = new URL(endpoint);
  return {
    source,
    name,
    endpoint,
    token,
    origin: site.origin,
    network: openNetwork(site, process.env),
  };
}

function addressOf({ endpoint, name }: Hub, revision: string, file: string): string {
  return `${endpoint}/${name}/resolve/${encodeURIComponent(revision)}/${file.split('/').map(encodeURIComponent).join('/')}`;
}

/**
 * Sends one request. `fetch` removes the token from a request that it redirects to another host.
 */
async function send(
  hub: Hub,
  address: string,
  { method, headers, isMetadata }: Request,
  secret: string | undefined,
): Promise<Response> {
  const authorization = secret === undefined ? {} : { authorization: `Bearer ${secret}` };
  // Without a signal, `fetch` gives up after ten seconds without a connection, and after five
  // minutes without a byte.
  const limits = isMetadata
    ? ({ redirect: 'manual', signal: AbortSignal.timeout(metadataTimeoutMs) } as const)
    : {};
  const options = {
    method,
    headers: { 'accept-encoding': 'identity', ...authorization, ...headers },
    ...limits,
  };
  return hub.network.fetch(address, options).catch((error: Error) => {
    const reason =
      error.name === 'TimeoutError'
        ? `nothing within ${metadataTimeoutMs / 1000} s`
        : failureReason(error);
    return cannotFetch(
      hub.source,
      `${hub.origin} does not answer (${reason}). ${adviceOn(hub, reason)}, set HF_ENDPOINT to a mirror, or give a folder that has it`,
    );
  });
}

function adviceOn(hub: Hub, reason: string): string {
  // Proxies that read what they pass on sign it with a certificate of their own.
  if (/CERT|SIGNATURE/.test(reason))
    return 'Give Node the certificate that your network signs with (NODE_EXTRA_CA_CERTS=FILE)';
  return hub.network.proxy === undefined
    ? 'Check the network, name its proxy in HTTPS_PROXY'
    : `Check the network and the proxy ${hub.network.proxy}`;
}

/**
 * Sends a request, and repeats it while the server is overloaded. `log` announces each pause;
 * without it there are none.
 */
async function request(
  hub: Hub,
  address: string,
  asked: Request,
  log: Logger | undefined,
): Promise<Response> {
  for (let attempt = 0; ; attempt += 1) {
    let response = await send(hub, address, asked, hub.token?.value);
    if (response.status === 401 && hub.token !== undefined) {
      // The hub refuses an expired token even for a public model.
      await response.body?.cancel();
      response = await send(hub, address, asked, undefined);
    }
    const { status, headers } = response;
    if (![429, 500, 502, 503, 504].includes(status)) return response;
    await response.body?.cancel();
    const waitMs = waitMsIn(headers) ?? backoffsMs[attempt] ?? 0;
    const advice =
      status === 429 && hub.token === undefined
        ? ', or set HF_TOKEN: accounts have higher rate limits'
        : '';
    if (log === undefined || attempt === backoffsMs.length || waitMs > maximumWaitMs)
      cannotFetch(hub.source, `${answerOf(hub, response)}. Try again later${advice}`);
    log.warn(`${answerOf(hub, response)}. Trying again in ${Math.ceil(waitMs / 1000)} s.`);
    await sleep(waitMs);
  }
}

function answerOf(hub: Hub, { status, url }: Response): string {
  const host = new URL(url).origin;
  const by = hub.network.proxy === undefined ? host : `${host}, or the proxy ${hub.network.proxy},`;
  return `${by} answers with the status ${status}${status === 429 ? ' (too many requests)' : ''}`;
}

export function refuseAccess({ source, name, endpoint, token }: Hub): never {
  const access =
    token === undefined
      ? 'set HF_TOKEN to a token that may read it'
      : `see ${endpoint}/${name} with the account of the token in ${token.origin}, which may have to accept conditions`;
  return cannotFetch(
    source,
    `${endpoint} has no such model, or the model is private or gated. Check the name, ${access}, or give a folder`,
  );
}

function refuseAnswer(hub: Hub, response: Response, revision: string, file: string): never {
  const { status, headers, url } = response;
  const host = new URL(url).origin;
  if (host !== hub.origin)
    cannotFetch(
      hub.source,
      `${hub.origin} keeps ${file} at another host, and ${answerOf(hub, response)}. Have your network allow ${host}, or set HF_ENDPOINT to a mirror`,
    );
  const code = headers.get('x-error-code');
  if (code === 'RevisionNotFound')
    cannotFetch(
      hub.source,
      `it has no branch, tag or commit '${revision}'. See ${hub.endpoint}/${hub.name}/commits`,
    );
  if (status === 401 || code === 'GatedRepo' || code === 'RepoNotFound') refuseAccess(hub);
  const advice =
    status === 403
      ? 'Check what your token and your network allow, or set HF_ENDPOINT to another mirror'
      : 'Try again later';
  return cannotFetch(hub.source, `${answerOf(hub, response)} when asked for ${file}. ${advice}`);
}

/**
 * Asks about a file. The answer that redirects to the CDN has all that is needed, so only redirects
 * within the hub are followed.
 */
export async function askMetadata(
  hub: Hub,
  revision: string,
  file: string,
  log: Logger | undefined,
): Promise<Metadata> {
  let address = addressOf(hub, revision, file);
  const seen: Headers[] = [];
  while (seen.length <= maximumRedirects) {
    let response = await request(hub, address, { method: 'HEAD', isMetadata: true }, log);
    if ([405, 501].includes(response.status))
      response = await request(hub, address, { method: 'GET', isMetadata: true }, log);
    await response.body?.cancel();
    const { status, headers } = response;
    seen.push(headers);
    const location = status >= 300 && status < 400 ? headers.get('location') : null;
    if (
      location !== null &&
      URL.canParse(location, address) &&
      new URL(location, address).origin === hub.origin
    ) {
      address = new URL(location, address).href;
      continue;
    }
    if (status < 400) return metadataIn(seen, location === null ? headers : undefined);
    const code = headers.get('x-error-code') ?? 'EntryNotFound';
    if (code !== 'EntryNotFound' || ![403, 404].includes(status))
      refuseAnswer(hub, response, revision, file);
    return {
      status: status === 404 ? 'missing' : 'forbidden',
      commit: commitIn(seen),
      hash: undefined,
      bytes: undefined,
    };
  }
  return cannotFetch(
    hub.source,
    `${hub.origin} redirects the request for ${file} more than ${maximumRedirects} times. Check HF_ENDPOINT`,
  );
}

/**
 * Asks for a file from byte `start` on. A server that knows no ranges sends it from byte 0, as the
 * result says.
 */
export async function askContent(
  hub: Hub,
  revision: string,
  file: string,
  start: number,
  log: Logger,
): Promise<Content> {
  const headers = start === 0 ? {} : { range: `bytes=${start}-` };
  const response = await request(
    hub,
    addressOf(hub, revision, file),
    { method: 'GET', headers, isMetadata: false },
    log,
  );
  const isPart =
    response.status === 206 &&
    response.headers.get('content-range')?.startsWith(`bytes ${start}-`) === true;
  if (response.body !== null && (isPart || response.status === 200)) {
    const from = isPart ? start : 0;
    const length = lengthIn(response.headers);
    return {
      body: response.body,
      start: from,
      bytes: length === undefined ? undefined : from + length,
    };
  }
  await response.body?.cancel();
  return start > 0 && [206, 416].includes(response.status)
    ? askContent(hub, revision, file, 0, log)
    : refuseAnswer(hub, response, revision, file);
}

interface Request {
  readonly method: 'HEAD' | 'GET';
  readonly headers?: Readonly<Record<string, string>>;
  readonly isMetadata: boolean;
}

export interface Content {
  readonly body: NonNullable<Response['body']>;
  readonly start: number;
  /** The size of the whole file. */
  readonly bytes: number | undefined;
}

/**
 * Reads a file's commit, hash and size from the headers of the hub's answers. `seen`: the headers
 * of all answers. `own`: those of the file itself, if the last answer is no redirect.
 */
function metadataIn(seen: readonly Headers[], own: Headers | undefined): Metadata {
  const commit = commitIn(seen);
  const tag = firstIn(seen, 'x-linked-etag') ?? own?.get('etag') ?? '';
  const size = firstIn(seen, 'x-linked-size');
  // Only a hub's ETag is known to be a hash of the file.
  const hash = commit && /^(?:W\/)?"?([0-9a-f]{40}|[0-9a-f]{64})"?$/.exec(tag)?.[1];
  return {
    status: 'found',
    commit,
    hash,
    bytes: size === undefined ? own && lengthIn(own) : countIn(size),
  };
}

const firstIn = (seen: readonly Headers[], name: string): string | undefined =>
  seen.find((headers) => headers.has(name))?.get(name) ?? undefined;

function commitIn(seen: readonly Headers[]): string | undefined {
  const commit = firstIn(seen, 'x-repo-commit') ?? '';
  return isCommit(commit) ? commit : undefined;
}

const lengthIn = (headers: Headers): number | undefined =>
  headers.has('content-encoding') ? undefined : countIn(headers.get('content-length'));

const countIn = (text: string | null | undefined): number | undefined =>
  /^\d{1,16}$/.test(text ?? '') ? Number(text) : undefined;

/**
 * How long a server asks to be left alone: Retry-After in seconds or as a date, or the hub's
 * `RateLimit: "resolvers";r=0;t=55`.
 */
function waitMsIn(headers: Headers): number | undefined {
  const after = headers.get('retry-after');
  const seconds =
    countIn(after) ?? countIn(/;\s*r=0\s*;\s*t=(\d+)/.exec(headers.get('ratelimit') ?? '')?.[1]);
  if (seconds !== undefined) return seconds * 1000;
  const dateMs = Date.parse(after ?? '');
  return Number.isNaN(dateMs) ? undefined : Math.max(0, dateMs - Date.now());
}
