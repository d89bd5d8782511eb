/**
 * HTTP requests for the files of one model: the token, redirects, timeouts, retries, and a sentence
 * for each way to fail.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  failureReason,
  hasLogin,
  type Network,
  openNetwork,
  printable,
  type Logger,
} from '@lockstep/shared';
import type { Headers, Response } from 'undici';
import { adviseToken, type Settings, timeoutVariables } from './settings.ts';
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
  /** Why the file is not there, if the hub says so. */
  readonly reason?: string | undefined;
}

/** How long the hub may be silent unless a variable says so, as in huggingface_hub. */
const firstTimeoutMs = 10_000;
/** The same when a request is repeated: a mirror may fetch a whole file before it answers. */
const laterTimeoutsMs = { metadata: 60_000, content: 300_000 };
const maximumRedirects = 20;
/**
 * Pauses before a request is repeated, unless the server names one. They outlast as long an outage
 * as those of huggingface_hub.
 */
export const backoffsMs = [500, 1000, 2000, 4000, 8000, 8000];
/** A hub that has never answered is given up sooner, since the machine may have no network. */
const retriesBeforeFirstAnswer = 3;
const passingStatuses = [408, 429, 500, 502, 503, 504];
/** The hub counts requests in windows of five minutes. */
const maximumWaitMs = 310_000;

/** A model at the hub or a mirror. */
export interface Hub extends Pick<Settings, 'token' | 'timeoutsMs'> {
  /** The address of the hub, without a password, and without a slash at its end. */
  readonly endpoint: string;
  /** Whether HF_ENDPOINT has a user and a password, which are sent in place of the token. */
  readonly hasLogin: boolean;
  /** The model as the user named it. */
  readonly source: string;
  /** Its OWNER/NAME. */
  readonly name: string;
  readonly origin: string;
  readonly network: Network;
  hasAnswered: boolean;
}

export function hubOf(source: string, name: string, { site, token, timeoutsMs }: Settings): Hub {
  return {
    source,
    name,
    endpoint: `${site.origin}${site.pathname}`.replace(/\/+$/, ''),
    hasLogin: hasLogin(site),
    token,
    timeoutsMs,
    origin: site.origin,
    network: openNetwork(site, process.env),
    hasAnswered: false,
  };
}

function addressOf({ endpoint, name }: Hub, revision: string, file: string): URL {
  const path = file.split('/').map(encodeURIComponent).join('/');
  return new URL(`${endpoint}/${name}/resolve/${encodeURIComponent(revision)}/${path}`);
}

/** Sends one request, and follows no redirect. Only the hub's own origin gets the token. */
async function send(hub: Hub, url: URL, asked: Request, timeoutMs: number): Promise<Response> {
  const sendWith = (authorization: Request['headers']): Promise<Response> => {
    const headers = { 'accept-encoding': 'identity', ...authorization, ...asked.headers };
    return hub.network.fetch(url, { method: asked.method, headers, redirect: 'manual' }, timeoutMs);
  };
  if (hub.token === undefined || hub.hasLogin || url.origin !== hub.origin) return sendWith({});
  const response = await sendWith({ authorization: `Bearer ${hub.token.value}` });
  if (response.status !== 401) return response;
  // The hub refuses an expired token even for a public model.
  await discard(response);
  const anonymous = await sendWith({});
  if (anonymous.status !== 401) return anonymous;
  // The first answer says what is wrong with the token.
  await discard(anonymous);
  return response;
}

/** Frees the connection of an answer whose body is not needed, and may have broken off. */
async function discard({ body }: Response): Promise<void> {
  await body?.cancel().catch(() => {});
}

/** A request that has failed. */
interface Setback {
  readonly problem: string;
  readonly advice: string;
  /** The pause before the next attempt; undefined if there is none. */
  readonly waitMs: number | undefined;
}

/**
 * Sends a request, and repeats it while the network fails or the server is overloaded. `log`
 * announces each pause; without it there are none.
 */
async function request(
  hub: Hub,
  url: URL,
  asked: Request,
  log: Logger | undefined,
): Promise<Response> {
  for (let attempt = 0; ; attempt += 1) {
    const timeoutMs =
      hub.timeoutsMs[asked.kind] ??
      (attempt > 0 || asked.hasStalled ? laterTimeoutsMs[asked.kind] : firstTimeoutMs);
    const outcome = await send(hub, url, asked, timeoutMs).catch((error: Error) => error);
    if (!(outcome instanceof Error)) {
      hub.hasAnswered = true;
      if (!passingStatuses.includes(outcome.status)) return outcome;
      await discard(outcome);
    }
    const { problem, advice, waitMs } =
      outcome instanceof Error
        ? noAnswer(hub, url, outcome, { kind: asked.kind, attempt, timeoutMs })
        : overload(hub, outcome, attempt);
    if (log === undefined || waitMs === undefined || waitMs > maximumWaitMs)
      cannotFetch(hub.source, `${problem}. ${advice}`);
    log.warn(`${problem}. Trying again in ${Math.ceil(waitMs / 1000)} s.`);
    await sleep(waitMs);
  }
}

function noAnswer(
  { hasAnswered, network }: Hub,
  url: URL,
  error: Error,
  { kind, attempt, timeoutMs }: Pick<Request, 'kind'> & Record<'attempt' | 'timeoutMs', number>,
): Setback {
  const reason = failureReason(error);
  const isSilent = error.name === 'TimeoutError';
  // Proxies that read what they pass on sign it with a certificate of their own.
  const isUntrusted = /CERT|SIGNATURE/.test(reason);
  const isFinal =
    isUntrusted ||
    /^Proxy (response \(40[1-7]|Authentication)/.test(reason) ||
    (isSilent && timeoutMs >= laterTimeoutsMs[kind]) ||
    (!hasAnswered &&
      (attempt === retriesBeforeFirstAnswer || reason.startsWith('Connect Timeout')));
  const check =
    network.proxy === undefined
      ? 'Check the network, name its proxy in HTTPS_PROXY'
      : `Check the network and the proxy ${network.proxy}`;
  const remedies = [
    isUntrusted
      ? 'Give Node the certificate that your network signs with (NODE_EXTRA_CA_CERTS=FILE)'
      : check,
    isSilent ? `allow more seconds in ${timeoutVariables[kind]}` : 'set HF_ENDPOINT to a mirror',
  ];
  return {
    problem: `${url.origin} does not answer (${reason})`,
    advice: `${remedies.join(', ')}, or give a folder that has it`,
    waitMs: isFinal ? undefined : backoffsMs[attempt],
  };
}

function overload(hub: Hub, response: Response, attempt: number): Setback {
  const isAnonymous = response.status === 429 && hub.token === undefined;
  return {
    problem: answerOf(hub, response),
    advice: `Try again later${isAnonymous ? `, or ${adviseToken()}: accounts have higher rate limits` : ''}`,
    waitMs:
      attempt < backoffsMs.length ? (waitMsIn(response.headers) ?? backoffsMs[attempt]) : undefined,
  };
}

/**
 * Requests a file, and follows redirects. Resolves with the last answer, and the headers of all.
 *
 * The hub's redirect to its CDN has a file's metadata, so a request for these ends there. A
 * redirect without the hub's headers, as from a mirror to the hub, says nothing about the file.
 */
async function follow(
  hub: Hub,
  revision: string,
  file: string,
  asked: Request,
  log: Logger | undefined,
): Promise<{ response: Response; seen: Headers[] }> {
  let url = addressOf(hub, revision, file);
  const seen: Headers[] = [];
  while (seen.length <= maximumRedirects) {
    let response = await request(hub, url, asked, log);
    // An object store refuses HEAD at an address that was signed for GET.
    const refusalsOfHead = url.origin === hub.origin ? [405, 501] : [403, 405, 501];
    if (asked.method === 'HEAD' && refusalsOfHead.includes(response.status))
      response = await request(hub, url, { ...asked, method: 'GET' }, log);
    seen.push(response.headers);
    const target = targetOf(response);
    const isDescribed =
      response.headers.has('x-linked-size') || (target?.origin !== url.origin && isFromHub(seen));
    if (target === undefined || (asked.kind === 'metadata' && isDescribed))
      return { response, seen };
    await discard(response);
    url = target;
  }
  return cannotFetch(
    hub.source,
    `${hub.origin} redirects the request for ${file} more than ${maximumRedirects} times. Check HF_ENDPOINT`,
  );
}

/** Where an answer redirects to; undefined if it names no address that can be asked. */
function targetOf({ status, headers, url }: Response): URL | undefined {
  const location = status >= 300 && status < 400 ? headers.get('location') : null;
  if (location === null || !URL.canParse(location, url)) return undefined;
  const target = new URL(location, url);
  return /^https?:$/.test(target.protocol) ? target : undefined;
}

const isFromHub = (seen: readonly Headers[]): boolean =>
  seen.some((headers) => headers.has('x-repo-commit') || headers.has('x-linked-etag'));

/** The hub's own words for a refusal, as one short line of text. */
function reasonIn({ token }: Hub, headers: Headers): string | undefined {
  const words = Buffer.from(headers.get('x-error-message') ?? '', 'latin1').toString();
  const safe = token === undefined ? words : words.replaceAll(token.value, '***');
  return printable(safe.replaceAll(/\s+/g, ' ')).trim().slice(0, 500) || undefined;
}

const quoted = (reason: string | undefined): string =>
  reason === undefined ? '' : ` (it says: "${reason}")`;

function answerOf(hub: Hub, { status, url, headers }: Response): string {
  const host = new URL(url).origin;
  const by = hub.network.proxy === undefined ? host : `${host}, or the proxy ${hub.network.proxy},`;
  const meaning = quoted(reasonIn(hub, headers)) || (status === 429 ? ' (too many requests)' : '');
  return `${by} answers with the status ${status}${meaning}`;
}

export function refuseAccess(hub: Hub, reason: string | undefined): never {
  const { source, name, endpoint, token } = hub;
  const withToken =
    token === undefined
      ? `${adviseToken()} to a token that may read it`
      : `see ${endpoint}/${name} with the account of the token in ${token.origin}, which may have to accept conditions`;
  const access = hub.hasLogin ? 'and the user and the password in HF_ENDPOINT' : withToken;
  return cannotFetch(
    source,
    `${endpoint} has no such model, or the model is private or gated${quoted(reason)}. Check the name, ${access}, or give a folder`,
  );
}

function refuseAnswer(hub: Hub, response: Response, revision: string, file: string): never {
  const { status, headers, url } = response;
  const host = new URL(url).origin;
  const code = headers.get('x-error-code');
  const reason = reasonIn(hub, headers);
  if (code === 'RevisionNotFound')
    cannotFetch(
      hub.source,
      `it has no branch, tag or commit '${revision}'. See ${hub.endpoint}/${hub.name}/commits`,
    );
  const isClosed = status === 401 || code === 'GatedRepo' || code === 'RepoNotFound';
  if (host !== hub.origin)
    cannotFetch(
      hub.source,
      isClosed
        ? `${hub.origin} redirects to another host, which gets no token, and ${answerOf(hub, response)}. Check the name. For a private or gated model, ${adviseToken()}, and HF_ENDPOINT to ${host}`
        : `${hub.origin} keeps ${file} at another host, and ${answerOf(hub, response)}. Have your network allow ${host}, or set HF_ENDPOINT to a mirror`,
    );
  if (isClosed) refuseAccess(hub, reason);
  const advice =
    status === 403
      ? 'Check what your token and your network allow, or set HF_ENDPOINT to another mirror'
      : 'Try again later';
  return cannotFetch(hub.source, `${answerOf(hub, response)} when asked for ${file}. ${advice}`);
}

/** Asks about a file, without downloading it. */
export async function askMetadata(
  hub: Hub,
  revision: string,
  file: string,
  log: Logger | undefined,
): Promise<Metadata> {
  const asked = { kind: 'metadata', method: 'HEAD' } as const;
  const { response, seen } = await follow(hub, revision, file, asked, log);
  await discard(response);
  const { status, headers, ok } = response;
  if (ok || targetOf(response) !== undefined) return metadataIn(seen, ok ? headers : undefined);
  const reason = reasonIn(hub, headers);
  const code = headers.get('x-error-code') ?? 'EntryNotFound';
  if (code !== 'EntryNotFound' || !(status === 404 || (status === 403 && reason === undefined)))
    refuseAnswer(hub, response, revision, file);
  return {
    status: status === 404 ? 'missing' : 'forbidden',
    commit: commitIn(seen),
    hash: undefined,
    bytes: undefined,
    reason,
  };
}

/**
 * Asks for a file from byte `start` on. A server that knows no ranges sends it from byte 0, as the
 * result says.
 */
export async function askContent(
  hub: Hub,
  revision: string,
  file: string,
  { start, hasStalled }: { readonly start: number; readonly hasStalled: boolean },
  log: Logger,
): Promise<Content> {
  const headers = start === 0 ? {} : { range: `bytes=${start}-` };
  const asked = { kind: 'content', method: 'GET', headers, hasStalled } as const;
  const { response } = await follow(hub, revision, file, asked, log);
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
  await discard(response);
  return start > 0 && [206, 416].includes(response.status)
    ? askContent(hub, revision, file, { start: 0, hasStalled }, log)
    : refuseAnswer(hub, response, revision, file);
}

interface Request {
  readonly method: 'HEAD' | 'GET';
  readonly headers?: Readonly<Record<string, string>>;
  readonly kind: keyof typeof timeoutVariables;
  /** Whether the last attempt at this download has brought nothing new. */
  readonly hasStalled?: boolean;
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
