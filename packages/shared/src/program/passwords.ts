/** Keeps the passwords of URLs out of errors, logs and stacks. */

/**
 * A character of a password in a text, which may be a space. The line's end or the next URL ends it,
 * and a quote only where it ends a string of JSON.
 */
const inPassword = String.raw`(?:(?!\s\S{0,64}://)[^\n"]|"(?<=\\")|"(?![,:}\]](?! )))`;
/** USER:PASSWORD, unless it is HOST:PORT or `*:*`. People leave slashes in a password unescaped. */
const userAndPassword = new RegExp(
  String.raw`(?<=\w://)[^\s/:"[]{0,256}:(?:(?!\d+\b|PORT\b|\s)(?<!/\*:)${inPassword}{0,8192}|(?:(?![\s/])${inPassword}){0,8192})@`,
  'g',
);
/** A password such as `123/x` looks like a port and a path. Real paths have an @ further down. */
const passwordLikePort =
  /(?<=\w:\/\/)(?!localhost:|[\d.]+:)[^\s/:"[]{1,256}:\d+[/?#][^\s/"]{1,8192}@/g;
/**
 * A password such as `123 x`, or one that begins with a space, looks like a host and further words.
 * Those have a colon before their @, as in `hf:a/b@main`, or follow an address of ZeroMQ.
 */
const passwordLikeWords =
  /(?<=\w(?<!tcp):\/\/)(?!localhost:|[\d.]+:)(?:[^\s/:"[]{1,256}:\d[^\s:"]{0,256}|[^\s/:"[.]{1,256}:)[ \t][^\n:"]{0,256}@/g;
/** Some servers take a token in place of the user. */
const userAlone = /(?<=https?:\/\/)[^\s/?#"]{1,8192}@/gi;

/** Replaces the user and the password of every URL in a text with `***`. */
export const withoutPasswords = (text: string): string =>
  [passwordLikeWords, userAndPassword, passwordLikePort, userAlone].reduce(
    (rest, login) => rest.replaceAll(login, '***@'),
    text,
  );

/** The same for a value that is one address, so that spaces are part of its password. */
export function withoutPassword(address: string): string {
  const joined = address.replaceAll(/[\s"]/g, '_');
  const hidden = withoutPasswords(joined);
  return hidden === joined ? address : hidden;
}

/**
 * Parses an address. Undefined if it is no URL, or if a slash in its password would make a host, a
 * port and a path of the login: errors show those.
 */
export function parseUrl(address: string): URL | undefined {
  if (!URL.canParse(address)) return undefined;
  const url = new URL(address);
  const hasOnlyHost = url.host !== '' && url.username + url.password === '';
  return hasOnlyHost && withoutPassword(address) !== address ? undefined : url;
}

/** Whether an error shows a password when it is printed with its causes. */
export function showsPassword(error: unknown): boolean {
  const errors = new Set([error]);
  for (const each of errors) {
    if (!(each instanceof Error)) continue;
    errors.add(each.cause);
    // Node's errors keep an invalid URL or a path in a field.
    const texts = [each.message, ...Object.values(each)].filter((it) => typeof it === 'string');
    if (texts.some((text) => withoutPasswords(text) !== text)) return true;
  }
  return false;
}
