import { createHash, timingSafeEqual } from 'node:crypto';

/** Compares two secrets in a time that does not depend on where they differ. */
export function isSame(one: string, other: string): boolean {
  const digest = (text: string): Buffer => createHash('sha256').update(text).digest();
  return timingSafeEqual(digest(one), digest(other));
}

/**
 * Whether a request has the server's token, `Authorization: Bearer TOKEN` (RFC 6750). Every request
 * passes if there is none.
 */
export function showsToken(authorization: string | undefined, token: string | undefined): boolean {
  return token === undefined || isSame(authorization ?? '', `Bearer ${token}`);
}
