/** Chooses a GPU for each process of a team, if there are any. */
import {
  autoGpuBackend,
  type BackendChoice,
  claimGpus,
  describeGpus,
  DriverError,
  type Gpu,
  LockstepError,
  type Logger,
  runsOn,
  visibleGpus,
} from '@lockstep/shared';

export interface Devices {
  readonly backend: BackendChoice;
  /** The GPU of each process, as --gpu takes it; undefined for a process on the CPU. */
  readonly gpus: readonly (string | undefined)[];
}

/**
 * Number of processes for `--processes 0`: one for each GPU, or one. A missing GPU is reported when
 * the backend loads.
 */
export async function processesFor(
  backend: BackendChoice,
  environment: NodeJS.ProcessEnv,
  log?: Logger,
): Promise<number> {
  const gpus =
    backend === 'auto' || runsOn(backend, 'nvidia-gpu')
      ? await visibleGpus(environment, { log }).catch(() => [])
      : [];
  return Math.max(1, gpus.length);
}

/**
 * Chooses a backend, and a GPU for each process. Throws `gpu-unavailable` if there are GPUs, but
 * too few.
 */
export async function findDevices(
  { backend, processes }: { readonly backend: BackendChoice; readonly processes: number },
  environment: NodeJS.ProcessEnv,
  log: Logger,
): Promise<Devices> {
  const found = await gpusFor(backend, environment, log);
  if (found === undefined) return { backend, gpus: Array.from({ length: processes }) };
  if (found.length >= processes) {
    // The claim ends with this process.
    const { gpus } = await claimGpus(found, { count: processes }, environment, log);
    const indices = gpus.map(({ index }) => String(index));
    return { backend: backend === 'auto' ? autoGpuBackend : backend, gpus: indices };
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
  if (backend !== 'auto')
    return runsOn(backend, 'nvidia-gpu') ? visibleGpus(environment, { log }) : undefined;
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
