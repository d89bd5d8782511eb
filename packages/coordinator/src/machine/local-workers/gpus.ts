import {
  claimGpus,
  DriverError,
  type Gpu,
  type GpuClaim,
  gpuNumber,
  LockstepError,
  type Logger,
  type UserMessage,
  msg,
  option,
  runsOn,
  selectGpus,
  visibleGpus,
  autoGpuBackend,
} from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import { whyNot } from './backend-check.ts';

const levels = { missing: 'debug', broken: 'warn', slow: 'warn' } as const;

/**
 * The GPUs from which spawned workers get one each. For `auto` without `--gpus`: none, and a warning
 * says why, unless cuda works and there are enough for all.
 */
export async function gpusForWorkers(
  {
    backend,
    workers,
    gpus: wanted,
  }: Pick<Options, 'backend' | 'workers'> & Partial<Pick<Options, 'gpus'>>,
  environment: NodeJS.ProcessEnv,
  log: Logger,
  check: typeof whyNot = whyNot,
): Promise<readonly Gpu[]> {
  if (backend !== 'auto' && !runsOn(backend, 'nvidia-gpu')) return [];
  if (typeof wanted === 'object')
    return selectGpus(await visibleGpus(environment, { log }), wanted);
  if (backend !== 'auto') return visibleGpus(environment, { log });
  const gpus = await gpusIfListed(environment, log);
  if (gpus.length === 0) return [];
  const reasons = [tooFew(gpus.length, workers), await check(autoGpuBackend, environment)].filter(
    (reason) => reason !== undefined,
  );
  if (reasons.length === 0) return gpus;
  log.warn(reasons.reduce((all, reason) => msg`${all} ${reason}`, 'Workers run on the CPU:'));
  return [];
}

/**
 * Takes the GPUs of a session's local workers among those of `gpusForWorkers`, and has other runs
 * pass over them. `device`: that on which a stored run has trained.
 */
export async function takeGpus(
  {
    workers,
    gpus: wanted,
    allowMixedNumerics,
  }: Pick<Options, 'workers' | 'gpus' | 'allowMixedNumerics'>,
  found: readonly Gpu[],
  device: string | undefined,
  log: Logger,
): Promise<GpuClaim> {
  const isChosen = typeof wanted === 'object';
  if (isChosen && found.length > 0) checkChosen(wanted, workers, log);
  const preferred = preferModelOf(device, found);
  const keepsModel = found.some(({ name }) => device?.includes(`${name} (`));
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
 * other bits, and their workers would be refused.
 */
export function gpusOfOneModel(gpus: readonly Gpu[], log: Logger): readonly Gpu[] {
  const model = gpus[0]?.name;
  const idle = gpus
    .filter(({ name }) => name !== model)
    .map((gpu) => `GPU ${gpuNumber(gpu)} (${gpu.name})`);
  if (idle.length > 0)
    log.info(
      `Only the GPUs named ${model} are used, and not ${idle.join(', ')}: other models compute other bits. --gpus chooses others, and --allow-mixed-numerics uses all.`,
    );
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

function tooFew(gpus: number, workers: number | undefined): UserMessage | undefined {
  if (workers === undefined || gpus >= workers) return undefined;
  const [there, them] = gpus === 1 ? ['is 1 GPU', 'it'] : [`are ${gpus} GPUs`, 'them'];
  return msg`there ${there} for ${workers} workers (${option({ workers: gpus })} would use ${them}).`;
}
