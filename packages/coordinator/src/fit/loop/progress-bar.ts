/** The output of `verbose`: a line for each epoch and, on a terminal, a bar while it is trained. */
import { formatDuration } from '../../reporting/format-duration.ts';
import { isInteractive, type ProgressStream } from '../../reporting/progress.ts';
import type { Logs } from './callbacks.ts';

const barWidth = 20;
const drawEveryMs = 100;

export type ProgressBar = ReturnType<typeof createProgressBar>;

/** `batches`: those of an epoch, if known. With `verbose` 0 it is silent, with 2 it has no bar. */
export function createProgressBar(
  verbose: number,
  epochs: number,
  batches: number | null,
  stream: ProgressStream = process.stdout,
) {
  const hasBar = verbose === 1 && isInteractive(stream, process.env);
  let title = '';
  let done = 0;
  let startMs = 0;
  let firstMs = 0;
  let drawnMs = 0;
  let isDrawn = false;
  const listed = (logs: Logs): string =>
    Object.entries(logs)
      .map(([name, value]) => `${name}=${value.toPrecision(3)}`)
      .join(' ');
  const erase = (): void => {
    if (isDrawn) stream.write('\r\u001b[K');
    isDrawn = false;
  };
  const logLine = (line: string): void => {
    erase();
    if (verbose > 0) stream.write(`${line}\n`);
  };
  return {
    logLine,
    erase,
    beginEpoch(epoch: number): void {
      title = `Epoch ${epoch + 1}/${epochs}`;
      done = 0;
      startMs = performance.now();
    },
    advance(logs: Logs): void {
      const nowMs = performance.now();
      done += 1;
      // The first batch may have waited for workers to start.
      if (done === 1) firstMs = nowMs;
      if (!hasBar || done === 1 || nowMs - drawnMs < drawEveryMs) return;
      const share = Math.min(1, done / (batches ?? Infinity));
      const bar = '='.repeat(Math.round(share * barWidth)).padEnd(barWidth);
      const left = formatDuration(
        ((nowMs - firstMs) / 1000 / (done - 1)) * ((batches ?? done) - done),
      );
      const position =
        batches === null ? `batch ${done}` : `[${bar}] ${done}/${batches}, ${left} left`;
      erase();
      stream.write(`${title} ${position}  ${listed(logs)}`.slice(0, (stream.columns || 80) - 1));
      drawnMs = nowMs;
      isDrawn = true;
    },
    endEpoch: (logs: Logs): void =>
      logLine(`${title}  ${formatDuration((performance.now() - startMs) / 1000)}  ${listed(logs)}`),
  };
}
