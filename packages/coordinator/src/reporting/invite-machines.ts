/** The log line that invites other machines to a run. */
import { basename, dirname, join } from 'node:path';
import { isCopiedPackageFile, type RecipeFiles } from '@lockstep/models/core';
import {
  type Logger,
  msg,
  option,
  type RunSettings,
  smallestWorkerBytes,
  type ThreadedRun,
  type UserMessage,
  whyOneThread,
} from '@lockstep/shared';
import type { Devices } from '../machine/local-workers/plan-local-workers.ts';
import {
  describeRemoteWorker,
  type RecipeToCopy,
  type RemoteNeeds,
} from '../machine/worker-command.ts';
import type { Options } from '../options/option-table.ts';
import { recipeFolder } from '../storage/run/file-table.ts';

export interface Invitation {
  readonly options: Pick<Options, 'spawn'> &
    Partial<Pick<Options, 'keys' | 'backend' | 'minWorkers' | 'audit'>>;
  readonly devices: Pick<Devices, 'workers' | 'backend'>;
  readonly run: ThreadedRun & Pick<RunSettings, 'shardCount' | 'batchSize'>;
  /** The memory that a worker needs, if the recipe estimates it. */
  readonly workerBytes?: number | undefined;
  readonly recipeFile: string | undefined;
  /** The files of that recipe, and the run directory, which has a copy of them. */
  readonly code?: (Pick<RecipeFiles, 'files'> & { readonly runDirectory: string }) | undefined;
}

export function inviteMachines(endpoint: string, invitation: Invitation, log: Logger): void {
  const { options, devices, run } = invitation;
  const command = describeRemoteWorker(
    endpoint,
    { keys: undefined, ...options },
    { recipe: findRecipeToCopy(invitation), wholeMachine: chooseWholeMachineFlags(invitation) },
  );
  if (!options.spawn || devices.workers < run.shardCount) return log.info(command);
  log.warn(
    msg`Another machine would only be a spare, since the workers of this one take all shards (${run.shardCount}). ${adviseRoom(invitation)} ${command}`,
  );
}

/** On CPUs, fewer workers get more threads each. Without threads, they would leave devices idle. */
function adviseRoom({ options, devices, run }: Invitation): UserMessage {
  const { minWorkers = 1, audit = 0 } = options;
  const half = Math.floor(run.shardCount / 2);
  const hasThreads =
    devices.backend !== undefined && whyOneThread(run, devices.backend) === undefined;
  if (hasThreads && half >= Math.max(minWorkers, audit > 0 ? 2 : 1))
    return msg`${option({ workers: half })} leaves room, and gives the same weights.`;
  const shards = 2 * devices.workers;
  const more = {
    workers: devices.workers,
    shards,
    ...(shards > run.batchSize && { batchSize: shards }),
  };
  return msg`A new run with ${option(more)} leaves room, and gives other weights.`;
}

function chooseWholeMachineFlags({
  devices: { backend },
  run,
  workerBytes = 0,
}: Invitation): RemoteNeeds['wholeMachine'] {
  if (backend === undefined) return { processes: 0 };
  // Each process on a CPU would hold a copy of a large model.
  if (workerBytes > smallestWorkerBytes) return {};
  // A worker starts its processes before it learns that the run allows only one thread in each.
  return { processes: 0, ...(whyOneThread(run, backend) !== undefined && { threads: 1 }) };
}

function findRecipeToCopy({ recipeFile, code }: Invitation): RecipeToCopy | undefined {
  if (recipeFile === undefined) return undefined;
  const name = basename(recipeFile);
  const names = [...new Set([name, ...(code?.files.keys() ?? [])])];
  // The run's copy also has the files of packages, which the other machine may lack.
  if (code !== undefined && names.some(isCopiedPackageFile))
    return {
      name: `${recipeFolder}/${name}`,
      paths: new Map([[recipeFolder, join(code.runDirectory, recipeFolder)]]),
    };
  return { name, paths: new Map(names.map((each) => [each, join(dirname(recipeFile), each)])) };
}
