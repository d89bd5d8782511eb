import {
  type BackendLists,
  type BackendOn,
  claimGpus,
  DriverError,
  type Gpu,
  type GpuClaim,
  gpuNumber,
  LockstepError,
  type Logger,
  type UserMessage,
  msg,
  needsGpu,
  option,
  runsOn,
  selectGpus,
  visibleGpus,
  traitsOf,
} from '@lockstep/shared';
import { findCuda, nativeCommand } from '@lockstep/tensorflow';
import type { Options } from '../../options/option-table.ts';
import { whyNot } from './backend-check.ts';

const levels = { missing: 'debug', broken: 'warn', slow: 'warn' } as const;

/** The GPUs from which spawned workers get one each, and their backend, unless there are none. */
export interface WorkerGpus {
  readonly gpus: readonly Gpu[];
  readonly gpuBackend?: BackendOn<'nvidia-gpu'>;
}

/** The options that need several workers. */
type CountFlags = Pick<Options, 'workers'> & Partial<Pick<Options, 'minWorkers' | 'audit'>>;

const thisMachine = { whyNot, findCuda };

/**
 * Finds the GPUs for spawned workers. `cuda`, and GPUs that `--gpus` names, are taken as they are.
 * `auto`, and `jit` with `--gpus auto`, take the first of `gpuBackends` that works. If none does, or
 * the GPUs are too few, they take no GPU, and a warning says why.
 */
export async function gpusForWorkers(
  {
    backend,
    gpus: wanted,
    ...counts
  }: Pick<Options, 'backend'> & Partial<Pick<Options, 'gpus'>> & CountFlags,
  gpuBackends: BackendLists['gpuBackends'],
  environment: NodeJS.ProcessEnv,
  log: Logger,
  machine = thisMachine,
): Promise<WorkerGpus> {
  const isNamed = typeof wanted === 'object';
  const list = async (): Promise<readonly Gpu[]> => {
    const visible = await visibleGpus(environment, { log });
    return isNamed ? selectGpus(visible, wanted) : visible;
  };
  if (runsOn(backend, 'nvidia-gpu') && (isNamed || needsGpu(backend)))
    return { gpus: await list(), gpuBackend: backend };
  const tried = gpuBackends.filter(
    (name) => backend === 'auto' || (name === backend && wanted === 'auto'),
  );
  if (tried.length === 0) return { gpus: [] };
  const gpus = isNamed ? await list() : await gpusIfListed(environment, log);
  if (gpus.length === 0) return { gpus };
  const source = machine.findCuda();
  // Its workers say what is wrong with it.
  if (isNamed && (source === 'store' || tried.length === 1)) return { gpus, gpuBackend: tried[0]! };
  const shortage = isNamed ? undefined : tooFew(gpus.length, counts);
  const reasons: (UserMessage | string)[] = shortage === undefined ? [] : [shortage];
  for (const name of shortage === undefined ? tried : []) {
    const isMissing = needsGpu(name) && source === undefined;
    if (isMissing && name !== tried.at(-1)) continue;
    const reason = isMissing
      ? msg`on a GPU, this ${option('execution')} or ${option('precision')} needs the backend ${name}, which '${nativeCommand('cuda')}' installs.`
      : await machine.whyNot(name, environment);
    if (reason === undefined || (isNamed && name === tried.at(-1))) {
      if (reasons.length > 0) log.warn(msg`Workers use the backend ${name}: ${reasons[0]!}`);
      return { gpus, gpuBackend: name };
    }
    reasons.push(reason);
  }
  log.warn(reasons.reduce((all, reason) => msg`${all} ${reason}`, 'Workers run on the CPU:'));
  return { gpus: [] };
}

type MixingFlags = Pick<Options, 'workers' | 'allowMixedNumerics'> &
  Partial<Pick<Options, 'gpus' | 'precision'>>;

/** Whether all models of GPU compute the same bits. */
const haveEqualBits = ({ precision }: MixingFlags, gpuBackend = ''): boolean =>
  traitsOf(gpuBackend).hasPortableBits === true && precision !== 'tf32';

/**
 * Whether local workers may have GPUs of several models. Even with equal bits, that is only for who
 * names the cards: one may be a small card for the screen.
 */
export function mixesModels(options: MixingFlags, gpuBackend: string | undefined): boolean {
  const isNamed = typeof options.gpus === 'object';
  return options.allowMixedNumerics || (isNamed && haveEqualBits(options, gpuBackend));
}

/**
 * Takes the GPUs of a session's local workers among those of `gpusForWorkers`, and has other runs
 * pass over them. `device`: that on which a stored run has trained.
 */
export async function takeGpus(
  options: MixingFlags,
  { gpus: found, gpuBackend }: WorkerGpus,
  device: string | undefined,
  log: Logger,
): Promise<GpuClaim> {
  const { workers, gpus: wanted, allowMixedNumerics } = options;
  const isChosen = typeof wanted === 'object';
  if (isChosen && found.length > 0) checkChosen(wanted, workers, log);
  const former = haveEqualBits(options, gpuBackend) ? undefined : device;
  const preferred = preferModelOf(former, found);
  const keepsModel = found.some(({ name }) => former?.includes(`${name} (`));
  const request = { count: workers, mixesModels: allowMixedNumerics, keepsModel, isChosen };
  const claim = await claimGpus(preferred, request, process.env, log);
  if (workers !== undefined || allowMixedNumerics) return claim;
  // `findDevices` names the GPUs of other models, which stay idle.
  const idle = isChosen ? [] : found.filter(({ name }) => name !== claim.gpus[0]?.name);
  return { ...claim, gpus: [...claim.gpus, ...idle] };
}

/** Other programs take `--gpus 2` as a count. Throws if there are more workers than GPUs. */
function checkChosen(
  wanted: readonly (number | string)[],
  workers: number | undefined,
  log: Logger,
): void {
  const [first] = wanted;
  const named = wanted.length === 1 ? `only GPU ${first}` : `only the GPUs ${wanted.join(', ')}`;
  if (workers !== undefined && workers > wanted.length)
    throw new LockstepError(
      'gpu-unavailable',
      msg`${option({ workers })} needs ${workers} GPUs, and ${option('gpus')} names ${named}. Name a GPU for each worker, or give ${option({ gpus: 'auto' })} for any ${workers} that are free.`,
    );
  if (workers === undefined && wanted.length === 1 && typeof first === 'number' && first > 1)
    log.info(
      msg`${option('gpus')} names ${named}. To use ${first} GPUs, give ${option({ workers: first })} instead.`,
    );
}

/**
 * Puts the model of GPU first on which a stored run has trained, since no other gives its bits.
 * `device` is as a worker has reported it: 'NVIDIA L4 (GPU 0)'.
 */
function preferModelOf(device: string | undefined, gpus: readonly Gpu[]): readonly Gpu[] {
  const isSame = ({ name }: Gpu): boolean => device?.includes(`${name} (`) === true;
  return gpus.toSorted((one, other) => Number(isSame(other)) - Number(isSame(one)));
}

/**
 * The GPUs of the model that is listed first, which is the best for training. Others would compute
 * other bits, or keep these waiting.
 */
export function gpusOfOneModel(
  options: MixingFlags,
  { gpus, gpuBackend }: WorkerGpus,
  log: Logger,
): readonly Gpu[] {
  const why = haveEqualBits(options, gpuBackend)
    ? 'other models may be slower. --gpus chooses any of them'
    : 'other models compute other bits. --gpus chooses others, and a new run with --allow-mixed-numerics uses all';
  const model = gpus[0]?.name;
  const idle = gpus
    .filter(({ name }) => name !== model)
    .map((gpu) => `GPU ${gpuNumber(gpu)} (${gpu.name})`);
  if (idle.length > 0)
    log.info(`Only the GPUs named ${model} are used, and not ${idle.join(', ')}: ${why}.`);
  return gpus.filter(({ name }) => name === model);
}

async function gpusIfListed(environment: NodeJS.ProcessEnv, log: Logger): Promise<readonly Gpu[]> {
  try {
    return await visibleGpus(environment, { log });
  } catch (error) {
    if (!(error instanceof DriverError)) throw error;
    log[levels[error.fault]](msg`Workers run on the CPU: ${error.structured}`);
    return [];
  }
}

function tooFew(
  gpus: number,
  { workers, minWorkers = 1, audit = 0 }: CountFlags,
): UserMessage | undefined {
  const [there, them] = gpus === 1 ? ['is 1 GPU', 'it'] : [`are ${gpus} GPUs`, 'them'];
  if (gpus < minWorkers) return msg`there ${there} for ${option({ minWorkers })}.`;
  if (gpus < 2 && audit > 0) return msg`there ${there}, and ${option('audit')} needs two workers.`;
  if (workers === undefined || gpus >= workers) return undefined;
  return msg`there ${there} for ${workers} workers (${option({ workers: gpus })} would use ${them}).`;
}
