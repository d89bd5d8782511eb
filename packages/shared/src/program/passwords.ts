/** Keeps the passwords of URLs out of errors, logs and stacks. */

/** A character of a URL in a text. A quote ends the URL only where it ends a string of JSON. */
const inUrl = String.raw`(?:[^\s"]|"(?![,:}\]]))`;
/** USER:PASSWORD, unless it is HOST:PORT. People leave slashes in a password unescaped. */
const userAndPassword = new RegExp(
  String.raw`(?<=\w://)[^\s/:"[]{0,256}:(?:(?!\d+\b)${inUrl}{0,8192}|(?:(?!/)${inUrl}){0,8192})@`,
  'g',
);
/** A password such as `123/x` looks like a port and a path. Real paths have an @ further down. */
const passwordLikePort =
  /(?<=\w:\/\/)(?!localhost:|[\d.]+:)[^\s/:"[]{1,256}:\d+[/?#][^\s/"]{1,8192}@/g;
/** Some servers take a token in place of the user. */
const userAlone = /(?<=https?:\/\/)[^\s/?#"]{1,8192}@/gi;

/** The login of each address in an argument or a variable, with its spaces. */
const loginInValue = /(?<=\w:\/\/)(?=([^/:]*:.*@))/gs;

/**
 * In a sentence, a password with a space cannot be told from a host and further words. So those that
 * this process was given are found by their text, also as JSON has it.
 */
function listSpacedLogins(): string[] {
  // Browsers load this file too.
  if (typeof process === 'undefined') return [];
  return [...process.argv, ...Object.values(process.env)]
    .flatMap((value = '') => Array.from(value.matchAll(loginInValue), (found) => found[1]!))
    .filter((login) => /\s/.test(login))
    .flatMap((login) => [login, JSON.stringify(login).slice(1, -1)]);
}

/** Replaces the user and the password of every URL in a text with `***`. */
export function withoutPasswords(text: string): string {
  if (!text.includes('@')) return text;
  return [...listSpacedLogins(), userAndPassword, passwordLikePort, userAlone].reduce<string>(
    (rest, login) => rest.replaceAll(login, '***@'),
    text,
  );
}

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
