import {
  findLauncher,
  findProcessLimit,
  LockstepError,
  type Logger,
  makeDirectory,
  msg,
  option,
} from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import type { Runtime } from '../../training/runtime.ts';
import type { RunKeys } from '../keys/run-keys.ts';
import {
  type Devices,
  type LocalWorker,
  planLocalWorkers,
  reachableLocally,
  workersOnCpu,
} from './plan-local-workers.ts';
import { type LocalWorkers, type SpawnOptions, startLocalWorkers } from './processes.ts';
import { threadsOfWorker } from './worker-process.ts';

/** How long workers have to end by themselves when their run is over. */
export const workerGraceMs = 800;

interface Spawning extends Pick<SpawnOptions, 'logDirectory' | 'clock' | 'isInBackground'> {
  readonly options: Options;
  readonly recipeFile: string | undefined;
  readonly devices: Devices;
  readonly keys: RunKeys | undefined;
  readonly log: Logger;
  /** Called when the last local worker has ended for good, and so the run will. */
  readonly onWorkersLost?: (() => void) | undefined;
}

/** Starts the workers of `--spawn`, if it is given, and tells the runtime of those that give up. */
export async function spawnWorkers(
  spawning: Spawning,
  endpoint: string,
  runtime: Runtime,
): Promise<LocalWorkers | undefined> {
  const { options, recipeFile, devices, keys, logDirectory, clock, log } = spawning;
  if (!options.spawn) return undefined;
  const { threads = 1 } = devices;
  if (threads > 1)
    log.info(msg`Each local worker computes with ${threads} threads (${option('workerThreads')}).`);
  await makeDirectory(logDirectory);
  const flags = {
    ...options,
    endpoint: reachableLocally(endpoint),
    recipeFile,
    key: keys?.spawned,
  };
  const workers = planLocalWorkers(flags, devices);
  const limit = findProcessLimit(workers.length * threadsOfWorker.least);
  if (limit !== undefined)
    throw new LockstepError(
      'workers-missing',
      msg`Each worker needs at least ${threadsOfWorker.least} threads: raise ${limit}, end other programs, or lower ${option('workers')}.`,
    );
  const { ifUncompiled } = devices;
  const takeReserve = (): LocalWorker[] => {
    // The plan could only guess the weights, which the first worker has counted by now.
    const size = { weightBytes: 4 * runtime.state.parameterCount, shardLength: 0 };
    const count = workersOnCpu(options, { ...size, shards: ifUncompiled!.workers });
    if (count > 1)
      log.info(
        `An uncompiled model uses one core in each worker, so the run takes ${count} workers.`,
      );
    return planLocalWorkers(flags, { ...devices, ...ifUncompiled }).slice(1, count);
  };
  return startLocalWorkers({
    workers,
    takeReserve: ifUncompiled && takeReserve,
    launcher: await findLauncher(),
    logDirectory,
    logLine: log.warn,
    gaveUp(failure) {
      spawning.onWorkersLost?.();
      runtime.spawnGaveUp(failure);
    },
    gaveUpOne: (failure) => runtime.emit({ type: 'worker-given-up', ...failure }),
    minWorkers: runtime.state.plan.minWorkers,
    isRunEnding: () => runtime.state.stopping !== undefined || runtime.state.stage === 'ended',
    clock,
    isInBackground: spawning.isInBackground === true,
  });
}
