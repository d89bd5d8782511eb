/** Chooses a GPU for each process of a team, if there are any. */
import {
  type BackendChoice,
  chooseGpu,
  claimGpus,
  describeGpus,
  DriverError,
  type Gpu,
  hasThreads,
  listGpus,
  LockstepError,
  type Logger,
  memoryBytes,
  needsGpu,
  noteGpuInUse,
  processesToFill,
  runsOn,
  usableCores,
  visibleGpus,
} from '@lockstep/shared';
import { mostProcesses, type Options } from '../options/option-table.ts';

export interface Devices {
  readonly backend: BackendChoice;
  /** The GPU of each process, as --gpu takes it; undefined for a process on the CPU. */
  readonly gpus: readonly (string | undefined)[];
}

/**
 * Number of processes for `--processes 0`: one for each GPU, or as many as use all cores. A missing
 * GPU is reported when the backend loads.
 */
export async function processesFor(
  { backend, threads }: Pick<Options, 'backend' | 'threads'>,
  environment: NodeJS.ProcessEnv,
  log?: Logger,
  machine = { cores: usableCores(), memoryBytes: memoryBytes() },
): Promise<number> {
  const gpus =
    backend === 'auto' || needsGpu(backend)
      ? await visibleGpus(environment, { log }).catch(() => [])
      : [];
  const isOnCpu = backend === 'auto' ? gpus.length === 0 : runsOn(backend, 'cpu');
  if (!isOnCpu) return Math.max(1, gpus.length);
  const wanted = processesToFill(machine, backend === 'auto' || hasThreads(backend) ? threads : 1);
  return Math.min(wanted, mostProcesses);
}

/**
 * Chooses a backend, and a GPU for each process. Throws `gpu-unavailable` if there are GPUs, but
 * too few.
 */
export async function findDevices(
  {
    backend,
    processes,
    gpu,
  }: Pick<Options, 'backend' | 'processes'> & Partial<Pick<Options, 'gpu'>>,
  environment: NodeJS.ProcessEnv,
  log: Logger,
): Promise<Devices> {
  if (gpu !== undefined) {
    const { gpus, problem } = await listGpus(environment, { log });
    const named = gpu.split(',').map((each) => chooseGpu(gpus, each, problem));
    for (const each of named) await noteGpuInUse(each, environment);
    return { backend, gpus: named.map(({ index }) => String(index)) };
  }
  const found = await gpusFor(backend, environment, log);
  if (found === undefined) return { backend, gpus: Array.from({ length: processes }) };
  if (found.length >= processes) {
    // The claim ends with this process.
    const { gpus } = await claimGpus(found, { count: processes }, environment, log);
    const indices = gpus.map(({ index }) => String(index));
    return { backend, gpus: indices };
  }
  const advice = `Use --processes ${Math.max(1, found.length)}, or --backend jit for processes on the CPU.`;
  throw new LockstepError(
    'gpu-unavailable',
    `--processes ${processes} needs one GPU for each process. Visible: ${describeGpus(found)}. ${advice}`,
  );
}

/** The GPUs that processes with this backend can use. Undefined if they need none. */
async function gpusFor(
  backend: BackendChoice,
  environment: NodeJS.ProcessEnv,
  log: Logger,
): Promise<readonly Gpu[] | undefined> {
  if (backend !== 'auto') return needsGpu(backend) ? visibleGpus(environment, { log }) : undefined;
  try {
    const gpus = await visibleGpus(environment, { log });
    return gpus.length === 0 ? undefined : gpus;
  } catch (error) {
    if (!(error instanceof DriverError)) throw error;
    log[error.fault === 'missing' ? 'debug' : 'warn'](
      `The processes compute on the CPU: ${error.message}`,
    );
    return undefined;
  }
}
