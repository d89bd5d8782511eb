/** Log lines on standard output and in coordinator.log, and the progress line on a terminal. */
import { bothLoggers, createLogger, type LogLevel } from '@lockstep/shared';
import type { LogFile } from './log-file.ts';
import {
  createProgress,
  isInteractive,
  type ProgressOptions,
  type ProgressStream,
} from './progress.ts';

export type Console = ReturnType<typeof createConsole>;

export function createConsole(
  level: LogLevel,
  logFile: LogFile,
  stdout: ProgressStream = process.stdout,
) {
  let write = (text: string): void => void stdout.write(text);
  const shown = createLogger({
    level,
    destination: { write: (text) => write(text), isTTY: stdout.isTTY },
  });
  const kept = createLogger({ level, destination: logFile });
  const log = bothLoggers(shown, kept);
  return {
    log,
    startProgress(start: ProgressOptions['start']) {
      // On a terminal, the line shows the progress, and only the file gets log lines about it.
      const terminal = isInteractive(stdout, process.env) ? stdout : undefined;
      const progress = createProgress({
        terminal,
        log: (line) => (terminal === undefined ? log : kept).info(line),
        start,
      });
      write = progress.wrap(write);
      return progress;
    },
  };
}
