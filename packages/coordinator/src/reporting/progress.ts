/**
 * Progress on a terminal and in the log. On a terminal one line is redrawn in place, and log lines
 * appear above it; the log gets a line now and then. The cursor is never hidden, so a killed
 * process leaves the terminal as it was.
 */
import { formatProgress, isLogDue, type ProgressView } from './progress-line.ts';
import type { Point } from './throughput.ts';

/** The part of `tty.WriteStream` that the progress line uses. */
export interface ProgressStream {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
  on(event: 'resize', listener: () => void): unknown;
  off(event: 'resize', listener: () => void): unknown;
}

export type Progress = ReturnType<typeof createProgress>;

export interface ProgressOptions {
  readonly terminal: ProgressStream | undefined;
  /** Writes a line of the log, which must not be on `terminal`. */
  readonly log: (line: string) => void;
  /** The last completed step when this process begins. */
  readonly start: Point;
}

const updateEveryMs = 100;
const defaultColumns = 80;
const eraseBelow = '\u001b[J';

export function createProgress({ terminal, log, start }: ProgressOptions) {
  let view: (() => ProgressView) | undefined;
  let updatedMs = -Infinity;
  let logged: Point | undefined;
  let drawnLength = 0;
  let isStopped = false;

  // Some terminals give their width as 0.
  const columns = (): number => terminal?.columns || defaultColumns;
  /**
   * Control codes that erase the progress line, also where a terminal that has become narrower has
   * wrapped it over several rows.
   */
  const erase = (): string => {
    if (drawnLength === 0) return '';
    const wrappedRows = Math.ceil(drawnLength / columns()) - 1;
    return `\r${wrappedRows > 0 ? `\u001b[${wrappedRows}A` : ''}${eraseBelow}`;
  };
  const draw = (): void => {
    if (terminal === undefined || view === undefined) return;
    // Some terminals wrap a line that fills the last column.
    const line = formatProgress(view(), columns() - 1);
    terminal.write(`${erase()}${line}`);
    drawnLength = line.length;
  };
  terminal?.on('resize', draw);

  return {
    /**
     * Redraws the progress line, and now and then logs it. Calls `next` for that, at most ten times
     * a second.
     */
    update(next: () => ProgressView, nowMs: number): void {
      if (isStopped) return;
      view = next;
      if (nowMs - updatedMs < updateEveryMs) return;
      updatedMs = nowMs;
      draw();
      const now = view();
      if (!isLogDue(logged, start, now, nowMs)) return;
      log(formatProgress(now));
      logged = { step: now.step, nowMs };
    },
    /**
     * Wraps the output of a logger that writes to the same terminal: its whole lines go above the
     * progress line.
     */
    wrap: (write: (text: string) => void) => (text: string) => {
      if (isStopped || drawnLength === 0) return write(text);
      terminal!.write(erase());
      drawnLength = 0;
      write(text);
      draw();
    },
    /** Draws the progress line a last time, logs the last step, and ends. Safe to repeat. */
    stop(): void {
      if (isStopped) return;
      isStopped = true;
      terminal?.off('resize', draw);
      draw();
      if (drawnLength > 0) terminal!.write('\n');
      const last = view?.();
      if (last !== undefined && last.step !== logged?.step) log(formatProgress(last));
    },
  };
}

/** Whether a stream is a terminal that understands control codes. */
export function isInteractive(
  stream: ProgressStream,
  environment: Readonly<Record<string, string | undefined>>,
): boolean {
  return stream.isTTY === true && environment['TERM'] !== 'dumb';
}
