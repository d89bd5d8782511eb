/** Finds in a worker's log why its process ended, if it could not report that itself. */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { stripVTControlCharacters } from 'node:util';

const readBytes = 16 * 1024;
const quotedLines = 2;
const maximumLineLength = 240;

/** The place and the line of source that Node prints above an uncaught error. */
const sourceExcerpt = /^.*:\d+\r?\n.*\r?\n[ \t]*\^+/gm;
/** What follows the cause of a crash: stack traces, an error's properties, and Node's version. */
const afterCause = /^(?:\s(?!\s*what\(\))|$|\}|-|\d+: 0x|Require stack:|Node\.js v)/;

/**
 * Quotes the last lines of a log from `fromByte` on, without stack traces. Undefined if there are
 * none, or the log cannot be read.
 */
export function quoteLog(path: string, fromByte: number): string | undefined {
  const lines = stripVTControlCharacters(readEnd(path, fromByte))
    .replaceAll(sourceExcerpt, '')
    .split(/\r?\n/)
    .filter((line) => !afterCause.test(line))
    .slice(-quotedLines);
  return (
    lines.map((line) => `'${line.trim().slice(0, maximumLineLength)}'`).join(', ') || undefined
  );
}

function readEnd(path: string, fromByte: number): string {
  let file: number | undefined;
  try {
    file = openSync(path, 'r');
    const { size } = fstatSync(file);
    // A log that is shorter than it was has been cut by `boundLog`.
    const start = Math.max(size < fromByte ? 0 : fromByte, size - readBytes);
    const bytes = Buffer.alloc(size - start);
    return bytes.toString('utf8', 0, readSync(file, bytes, 0, bytes.length, start));
  } catch {
    return '';
  } finally {
    if (file !== undefined) closeSync(file);
  }
}
