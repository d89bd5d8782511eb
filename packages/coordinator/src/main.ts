/** The `coordinator` program: its commands, its terminal, signals and the exit code. */
import {
  checkOptionValues,
  type Command,
  defaultsOf,
  errorTable,
  runCommand,
  runProgram,
  stopSignals,
} from '@lockstep/shared';
import type { commandPurposes } from './options/commands.ts';
import { type CommandLine, parseCommandLine } from './options/command-line.ts';
import { optionTable } from './options/option-table.ts';
import { optionsWithoutEffect, resolveOptions } from './options/resolve-options.ts';
import { terminalConfirm } from './reporting/confirm.ts';
import { createConsole } from './reporting/console.ts';
import { createEarlyHealth } from './reporting/http/early-health.ts';
import { createLogFile } from './reporting/log-file.ts';
import { findOrigin } from './setup/origin.ts';

const logFile = createLogFile();

async function train(commandLine: CommandLine, isOneJob = false): Promise<number> {
  const earlyHealth = createEarlyHealth();
  const { metricsHost, metricsPort } = commandLine.typed;
  // A resumed run may have to be fetched from its mirror before its options are known.
  if (metricsPort !== undefined)
    await earlyHealth.openAt({
      ...defaultsOf(optionTable),
      ...checkOptionValues(optionTable, { metricsHost, metricsPort }),
    });
  const origin = await findOrigin(commandLine);
  const resolved = resolveOptions(commandLine, origin.base);
  await earlyHealth.openAt(resolved);
  const console = createConsole(resolved.logLevel, logFile);
  // In a job of Slurm, the workers get their options from the same command line.
  const unused = isOneJob ? [] : optionsWithoutEffect(commandLine, origin.base, resolved);
  for (const warning of [...(commandLine.warnings ?? []), ...unused]) console.log.warn(warning);
  const signalled = stopSignals(console.log);
  const { coordinate } = await import('./session/coordinate.ts');
  const confirm = isOneJob ? undefined : terminalConfirm();
  const coordinated = await coordinate({
    commandLine,
    origin,
    resolved,
    logFile,
    ...console,
    confirm,
    stop: signalled,
    isOneJob,
    earlyHealth,
  });
  if (coordinated?.summary !== undefined) return 0;
  const { code } = await signalled;
  return code === undefined ? 0 : errorTable[code].exitCode;
}

/** The code of other commands is loaded when it is needed, so that training starts sooner. */
const commands: Readonly<Record<keyof typeof commandPurposes, Command>> = {
  train: async (argv) => train(await parseCommandLine(argv)),
  inspect: async (argv) => (await import('./commands/inspecting/inspect.ts')).inspect(argv),
  sample: async (argv) => (await import('./commands/sampling/sample.ts')).sample(argv),
  predict: async (argv) => (await import('./commands/predicting/predict.ts')).predict(argv),
  evaluate: async (argv) => (await import('./commands/evaluating/evaluate.ts')).evaluate(argv),
  export: async (argv) => (await import('./commands/exporting/export.ts')).exportModel(argv),
  watch: async (argv) => (await import('./commands/watch/watch.ts')).watch(argv),
  recipe: async (argv) => (await import('./commands/recipe/print-recipe.ts')).printRecipe(argv),
  doctor: async (argv) => (await import('./commands/doctor/doctor.ts')).doctor(argv),
  plan: async (argv) => (await import('./commands/planning/plan-command.ts')).plan(argv),
  keys: async (argv) => (await import('./session/keys/make-keys.ts')).makeKeys(argv),
  slurm: async (argv) => (await import('./commands/slurm/slurm.ts')).slurm(argv, train),
  chaos: async (argv) => (await import('./commands/chaos/chaos.ts')).chaos(argv),
};

const main = (): Promise<number> =>
  runCommand({ program: 'coordinator', commands, defaultCommand: 'train' }, process.argv.slice(2));

// Exits instead of waiting for the event loop to be empty: nothing that is left is worth waiting
// for.
process.exit(await runProgram('coordinator', main, logFile.write));
