/** Runs other programs: bounded in time and in kept output, and ended together with this one. */
import { type ChildProcess, spawn, type SpawnOptions } from 'node:child_process';
import { killWithChildren, system } from '@lockstep/shared';

export interface Outcome {
  readonly ok: boolean;
  /** Whether there is no such program. */
  readonly missing: boolean;
  readonly timedOut: boolean;
  readonly status: number | null;
  readonly signal: string | null;
  /** The end of what it wrote to stdout, and to stderr. */
  readonly output: string;
  readonly errors: string;
}

const keptCharacters = 64 * 1024;
const running = new Set<ChildProcess>();

/** Ends every program started here, with all that they started. */
export function killChildren(): void {
  for (const child of running) killWithChildren(child);
}

/**
 * Runs a program to its end. Never throws: a program that does not exist or ran too long is an
 * outcome like any other.
 */
export function run(
  command: string,
  args: readonly string[],
  options: SpawnOptions & { readonly timeoutMs: number },
): Promise<Outcome> {
  return new Promise((resolve) => {
    // A group of its own, so that a time limit also ends what the program has started.
    const child = spawn(command, args, {
      ...options,
      detached: system.hasSignals,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    running.add(child);
    let output = '';
    let errors = '';
    let timedOut = false;
    child.stdout
      .setEncoding('utf8')
      .on('data', (text: string) => (output = (output + text).slice(-keptCharacters)));
    child.stderr
      .setEncoding('utf8')
      .on('data', (text: string) => (errors = (errors + text).slice(-keptCharacters)));
    const timer = setTimeout(() => {
      timedOut = true;
      killWithChildren(child);
    }, options.timeoutMs);
    const finish = (outcome: Partial<Outcome>): void => {
      clearTimeout(timer);
      running.delete(child);
      resolve({
        ok: false,
        missing: false,
        timedOut,
        status: null,
        signal: null,
        output,
        errors,
        ...outcome,
      });
    };
    child.on('error', ({ code, message }: NodeJS.ErrnoException) =>
      finish({ missing: code === 'ENOENT' || code === 'EACCES', errors: message }),
    );
    child.on('close', (status, signal) => finish({ ok: status === 0, status, signal }));
  });
}
