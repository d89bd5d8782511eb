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
import { suggestOption } from '../options/suggest-option.ts';
import { createConsole } from '../reporting/console.ts';
import { createLogFile } from '../reporting/log-file.ts';
import type { ProgressStream } from '../reporting/progress.ts';
import { readRequest } from '../planning/request.ts';
import type { TrainingProgram } from './program.ts';
import { runTraining, type TrainingResult } from './train.ts';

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

export async function runInProgram(
  { signal, log: logLine = () => {}, ...options }: TrainOptions,
  { onStep }: Pick<TrainingProgram, 'onStep'>,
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
    const request = await readRequest(commandLineOf(options));
    const { log, startProgress } = createConsole(
      request.options.logLevel,
      logFile,
      streamTo(logLine),
    );
    const result = await runTraining(request, { log, startProgress, logFile, stop, onStep });
    if (result !== undefined) return result;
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
  attempt,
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
      `train has no option '${unknown}'. ${suggestOption(unknown, optionNames, 'TrainOptions')}`,
    );
  return {
    typed,
    ...defaultsOf(sourceTable),
    ...checkOptionValues(sourceTable, { resume, step, attempt, config }),
  };
}
