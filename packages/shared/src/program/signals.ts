import { constants } from 'node:os';
import type { ErrorCode } from './errors.ts';
import type { Logger } from './logger.ts';
import { system } from './system.ts';

export interface Stop {
  readonly reason: string;
  /**
   * Error code to end with, which tells schedulers that the run is not finished. Ctrl-C has none.
   */
  readonly code?: Extract<ErrorCode, 'stopped'>;
  /** Whether peers wait for a process that replaces this one. After SIGUSR2 the whole job ends. */
  readonly isPause?: true;
}

/**
 * How a program ends after each signal. SIGUSR2 announces a preemption, and does not count as the
 * first of two signals.
 */
const meanings = {
  SIGINT: {},
  SIGTERM: { code: 'stopped', isPause: true },
  SIGUSR2: { code: 'stopped' },
} as const;

/**
 * For this long, the same signal again is a copy of the first. A terminal or a scheduler signals a
 * whole process group, and launchers in that group, such as npm, also pass the signal on.
 */
const copyWindowMs = 1000;

/**
 * Resolves at the first signal that asks the program to stop. A second Ctrl-C or SIGTERM ends the
 * process with 128 + the signal's number, as shells report it. SIGHUP, which comes when the
 * terminal closes, is ignored: Node undoes `nohup`, and cannot tell whether it was used. Windows
 * kills a process a few seconds after its console has closed, so there the program stops as after
 * SIGTERM, which Windows lacks.
 */
export function stopSignals(log: Pick<Logger, 'info'>): Promise<Stop> {
  return new Promise((resolve) => {
    process.on('SIGHUP', () => {
      if (system.hasSignals)
        return log.info(
          'SIGHUP received and ignored: closing the terminal does not stop this process. SIGTERM does.',
        );
      log.info('The console was closed: stopping.');
      resolve({ reason: 'stopped since its console was closed', ...meanings.SIGTERM });
    });
    let stopping = false;
    let expectedCopy: NodeJS.Signals | undefined;
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGUSR2'] as const) {
      process.on(signal, () => {
        if (signal === 'SIGUSR2') log.info('SIGUSR2 received: stopping.');
        else {
          if (signal === expectedCopy) return;
          if (stopping) process.exit(128 + constants.signals[signal]);
          stopping = true;
          expectedCopy = signal;
          // Timers run before signals: a copy that came while this thread computed is heard first.
          setTimeout(() => setImmediate(() => (expectedCopy = undefined)), copyWindowMs).unref();
          log.info(`${signal} received: stopping. A second signal ends this process at once.`);
        }
        resolve({ reason: `stopped by ${signal}`, ...meanings[signal] });
      });
    }
  });
}
