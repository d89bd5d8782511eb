/** The common part of `sample` and `evaluate`: their flags, and the model for a kind of output. */
import { join, resolve } from 'node:path';
import {
  type CommandContext,
  everyKindFlags,
  findOutputKind,
  type OutputKind,
  outputKinds,
  type StoredRun,
  type TrainedModel,
} from '@lockstep/outputs';
import {
  checkOptionValues,
  createLogger,
  defaultsOf,
  errorTable,
  filePath,
  forOutput,
  type Logger,
  type OptionTable,
  parseCommandLine,
  type ProgramUsage,
  stopSignals,
  type ValuesOf,
} from '@lockstep/shared';
import { stepName } from '../../storage/checkpoint/name.ts';
import { createInference, type Inference } from './inference.ts';
import { findModelFolder, readModelAlone } from './model-alone.ts';
import { modelWithSettings, runWithSettings, settingsTable } from './other-settings.ts';
import { toStoredRun } from './stored-run.ts';
import {
  inferenceTable,
  readTrainedRun,
  type TrainedRun,
  trainedRunTable,
  type TrainedRunRequest,
} from './trained-run.ts';

export const samplingTable = {
  ...trainedRunTable,
  ...settingsTable,
  seed: everyKindFlags.seed,
  backend: inferenceTable.backend,
  to: {
    defaultDescription: 'a new one in the run directory',
    describe: 'Output directory',
    check: filePath,
  },
  logLevel: inferenceTable.logLevel,
} as const satisfies OptionTable;

interface CommandFlags<Table extends OptionTable> {
  /** The command's own options, with their defaults. */
  readonly options: ValuesOf<Table>;
  /** The typed flags that are for the kind of output to interpret, or to refuse. */
  readonly flags: Readonly<Record<string, unknown>>;
}

/** Reads a command line that has the command's own options, and those of all kinds of output. */
export async function readCommandFlags<Table extends OptionTable>(
  command: keyof OutputKind['flags'],
  argv: readonly string[],
  own: Table,
  usage: ProgramUsage,
): Promise<CommandFlags<Table>> {
  const table: OptionTable = Object.assign(
    {},
    own,
    ...outputKinds.map(({ flags }) => flags[command]),
  );
  const typed = checkOptionValues(table, await parseCommandLine(argv, table, usage));
  const isForKind = (name: string): boolean =>
    name === 'count' || name === 'seed' || !(name in own);
  return {
    options: { ...defaultsOf(own), ...typed },
    flags: Object.fromEntries(Object.entries(typed).filter(([name]) => isForKind(name))),
  };
}

type CommandOptions = ValuesOf<typeof samplingTable> &
  TrainedRunRequest & {
    /** Whether the command may print samples, so that its log must keep off standard output. */
    readonly mayPrint?: boolean;
    /** Whether the command also takes the folder of a model, without its run. */
    readonly takesModelAlone?: boolean;
  };

export interface CommandTask {
  /** Undefined for a recipe that generates nothing. */
  readonly kind: OutputKind | undefined;
  readonly context: CommandContext;
  /** The model of `context`, with its weights for use in this process. */
  readonly run: StoredRun;
  /** The run in the form that `inference` takes. Undefined only with `takesModelAlone`. */
  readonly trained: TrainedRun | undefined;
  readonly inference: Inference;
  /** Returns the directory for the files: --to, or a new one in this folder of the run. A model
   * without its run is left as it is, and the folder is in the current directory. */
  readonly directoryIn: (folder: string, suffix?: string) => string;
}

/**
 * Reads a trained run and does `work` with its model. Resolves with the exit code when that is
 * done, or when a signal asks the program to stop.
 */
export async function withTrained(
  options: CommandOptions,
  work: (task: CommandTask) => Promise<void>,
): Promise<number> {
  const { seed, backend, logLevel, to, mayPrint = false } = options;
  let output: NodeJS.WriteStream = mayPrint ? process.stderr : process.stdout;
  const log = createLogger({
    level: logLevel,
    destination: { write: (line) => output.write(line), isTTY: output.isTTY },
  });
  const signalled = stopSignals(log);
  const inference = createInference({ backend, log, logLevel });
  const { model, trained } = await readModel(options, inference, log);
  const kind = findOutputKind(model.recipe);
  if (kind?.printsSamples !== true) output = process.stdout;
  const context: CommandContext = {
    model,
    seed,
    log,
    onText: (text) => void process.stdout.write(forOutput(text)),
    openModel: async (runDir) => asModel(await readTrainedRun({ runDir }, log), inference),
  };
  const directoryIn = (folder: string, suffix?: string): string => {
    // Other settings must not replace the results of the run's own.
    const settings = options.set
      ?.join('-')
      .replaceAll(/[^\w.=-]/g, '_')
      .slice(0, 100);
    const parts = [`${stepName(model.step)}-seed-${seed}`, suffix, settings];
    const name = parts.filter((part) => part !== undefined).join('-');
    return resolve(to ?? join(trained?.path ?? '', folder, name));
  };
  const working = work({ kind, context, run: model, trained, inference, directoryIn });
  try {
    const stop = await Promise.race([working.then(() => undefined), signalled]);
    return stop?.code === undefined ? 0 : errorTable[stop.code].exitCode;
  } finally {
    await inference.close();
  }
}

async function readModel(
  options: CommandOptions,
  inference: Inference,
  log: Logger,
): Promise<{ readonly model: TrainedModel & StoredRun; readonly trained?: TrainedRun }> {
  const folder = options.takesModelAlone ? await findModelFolder(options.runDir) : undefined;
  if (folder === undefined) {
    const trained = await runWithSettings(await readTrainedRun(options, log), options);
    return { model: asModel(trained, inference), trained };
  }
  const alone = await modelWithSettings(await readModelAlone(folder, options, log), options);
  return { model: { ...alone, generate: (request) => inference.generateHere(alone, request) } };
}

function asModel(run: TrainedRun, inference: Inference): TrainedModel & StoredRun {
  const stored = toStoredRun(run);
  return {
    ...stored,
    generate: (request) => inference.generate(run, stored, request),
    scoreQuality:
      (run.options.qualityImages ?? 0) === 0 ? undefined : () => inference.scoreQuality(run),
  };
}
