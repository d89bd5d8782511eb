import { setFlagsFromString } from 'node:v8';
import { commandFor } from './command-for.ts';
import { EncodingError } from './decode-text.ts';
import { type ErrorCode, LockstepError } from './errors.ts';
import { withManualPages } from './manual.ts';
import { memoryError } from './memory.ts';
import { outliveOutput } from './output.ts';
import { printable } from './printable.ts';
import { shellWord } from './shell-word.ts';
import { stackOf } from './stack.ts';

/** Exit code after a bug of Lockstep. */
export const internalErrorExitCode = 1;

const doctor = (): string => `'${commandFor('coordinator')} doctor'`;
/** Errors whose message also names `coordinator doctor`. */
const examined: readonly ErrorCode[] = ['backend-unavailable', 'gpu-unavailable'];

/**
 * Has Node 20 wait longer before it optimizes a function, as later releases do by themselves. Most
 * functions run once in a round, and optimizing them takes the workers' cores for minutes.
 */
export const optimizeLater = (): void => setInterruptBudget(1_000_000);

/**
 * The opposite, for a process that all others wait for. With so many `cores`, one is free for the
 * optimizer, and the JavaScript of a round takes longer than its kernels.
 */
export function optimizeSoonerWith(cores: number): void {
  if (cores >= 8) setInterruptBudget(8000);
}

/** V8 considers optimizing a function each time that it has run so many bytes of its bytecode. */
function setInterruptBudget(bytes: number): void {
  if (process.versions.node.startsWith('20.')) setFlagsFromString(`--interrupt-budget=${bytes}`);
}

/** What only the program can add to the message of an error. */
function adviceAfter(name: string, error: LockstepError): string {
  if (error instanceof EncodingError) {
    const others = process.argv
      .slice(2)
      .filter((word, at, all) => !/^--encoding(=|$)/.test(word) && all[at - 1] !== '--encoding');
    const words = [...others, '--encoding', error.encoding].map(shellWord);
    return ` The command is then: ${commandFor(name === 'worker' ? name : 'coordinator')} ${words.join(' ')}`;
  }
  return examined.includes(error.code) ? ` ${doctor()} says what this machine can train with.` : '';
}

/**
 * Runs a program and returns its exit code. Prints one sentence for a LockstepError, and a stack
 * for a bug; `record` gets the same text.
 */
export async function runProgram(
  name: string,
  main: () => Promise<number>,
  record: (text: string) => void = () => {},
): Promise<number> {
  optimizeLater();
  outliveOutput();
  const logLine = (text: string): void => {
    const shown = printable(text);
    process.stderr.write(shown);
    record(shown);
  };
  try {
    return await main();
  } catch (thrown) {
    const error = memoryError(thrown) ?? thrown;
    if (error instanceof LockstepError) {
      logLine(`${name}: ${withManualPages(error.message)}${adviceAfter(name, error)}\n`);
      return error.exitCode;
    }
    logLine(
      `${name}: this is a bug in Lockstep; please report it with the lines below, and with what ${doctor()} prints.\n${stackOf(error)}\n`,
    );
    return internalErrorExitCode;
  }
}
