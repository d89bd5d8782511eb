/**
 * Names of this server. Other names are refused, since any web site could point a name of its own
 * here, and read the answers in a browser.
 */
import { isIP } from 'node:net';
import { hostname } from 'node:os';

const pattern = /^(\[[0-9a-f:.]+\]|[^:]*)(?::\d{1,5})?$/i;

/**
 * Whether the Host header of a request names this server. Any IP address counts; `names` come from
 * the options.
 */
export function isOwnHost(header: string | undefined, names: readonly string[]): boolean {
  const host = pattern.exec(header ?? '')?.[1]?.toLowerCase();
  if (host === undefined) return false;
  if (isIP(host.replace(/^\[|\]$/g, '')) !== 0) return true;
  const own = hostname().toLowerCase();
  return [
    'localhost',
    own,
    own.split('.')[0]!,
    ...names.map((name) => name.toLowerCase()),
  ].includes(host);
}

/** HOST:PORT from the Host header of a request; undefined if it has another form. */
export function addressIn(header: string | undefined): string | undefined {
  if (header === undefined || !/^(\[[0-9a-f:.]+\]|[\w.-]+)(:\d{1,5})?$/i.test(header))
    return undefined;
  return /:\d+$/.test(header) ? header : `${header}:80`;
}
