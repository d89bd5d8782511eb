/** The `coordinator` program: its commands, its terminal, signals and the exit code. */
import {
  checkOptionValues,
  type Command,
  defaultsOf,
  errorTable,
  optimizeSoonerWith,
  runCommand,
  runProgram,
  stopSignals,
  usableCores,
} from '@lockstep/shared';
import type { commandPurposes } from './options/commands.ts';
import { type CommandLine, parseCommandLine } from './options/command-line.ts';
import { optionTable } from './options/option-table.ts';
import { optionsWithoutEffect } from './options/resolve-options.ts';
import { terminalConfirm } from './reporting/confirm.ts';
import { createConsole } from './reporting/console.ts';
import { createEarlyHealth } from './reporting/http/early-health.ts';
import { createLogFile } from './reporting/log-file.ts';
import { readRequest } from './planning/request.ts';

const logFile = createLogFile();

async function trainCommand(commandLine: CommandLine, isOneJob = false): Promise<number> {
  const earlyHealth = commandLine.dryRun ? undefined : createEarlyHealth();
  const { metricsHost, metricsPort } = commandLine.typed;
  // A resumed run may have to be fetched from its mirror before its options are known.
  if (metricsPort !== undefined)
    await earlyHealth?.openAt({
      ...defaultsOf(optionTable),
      ...checkOptionValues(optionTable, { metricsHost, metricsPort }),
    });
  const request = await readRequest(commandLine);
  const { origin, options } = request;
  await earlyHealth?.openAt(options);
  const { log, startProgress } = createConsole(options.logLevel, logFile);
  // In a job of Slurm, the workers get their options from the same command line.
  const unused = isOneJob ? [] : optionsWithoutEffect(commandLine, origin.base, options);
  for (const warning of [...(commandLine.warnings ?? []), ...unused]) log.warn(warning);
  if (commandLine.dryRun) {
    const { dryRun } = await import('./session/dry-run.ts');
    await dryRun(request, log, console.log);
    // The program exits at once, and a pipe may not have taken everything yet.
    await new Promise((resolve) => process.stdout.write('', resolve));
    return 0;
  }
  const stop = stopSignals(log);
  optimizeSoonerWith(usableCores());
  const { runTraining } = await import('./session/train.ts');
  const confirm = isOneJob ? undefined : terminalConfirm();
  const program = { log, startProgress, logFile, stop, confirm, isOneJob, earlyHealth };
  if ((await runTraining(request, program)) !== undefined) return 0;
  const { code } = await stop;
  return code === undefined ? 0 : errorTable[code].exitCode;
}

/** The code of other commands is loaded when it is needed, so that training starts sooner. */
const commands: Readonly<Record<keyof typeof commandPurposes, Command>> = {
  train: async (argv) => trainCommand(await parseCommandLine(argv)),
  inspect: async (argv) => (await import('./commands/inspecting/inspect.ts')).inspect(argv),
  sample: async (argv) => (await import('./commands/sampling/sample.ts')).sample(argv),
  predict: async (argv) => (await import('./commands/predicting/predict.ts')).predict(argv),
  evaluate: async (argv) => (await import('./commands/evaluating/evaluate.ts')).evaluate(argv),
  export: async (argv) => (await import('./commands/exporting/export.ts')).exportModel(argv),
  status: async (argv) => (await import('./commands/status/status.ts')).status(argv),
  checkpoint: async (argv) =>
    (await import('./commands/checkpoint/checkpoint.ts')).checkpoint(argv),
  watch: async (argv) => (await import('./commands/watch/watch.ts')).watch(argv),
  recipe: async (argv) => (await import('./commands/recipe/print-recipe.ts')).printRecipe(argv),
  doctor: async (argv) => (await import('./commands/doctor/doctor.ts')).doctor(argv),
  plan: async (argv) => (await import('./commands/planning/plan-command.ts')).plan(argv),
  keys: async (argv) => (await import('./machine/keys/make-keys.ts')).makeKeys(argv),
  slurm: async (argv) => (await import('./commands/slurm/slurm.ts')).slurm(argv, trainCommand),
  chaos: async (argv) => (await import('./commands/chaos/chaos.ts')).chaos(argv),
};

const main = (): Promise<number> =>
  runCommand({ program: 'coordinator', commands, defaultCommand: 'train' }, process.argv.slice(2));

// Exits instead of waiting for the event loop to be empty: nothing that is left is worth waiting
// for.
process.exit(await runProgram('coordinator', main, logFile.write));
