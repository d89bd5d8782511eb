/** Questions to the user at the terminal. */
import { createInterface } from 'node:readline';
import { loadKoffi, system } from '@lockstep/shared';

/** Who starts a run and leaves should find it training. */
const timeoutMs = 60_000;

/**
 * Returns a function that asks for yes or no, where Enter is yes and silence is no. Undefined if
 * nobody can be asked.
 */
export function terminalConfirm(): ((question: string) => Promise<boolean>) | undefined {
  if (
    !process.stderr.isTTY ||
    !process.stdin.isTTY ||
    process.env['CI'] !== undefined ||
    !isInForeground()
  )
    return undefined;
  return (question) =>
    new Promise((resolve) => {
      process.stderr.write(`${question} [Y/n] `);
      // The terminal keeps editing lines by itself, and Ctrl-C stays a signal.
      const lines = createInterface({
        input: process.stdin,
        terminal: false,
        signal: AbortSignal.timeout(timeoutMs),
      });
      let answer: string | undefined;
      lines.once('line', (line) => {
        answer = line;
        lines.close();
      });
      lines.once('close', () => {
        if (answer === undefined) process.stderr.write('\n');
        resolve(answer !== undefined && /^(y|yes|)$/i.test(answer.trim()));
      });
    });
}

/**
 * A shell stops a job in the background (`coordinator &`) as soon as it reads from the terminal.
 */
function isInForeground(): boolean {
  if (!system.hasSignals) return true;
  const libc = loadKoffi()?.load(null);
  return libc !== undefined && libc.func('int tcgetpgrp(int)')(0) === libc.func('int getpgrp()')();
}
