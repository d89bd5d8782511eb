import { BlockList, isIP } from 'node:net';
import { unescape } from 'node:querystring';
import type { Dispatcher, RequestInit, Response } from 'undici';
import { LockstepError } from '../errors.ts';
import { parseUrl } from '../passwords.ts';

export interface Network {
  /**
   * Gives up after ten seconds without a connection, and after `silenceMs` without a byte of the
   * answer.
   */
  fetch(address: string | URL, options: RequestOptions, silenceMs?: number): Promise<Response>;
  /** The address of the proxy, without its password; undefined if none is used. */
  readonly proxy: string | undefined;
}

type RequestOptions = Omit<RequestInit, 'headers'> & {
  readonly headers?: Readonly<Record<string, string>>;
};

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Makes a `fetch` for requests that begin at `site`, through the environment's proxy. Node's own
 * uses that from version 24 on. The user and the password of `site` go to its origin alone.
 * `certificates`: those to trust in place of Node's.
 */
export function openNetwork(site: URL, environment: Environment, certificates?: string[]): Network {
  const httpProxy = proxyOf(environment, 'http_proxy');
  const httpsProxy = proxyOf(environment, 'https_proxy') ?? httpProxy;
  const noProxy = exceptions(valueOf(environment, 'no_proxy') ?? '', site.hostname);
  // If these are undefined, undici reads the variables itself.
  const routes = {
    httpProxy: httpProxy ?? '',
    httpsProxy: httpsProxy ?? '',
    noProxy,
    proxyTunnel: false,
  };
  const trust = certificates && { connect: { ca: certificates }, requestTls: { ca: certificates } };
  let dispatcher: Dispatcher | undefined;
  const proxy = site.protocol === 'https:' ? httpsProxy : httpProxy;
  return {
    async fetch(address, options, silenceMs = 300_000) {
      // Loaded only now: it reserves gigabytes of address space, which clusters limit, and most
      // runs fetch nothing.
      const { EnvHttpProxyAgent, fetch } = await import('undici');
      dispatcher ??= new EnvHttpProxyAgent({ ...routes, ...trust });
      const url = new URL(address);
      const headers = { ...options.headers, ...loginFor(url, site) };
      // `fetch` refuses an address with a password, and repeats it in the error.
      url.username = '';
      url.password = '';
      // undici's own limit for the headers would not cover the wait for a proxy's tunnel.
      const limits = { headersTimeout: 0, bodyTimeout: silenceMs };
      const silence = new AbortController();
      const timeout = new DOMException(`nothing within ${silenceMs / 1000} s`, 'TimeoutError');
      const timer = setTimeout(() => silence.abort(timeout), silenceMs);
      return fetch(url, {
        ...options,
        headers,
        signal: options.signal ? AbortSignal.any([options.signal, silence.signal]) : silence.signal,
        dispatcher: dispatcher.compose(
          (dispatch) => (request, handler) => dispatch({ ...request, ...limits }, handler),
        ),
      }).finally(() => clearTimeout(timer));
    },
    proxy: proxy?.replace(/\/\/.*@/, '//'),
  };
}

export const hasLogin = ({ username, password }: URL): boolean => username + password !== '';

/** The header that logs in at `url`. `fetch` drops it at a redirect to another origin. */
function loginFor(url: URL, site: URL): Record<string, string> {
  const user = [url, site].find((each) => each.origin === url.origin && hasLogin(each));
  if (user === undefined) return {};
  const login = Buffer.from(unescape(`${user.username}:${user.password}`));
  return { authorization: `Basic ${login.toString('base64')}` };
}

/** Why a request failed: the cause under the "fetch failed" of `fetch`. */
export function failureReason(error: Error): string {
  if (error.cause instanceof Error) return failureReason(error.cause);
  const { code } = error as { readonly code?: unknown };
  // The codes of undici, on which `fetch` is built, say less than its messages.
  return typeof code === 'string' && !code.startsWith('UND_') ? code : error.message;
}

/**
 * The value of an environment variable, in small letters (first, as in curl) or capitals. An empty
 * value counts as none.
 */
function valueOf(environment: Environment, name: string): string | undefined {
  const names = [name, ...Object.keys(environment).filter((each) => each.toLowerCase() === name)];
  return names
    .map((each) => environment[each]?.trim())
    .find((value) => value !== undefined && value !== '');
}

/** The address of the proxy that an environment variable names. `proxy:3128` is an HTTP proxy. */
function proxyOf(environment: Environment, name: string): string | undefined {
  const value = valueOf(environment, name);
  if (value === undefined) return undefined;
  const address = value.includes('://') ? value.replace(/^socks5h:/, 'socks5:') : `http://${value}`;
  if (/^(https?|socks5?):$/.test(parseUrl(address)?.protocol ?? '')) return address;
  const problem = `${name.toUpperCase()} is not a valid proxy URL, such as http://proxy.example.org:3128`;
  throw new LockstepError('usage', `${problem}. Correct or unset the variable.`);
}

/**
 * The hosts to reach without a proxy (NO_PROXY). undici knows no networks: one that holds `host`
 * (10.0.0.0/8) becomes `host`.
 */
function exceptions(list: string, host: string): string {
  const entries = list.split(/[\s,]+/).filter((entry) => entry !== '');
  if (entries.includes('*')) return '*';
  const bare = host.replace(/^\[|\]$/g, '');
  return entries
    .map((entry) => {
      if (entry.includes('/')) return isInside(bare, entry) ? host : '';
      return isIP(entry) === 6 ? `[${entry}]` : entry;
    })
    .join(',');
}

function isInside(address: string, network: string): boolean {
  const [start = '', bits = ''] = network.split('/');
  const version = isIP(start);
  if (
    version === 0 ||
    isIP(address) !== version ||
    !/^\d{1,3}$/.test(bits) ||
    Number(bits) > (version === 4 ? 32 : 128)
  )
    return false;
  const family = version === 4 ? 'ipv4' : 'ipv6';
  const list = new BlockList();
  list.addSubnet(start, Number(bits), family);
  return list.check(address, family);
}
