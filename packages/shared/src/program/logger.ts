/**
 * Log lines for people: `13:05:01 INFO message {"field":1}`, one bounded line per entry, written
 * before the call returns.
 */
import { withoutPasswords } from './passwords.ts';
import { type UserMessage, printed } from './user-message.ts';

export const logLevels = ['debug', 'info', 'warn', 'error'] as const;
export type LogLevel = (typeof logLevels)[number];

export type LogFields = Readonly<Record<string, unknown>>;

/**
 * Functions that write a line to the log. They need no `this`, and never throw or wait for a
 * reader.
 */
export type Logger = Readonly<
  Record<LogLevel, (sentence: UserMessage | string, fields?: LogFields) => void>
>;

export interface LogDestination {
  /** Writes a whole line, with its line end. */
  write(line: string): unknown;
  /** Whether the destination is a terminal, which shows colours unless NO_COLOR is set. */
  readonly isTTY?: boolean | undefined;
}

interface LoggerOptions {
  readonly level: LogLevel;
  /** Name of the writer, which precedes each sentence: `worker-3: ...`. */
  readonly name?: string;
  /** Where the lines go. Default: standard output. */
  readonly destination?: LogDestination;
}

/** Most characters of a log line. Longer ones are cut and end in an ellipsis. */
export const maximumLineLength = 4000;

const colours = { debug: '\u001b[90m', info: '', warn: '\u001b[33m', error: '\u001b[31m' } as const;
const plain = '\u001b[39m';

/** Makes a logger from the function that writes the lines of each level. */
export const loggerFrom = (methodOf: (level: LogLevel) => Logger[LogLevel]): Logger =>
  Object.fromEntries(logLevels.map((level) => [level, methodOf(level)])) as Logger;

export function createLogger({
  level: lowest,
  name,
  destination = process.stdout,
}: LoggerOptions): Logger {
  const isColoured = destination.isTTY === true && !process.env['NO_COLOR'];
  return loggerFrom((level) => (sentence, fields) => {
    if (logLevels.indexOf(level) < logLevels.indexOf(lowest)) return;
    const line = layOut(level, name, printed(sentence), fields);
    const colour = isColoured ? colours[level] : '';
    destination.write(colour === '' ? `${line}\n` : `${colour}${line}${plain}\n`);
  });
}

/** Makes a logger that hands `write` each sentence alone, without time, level or fields. */
export function plainLogger(write: (sentence: string) => unknown): Logger {
  return loggerFrom(() => (sentence) => void write(withoutPasswords(printed(sentence))));
}

const ignore = (): void => {};
export const silentLogger: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };

export function bothLoggers(first: Logger, second: Logger): Logger {
  return loggerFrom((level) => (sentence, fields) => {
    first[level](sentence, fields);
    second[level](sentence, fields);
  });
}

function layOut(
  level: LogLevel,
  name: string | undefined,
  sentence: string,
  fields: LogFields | undefined,
): string {
  const time = new Date().toTimeString().slice(0, 8);
  const from = name === undefined ? '' : `${name}: `;
  const rest = fields === undefined ? '' : ` ${serialise(fields)}`;
  return cut(`${time} ${level.toUpperCase()} ${from}${cut(withoutPasswords(sentence))}${rest}`);
}

/**
 * Cuts a text to the length of a line. Replaces control characters, with which others could forge
 * lines or control the terminal.
 */
function cut(text: string): string {
  const bounded =
    text.length > maximumLineLength ? `${text.slice(0, maximumLineLength - 1)}…` : text;
  return bounded.replaceAll(/[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu, ' ');
}

function serialise(fields: LogFields): string {
  try {
    return cut(withoutPasswords(JSON.stringify(fields)));
  } catch {
    return '(fields that JSON cannot hold)';
  }
}
