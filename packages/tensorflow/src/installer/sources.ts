/** Finds a wheel where pip would, and opens it: over HTTP, or in a folder. */
import { createReadStream } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { unescape } from 'node:querystring';
import { rootCertificates } from 'node:tls';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { exists, failureReason, hasLogin, type Network, openNetwork } from '@lockstep/shared';
import { Failure } from './failure.ts';
import type { Wheel } from './pins.ts';
import { readPipSettings } from './pip-settings.ts';

export interface Sources {
  /** The address of the file, from the first place that has it. */
  readonly find: (wheel: Wheel) => Promise<URL>;
  /** The bytes from `start` on; or from 0, as the result says, if the server knows no ranges. */
  readonly open: (
    address: URL,
    start: number,
  ) => Promise<{ readonly start: number; readonly pieces: AsyncIterable<Uint8Array> }>;
}

/** A server that does not answer, or is overloaded: asking again may help. */
export class PassingFailure extends Failure {}

type Get = (
  address: URL,
  headers: Readonly<Record<string, string>>,
  timeoutMs?: number,
) => ReturnType<Network['fetch']>;

const pageTimeoutMs = 60_000;
const otherwise = 'name a mirror in PIP_INDEX_URL, or a folder with the file in PIP_FIND_LINKS';

/** An address without its password and its query, which may hold a token. */
export const shown = (address: URL): string =>
  address.protocol === 'file:' ? fileURLToPath(address) : `${address.origin}${address.pathname}`;

export async function openSources(
  environment: NodeJS.ProcessEnv,
  signal: AbortSignal,
): Promise<Sources> {
  const { links, indexes, proxy, certificates } = readPipSettings(environment);
  const proxied =
    proxy === undefined ? environment : { ...environment, http_proxy: proxy, https_proxy: proxy };
  const get = createGet(
    [...links, ...indexes],
    proxied,
    await trusted(certificates, environment),
    signal,
  );
  const sources: Sources = {
    async find({ name, file }) {
      const pages = [
        ...links,
        ...indexes.map((index) => new URL(`${index.href.replace(/\/*$/, '')}/${name}/`)),
      ];
      let failure: unknown;
      for (const page of pages) {
        const found = await findOn(page, file, get).catch(
          (error: unknown) => void (failure ??= error),
        );
        if (found !== undefined) return found;
      }
      throw (
        failure ??
        new Failure(
          `${file} was not found at ${pages.map(shown).join(' or ') || "any place of pip's settings"}; ${otherwise}.`,
        )
      );
    },
    async open(address, start) {
      if (address.protocol === 'file:')
        return {
          start,
          pieces: createReadStream(address, { start, signal, highWaterMark: 2 ** 20 }),
        };
      const { status, headers, body } = await get(address, {
        'accept-encoding': 'identity',
        ...(start > 0 && { range: `bytes=${start}-` }),
      });
      const isPart =
        status === 206 && headers.get('content-range')?.startsWith(`bytes ${start}-`) === true;
      if (body !== null && (isPart || status === 200))
        return { start: isPart ? start : 0, pieces: body };
      await body?.cancel();
      if (start > 0 && [206, 416].includes(status)) return sources.open(address, 0);
      throw refusal(address, status);
    },
  };
  return sources;
}

/** pip's certificates, beside those that Node would trust. */
async function trusted(
  file: string | undefined,
  environment: NodeJS.ProcessEnv,
): Promise<string[] | undefined> {
  if (file === undefined) return undefined;
  const own = await readFile(file, 'utf8').catch((cause: unknown) => {
    throw new Failure(
      `The certificate file ${file} cannot be read; correct pip's setting cert (PIP_CERT).`,
      { cause },
    );
  });
  return [
    ...rootCertificates,
    own,
    await readFile(environment['NODE_EXTRA_CA_CERTS'] ?? '', 'utf8').catch(() => ''),
  ].filter(Boolean);
}

/**
 * Creates the function that sends GET requests to package indexes. `locations`: their user names and
 * passwords go with requests to the same origin.
 */
function createGet(
  locations: readonly URL[],
  environment: NodeJS.ProcessEnv,
  certificates: string[] | undefined,
  signal: AbortSignal,
): Get {
  const networks = new Map<string, Network>();
  return async (address, headers, timeoutMs) => {
    const site =
      [address, ...locations].find((each) => each.origin === address.origin && hasLogin(each)) ??
      address;
    const network = networks.get(address.origin) ?? openNetwork(site, environment, certificates);
    networks.set(address.origin, network);
    const limit =
      timeoutMs === undefined ? signal : AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
    return network.fetch(address, { headers, signal: limit }).catch((cause: Error) => {
      const problem = `${address.origin} does not answer (${failureReason(cause)})`;
      if (/CERT|SIGNATURE/.test(failureReason(cause)))
        throw new Failure(
          `${problem}; name the certificate that your network signs with in PIP_CERT.`,
          { cause },
        );
      const check =
        network.proxy === undefined
          ? 'the network, name its proxy in HTTPS_PROXY'
          : `the network and the proxy ${network.proxy}`;
      throw new PassingFailure(`${problem}; check ${check}, ${otherwise}.`, { cause });
    });
  };
}

function refusal(address: URL, status: number): Failure {
  const problem = `${shown(address)} answers with the status ${status}`;
  if (status === 429 || status >= 500)
    return new PassingFailure(`${problem}; try again later, ${otherwise}.`);
  const login =
    'give the user and the password with the address of the mirror, as in PIP_INDEX_URL=https://USER:PASSWORD@HOST/simple';
  return new Failure(`${problem}; ${status === 401 ? login : otherwise}.`);
}

/** Looks for a file in a folder, or among the links of a page. */
async function findOn(page: URL, file: string, get: Get): Promise<URL | undefined> {
  if (page.protocol === 'file:') {
    const path = fileURLToPath(page);
    const isFolder = (await stat(path).catch(() => undefined))?.isDirectory() === true;
    if (isFolder && (await exists(join(path, file)))) return pathToFileURL(join(path, file));
    const list = isFolder ? join(path, 'index.html') : path;
    return linkTo(file, await readFile(list, 'utf8').catch(() => ''), pathToFileURL(list).href);
  }
  const response = await get(page, { accept: 'text/html' }, pageTimeoutMs);
  const text = await response.text().catch((cause: Error) => {
    throw new PassingFailure(
      `The connection to ${page.origin} ended early (${failureReason(cause)}); try again, ${otherwise}.`,
      { cause },
    );
  });
  if (!response.ok && response.status !== 404) throw refusal(page, response.status);
  return linkTo(file, text, response.url);
}

function linkTo(file: string, html: string, base: string): URL | undefined {
  return [...html.matchAll(/\bhref\s*=\s*["']?([^"'\s>]+)/gi)]
    .map(([, link]) => link!.replaceAll('&amp;', '&'))
    .filter((link) => URL.canParse(link, base))
    .map((link) => new URL(link, base))
    .filter(({ protocol }) => protocol.startsWith('http') || base.startsWith(protocol))
    .find(({ pathname }) => unescape(posix.basename(pathname)) === file);
}
