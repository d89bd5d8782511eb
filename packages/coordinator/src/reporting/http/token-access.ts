/**
 * Access with a token. Programs send the token. A browser opens a link that works once, and has a
 * cookie from then on.
 */
import { randomBytes } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { isSame, showsToken } from '@lockstep/shared';
import { type Answer, plain } from './routes.ts';

export type TokenAccess = ReturnType<typeof createTokenAccess>;

/**
 * Most browsers that may open the live page without a new link. With one more, the cookie of the
 * first is no longer valid.
 */
const maxBrowsers = 64;
const secret = (): string => randomBytes(32).toString('base64url');

/**
 * Decides which requests have access to a server with a token. `used` is called when a browser has
 * used the link: there is a new one.
 */
export function createTokenAccess(token: string, used: () => void) {
  let next = secret();
  const browsers: string[] = [];

  /**
   * Name of the cookie that gives access. It has the server's port, since browsers send a cookie to
   * every port of a host.
   */
  const cookieName = ({ socket }: IncomingMessage): string => `lockstep-${socket.localPort}`;

  function hasCookie(request: IncomingMessage): boolean {
    const prefix = `${cookieName(request)}=`;
    const cookies = (request.headers.cookie ?? '').split(';').map((cookie) => cookie.trim());
    return cookies.some(
      (cookie) =>
        cookie.startsWith(prefix) &&
        browsers.some((browser) => isSame(cookie.slice(prefix.length), browser)),
    );
  }

  function letIn(request: IncomingMessage): Answer {
    next = secret();
    const browser = secret();
    browsers.push(browser);
    if (browsers.length > maxBrowsers) browsers.shift();
    used();
    // Lax, so that links on other sites lead to the page: no request changes anything. Without a
    // path the cookie is valid for the folder of the page, which behind a reverse proxy is this
    // server's alone.
    const cookie = `${cookieName(request)}=${browser}; HttpOnly; SameSite=Lax`;
    return { ...plain(303, 'this way'), headers: { location: './', 'set-cookie': cookie } };
  }

  return {
    link: () => `?link=${next}`,
    /**
     * Refuses a request without access, or gives a cookie to a browser with the link. Undefined for
     * requests that have access. `target`: the path and the query, without a proxy's prefix.
     */
    stop(request: IncomingMessage, target: string): Answer | undefined {
      if (
        request.headers.authorization !== undefined &&
        showsToken(request.headers.authorization, token)
      )
        return undefined;
      if (hasCookie(request)) return undefined;
      const link = /^\/\?link=([\w-]{43})$/.exec(target)?.[1];
      if (link !== undefined && request.method === 'GET' && isSame(link, next))
        return letIn(request);
      const sentence =
        'a token is needed: open the link that the coordinator printed last (each works once), or send Authorization: Bearer TOKEN (--metrics-token)';
      return { ...plain(401, sentence), headers: { 'www-authenticate': 'Bearer' } };
    },
  };
}
