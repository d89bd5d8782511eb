/**
 * `coordinator slurm` runs in every task of a Slurm step: the first becomes the coordinator, and
 * each a worker.
 */
import { spawn } from 'node:child_process';
import { pathToFileURL } from 'node:url';
import { runsOn, visibleGpus } from '@lockstep/shared';
import { workerFile } from '../../machine/local-workers/worker-package.ts';
import { type CommandLine, parseCommandLine } from '../../options/command-line.ts';
import { type Options, optionTable } from '../../options/option-table.ts';
import { resolveOptions } from '../../options/resolve-options.ts';
import { findOrigin } from '../../planning/origin.ts';
import { coordinatorAddress } from './coordinator-address.ts';
import {
  coordinatorDefaults,
  gpusOf,
  roles,
  type SlurmTask,
  taskOf,
  workerArguments,
} from './task.ts';

const workerProgram = workerFile('bin', 'worker.js');

/**
 * Runs this task of a Slurm job as coordinator, worker or both. `argv`: [coordinator|worker] and
 * the options of training.
 */
export async function slurm(
  argv: readonly string[],
  train: (commandLine: CommandLine, isOneJob: boolean) => Promise<number>,
): Promise<number> {
  const role = roles.find((each) => each === argv[0]);
  const options = role === undefined ? argv : argv.slice(1);
  // Prints the help and ends, also outside of a job.
  if (options.includes('--help') || options.includes('-h')) await parseCommandLine(options);
  const task = taskOf(process.env, role);
  const { typed: flags, ...source } = await parseCommandLine(options);
  const typed = { ...(await parseCommandLine(coordinatorDefaults(task))).typed, ...flags };
  // --backend is for workers. The coordinator refuses it without --spawn.
  const { backend = optionTable.backend.default, ...own } = typed;
  const commandLine = { ...source, typed: own };
  if (commandLine.dryRun) return task.isCoordinator ? train(commandLine, true) : 0;
  const workerArgs = task.isWorker
    ? await argumentsOf(task, commandLine, optionTable.backend.check('--backend', backend))
    : [];
  if (!task.isCoordinator) return becomeWorker(workerArgs);
  // The worker ends with the coordinator, whose end closes the IPC channel. Like any task, it is
  // not restarted.
  if (task.isWorker)
    spawn(process.execPath, [workerProgram, ...workerArgs], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
  return train(commandLine, true);
}

async function argumentsOf(
  task: SlurmTask,
  commandLine: CommandLine,
  backend: Options['backend'],
): Promise<string[]> {
  const options = { ...resolveOptions(commandLine, (await findOrigin(commandLine)).base), backend };
  return workerArguments(task, options, {
    connect: await coordinatorAddress(options.bind, task.nodes),
    gpus: await takeGpus(task, options),
  });
}

/**
 * Runs the worker's program, which ends this process: it gets Slurm's signals and gives the task
 * its exit code.
 */
async function becomeWorker(args: readonly string[]): Promise<never> {
  process.argv.splice(1, Infinity, workerProgram, ...args);
  await import(pathToFileURL(workerProgram).href);
  return new Promise<never>(() => {});
}

/** Hides the GPUs of other tasks from the worker. Resolves with the number of its own. */
async function takeGpus(
  task: SlurmTask,
  { backend, gpus }: Pick<Options, 'backend' | 'gpus'>,
): Promise<number> {
  const isAsked = gpus === 'auto' && runsOn(backend, 'nvidia-gpu');
  if (runsOn(backend, 'cpu') && !isAsked) return 0;
  // Without a driver, `--backend auto` chooses one that needs no GPU.
  const visible = await visibleGpus(process.env).catch(() => []);
  const own = gpusOf(task, visible);
  // The worker's `--gpu` counts from 0, and must not name a GPU that cannot be used.
  if (own.length < visible.length || own.some(({ index }) => index >= own.length))
    process.env['CUDA_VISIBLE_DEVICES'] = own.map(({ uuid }) => uuid).join(',');
  return own.length;
}
