/** Keeps the passwords of URLs out of errors, logs and stacks. */

/** USER:PASSWORD, unless it is HOST:PORT. People leave slashes in a password unescaped. */
const userAndPassword =
  /(?<=\w:\/\/)[^\s/:"[]{0,256}:(?:(?!\d+\b)[^\s"]{0,8192}|[^\s/"]{0,8192})@/g;
/** Some servers take a token in place of the user. */
const userAlone = /(?<=https?:\/\/)[^\s/?#"]{1,8192}@/gi;

/** Replaces the user and the password of every URL in a text with `***`. */
export const withoutPasswords = (text: string): string =>
  text.replaceAll(userAndPassword, '***@').replaceAll(userAlone, '***@');
