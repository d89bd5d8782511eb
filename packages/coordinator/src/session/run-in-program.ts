/** A run within a program, for `train`: without terminal, signals and exit code. */
import {
  checkOptionValues,
  defaultsOf,
  LockstepError,
  type Settings,
  type ValuesOf,
} from '@lockstep/shared';
import type { CommandLine } from '../options/command-line.ts';
import { type Options, optionNames, sourceTable } from '../options/option-table.ts';
import { resolveOptions } from '../options/resolve-options.ts';
import { createConsole } from '../reporting/console.ts';
import { createLogFile } from '../reporting/log-file.ts';
import type { ProgressStream } from '../reporting/progress.ts';
import { coordinate, type Coordination } from './coordinate.ts';
import { findOrigin } from '../setup/origin.ts';
import type { Summary } from '../storage/run/summary.ts';

/** The flags of `coordinator --help all` in camel case, with the same defaults and checks. */
export interface TrainOptions extends Partial<Options>, Partial<ValuesOf<typeof sourceTable>> {
  /**
   * Stops the run: it writes a checkpoint, ends its workers, and rejects with the signal's reason.
   */
  readonly signal?: AbortSignal;
  /** Settings of the recipe, as `--set` changes them. */
  readonly settings?: Settings;
  /** Called with each line of the log. */
  readonly log?: (line: string) => void;
}

/** The content of summary.json, and the run directory that it is in. */
export interface TrainingResult extends Summary {
  readonly directory: string;
}

export async function runInProgram(
  { signal, log = () => {}, ...options }: TrainOptions,
  program: Pick<Coordination, 'onStep'>,
): Promise<TrainingResult> {
  signal?.throwIfAborted();
  const ended = new AbortController();
  const stop = new Promise<{ reason: string }>((resolve) => {
    signal?.addEventListener('abort', () => resolve({ reason: 'the program aborted it' }), {
      signal: ended.signal,
    });
  });
  const logFile = createLogFile();
  try {
    const commandLine = commandLineOf(options);
    const origin = await findOrigin(commandLine);
    const resolved = resolveOptions(commandLine, origin.base);
    const console = createConsole(resolved.logLevel, logFile, streamTo(log));
    const coordinated = await coordinate({
      commandLine,
      origin,
      resolved,
      logFile,
      ...console,
      stop,
      ...program,
    });
    if (coordinated?.summary !== undefined)
      return { ...coordinated.summary, directory: coordinated.directory };
  } finally {
    ended.abort();
    logFile.close();
  }
  throw signal!.reason;
}

/** Not a terminal: progress goes to the log from time to time. */
export function streamTo(log: (line: string) => void): ProgressStream {
  const ignore = (): void => {};
  return { isTTY: false, write: (line) => log(line.trimEnd()), on: ignore, off: ignore };
}

export function commandLineOf({
  resume,
  step,
  config,
  settings = {},
  ...options
}: Omit<TrainOptions, 'signal' | 'log'>): CommandLine {
  const set = [
    ...(options.set ?? []),
    ...Object.entries(settings).map(([name, value]) => `${name}=${value}`),
  ];
  const flags = { ...options, set: set.length === 0 ? undefined : set };
  const typed = Object.fromEntries(
    Object.entries(flags).filter(([, value]) => value !== undefined),
  );
  const unknown = Object.keys(typed).find(
    (name) => !(optionNames as readonly string[]).includes(name),
  );
  if (unknown !== undefined)
    throw new LockstepError(
      'usage',
      `train has no option '${unknown}'. It has ${optionNames.join(', ')}.`,
    );
  return {
    typed,
    ...defaultsOf(sourceTable),
    ...checkOptionValues(sourceTable, { resume, step, config }),
  };
}
