/** Decides how many workers a session has, and with which backend and where the local ones run. */
import { totalmem } from 'node:os';
import {
  commandFor,
  gpuNumber,
  shellWord,
  type Logger,
  memoryBytes,
  type RunSettings,
  silentLogger,
  system,
  usableCores,
  traitsOf,
} from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import { checkWorkers, defaultWorkers } from '../../options/resolve-options.ts';
import { shortPath } from '../../options/short-path.ts';
import { type BackendOrder, expectBackend } from '../../machine/backend-order.ts';
import type { Cores } from '../advice/workers.ts';
import {
  chooseDevices,
  type LocalDevices,
  orderFor,
  type Past,
} from '../../machine/local-workers/choose-devices.ts';
import type { Cleanups } from '../../machine/cleanups.ts';
import { takeGpus } from '../../machine/local-workers/gpus.ts';
import {
  type Devices,
  findDevices,
  mayTrainAlone,
  type ModelSize,
  workersOnCpu,
  planLocalWorkers,
} from '../../machine/local-workers/plan-local-workers.ts';

export interface Placement {
  /** The session's options, with the backend that was chosen. */
  readonly options: Options;
  readonly devices: Devices;
  /** The backends for workers with `--backend auto`. */
  readonly order: BackendOrder;
  /** Whether the local workers go to the CPUs if they fail on their GPUs. */
  readonly mayLeaveGpus?: boolean;
  /** Lets other runs take those GPUs. */
  readonly release?: () => Promise<void>;
  /** Given if local workers share the CPU by their number of shards, and no option says how. */
  readonly cores?: Cores;
  /** The file that workers get as `--recipe`; undefined for a built-in recipe. */
  readonly recipeFile: string | undefined;
}

interface Workload extends Pick<Placement, 'recipeFile'>, Omit<ModelSize, 'weightBytes'> {
  readonly run: RunSettings;
  /** The weights that are known before a worker has built the networks. */
  readonly weights: readonly { readonly byteLength: number }[];
  /** Counts the bytes of a model whose size nothing else tells, which takes a process. */
  readonly weigh?: (() => Promise<number>) | undefined;
  readonly hasLargeBase?: boolean;
  /** Whether the workers train a model whose recipe does not ask for a star. */
  readonly prefersReplica?: boolean;
  readonly past: Past;
  /** The device on which it has been trained so far. */
  readonly device?: string | undefined;
  /** What local workers compute with, if that was chosen already. */
  readonly local?: LocalDevices | undefined;
}

/** Throws for options that cannot work. Other runs pass over the GPUs until the clean-up. */
export async function placeWorkers(
  asked: Options,
  { recipeFile, run, weights, hasLargeBase, past, device, weigh, ...known }: Workload,
  log: Logger,
  cleanups: Pick<Cleanups, 'defer'>,
): Promise<Placement> {
  if (!asked.spawn) {
    const devices = { workers: asked.workers ?? defaultWorkers, gpus: [], cores: [] };
    const order = orderFor(run, past.checkpoint ?? past.config, past, hasLargeBase);
    return { options: asked, devices, order, recipeFile };
  }
  const local = known.local ?? (await chooseDevices(asked, past, log));
  const options = { ...asked, backend: local.backend };
  const order = orderFor(run, local.backend, past, hasLargeBase);
  const weightBytes = weights.reduce((sum, { byteLength }) => sum + byteLength, 0);
  const claim = await takeGpus(options, local, device, log);
  cleanups.defer(claim.release);
  const cpuBackend = await expectBackend(
    options.backend,
    order,
    claim.gpus.length === 0 ? log.warn : undefined,
  );
  const isAloneAllowed = known.prefersReplica === true && mayTrainAlone(options);
  const workload = { ...known, weightBytes, run, cpuBackend, isAloneAllowed };
  let devices = await findDevices(options, log, workload, { ...local, gpus: claim.gpus });
  // Under a limit, the number of workers cannot be guessed: too many may end the whole container.
  const isGuess = options.workers === undefined && devices.gpus.length === 0 && devices.workers > 1;
  if (weigh !== undefined && isGuess && memoryBytes() < totalmem()) {
    workload.weightBytes = await weigh();
    devices = await findDevices(options, silentLogger, workload, { gpus: [] });
  }
  checkWorkers(options, devices.workers);
  planLocalWorkers({ ...options, endpoint: options.bind, recipeFile }, devices);
  const isChosen = (options.workers ?? options.workerThreads) !== undefined;
  const placed = { options, devices, order, recipeFile };
  if (devices.threads === undefined || isChosen || devices.ifUncompiled !== undefined)
    return { ...placed, mayLeaveGpus: local.mayLeaveGpus, release: claim.release };
  const cores = {
    count: usableCores(),
    threadsPerWorker: devices.threads,
    mostWorkers: workersOnCpu(options, { ...workload, shards: Infinity }),
    needsNative:
      system.hasNativeBackends &&
      options.backend === 'auto' &&
      traitsOf(cpuBackend).runsEverywhere === true,
  };
  return { ...placed, cores };
}

/**
 * The beginning of a printed command that resumes a run. config.json has `--gpus`, but not the GPUs
 * that CUDA_VISIBLE_DEVICES has chosen, unless Slurm chooses them for each job.
 */
export function resumeCommand(path: string, placement?: Placement): string {
  const { CUDA_VISIBLE_DEVICES: visible, SLURM_JOB_ID: job } = process.env;
  const gpus = placement?.devices.gpus ?? [];
  const isChosenByVariable =
    visible !== undefined && job === undefined && placement?.options.gpus === undefined;
  const names = gpus.map((gpu) => (gpu.uuid.startsWith('MIG-') ? gpu.uuid : gpuNumber(gpu)));
  const choice = isChosenByVariable && gpus.length > 0 ? ` --gpus ${names.join(',')}` : '';
  return `${commandFor('coordinator')} --resume --run-dir ${shellWord(shortPath(path))}${choice}`;
}
