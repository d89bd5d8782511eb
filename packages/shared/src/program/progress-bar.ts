/**
 * The progress of a download: a bar on a terminal, elsewhere a line in the log every few seconds.
 */
import { type Logger, loggerFrom } from './logger.ts';

export interface ProgressBar {
  /** Shows that `done` of `bytes` are on disk. */
  update(done: number, bytes: number | undefined): void;
  /** Erases the bar. */
  clear(): void;
  /** A logger that erases the bar before each line. */
  readonly log: Logger;
}

const barEveryMs = 200;
const lineEveryMs = 5000;
const barColumns = 24;
const eraseLine = '\r\u001b[K';

/**
 * Creates the progress display of a download: a bar on a terminal, and otherwise lines. `isWanted`:
 * false gives lines on a terminal too.
 */
export function createProgressBar(
  file: string,
  log: Logger,
  isWanted = true,
  terminal: NodeJS.WriteStream = process.stderr,
): ProgressBar {
  const hasBar = terminal.isTTY && process.env['TERM'] !== 'dumb' && isWanted;
  const startMs = performance.now();
  let shownMs = startMs;
  let isShown = false;
  let first: number | undefined;
  const clear = (): void => {
    if (isShown) terminal.write(eraseLine);
    isShown = false;
  };
  return {
    update(done, bytes) {
      first = Math.min(first ?? done, done);
      const nowMs = performance.now();
      if (nowMs - shownMs < (hasBar ? barEveryMs : lineEveryMs)) return;
      shownMs = nowMs;
      const text = progressText(done, bytes, ((done - first) * 1000) / (nowMs - startMs));
      if (!hasBar) return log.info(`Fetching ${file}: ${text}`);
      const filled = Math.floor((barColumns * done) / (bytes ?? Infinity));
      terminal.write(
        eraseLine +
          `[${'#'.repeat(filled).padEnd(barColumns, '.')}] ${text}`.slice(
            0,
            (terminal.columns || 80) - 1,
          ),
      );
      isShown = true;
    },
    clear,
    log: loggerFrom((level) => (sentence, fields) => {
      clear();
      log[level](sentence, fields);
    }),
  };
}

/** '120 MB of 269 MB, 40 MB/s, 4 s left'. */
function progressText(done: number, bytes: number | undefined, bytesPerSecond: number): string {
  const amount = bytes === undefined ? sizeText(done) : `${sizeText(done)} of ${sizeText(bytes)}`;
  const seconds = Math.ceil(((bytes ?? NaN) - done) / bytesPerSecond);
  const left = seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
  return `${amount}, ${sizeText(bytesPerSecond)}/s${Number.isFinite(seconds) ? `, ${left} left` : ''}`;
}

export function sizeText(bytes: number): string {
  if (bytes < 1e6) return `${Math.ceil(bytes / 1e3)} kB`;
  return bytes < 1e9
    ? `${(bytes / 1e6).toFixed(bytes < 1e7 ? 1 : 0)} MB`
    : `${(bytes / 1e9).toFixed(1)} GB`;
}
