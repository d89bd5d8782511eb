/** Keeps the text of files, names and options from controlling a terminal. */

/**
 * Replaces the control characters of a text, but for line breaks and tabs, and the marks that turn
 * the direction of writing.
 */
export const printable = (text: string): string =>
  text.replaceAll(/[^\P{Cc}\n\t]|[\u202a-\u202e\u2066-\u2069]/gu, '\ufffd');

/** A result for standard output. A file or a pipe gets it as it is. */
export const forOutput = (text: string): string =>
  process.stdout.isTTY ? printable(text.replaceAll('\r\n', '\n')) : text;
