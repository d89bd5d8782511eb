/** Chooses the backend and the GPUs of the workers that a coordinator starts. */
import { type DeviceKind, type Logger, msg, needsGpu, option, visibleGpus } from '@lockstep/shared';
import { findCuda } from '@lockstep/tensorflow';
import type { Options } from '../../options/option-table.ts';
import {
  type BackendFlags,
  type BackendOrder,
  keepingBackend,
  orderBackends,
} from '../backend-order.ts';
import { chooseBackend } from './backend-check.ts';
import { gpusForWorkers, type WorkerGpus } from './gpus.ts';

/** What a model has been computed with so far. All is undefined for a new one. */
export interface Past {
  /** The backend of the checkpoint that is resumed, and that in the run's config.json. */
  readonly checkpoint: string | undefined;
  readonly config: string | undefined;
  readonly deviceKind?: DeviceKind | undefined;
  /** Whether `--gpus` comes from that file, and so may name the cards of another machine. */
  readonly hasStoredGpus?: boolean;
  /** Whether `jit` is to keep off GPUs: it has failed there, or they would not be faster. */
  readonly keepsJitOnCpus?: boolean | undefined;
}

export interface LocalDevices extends WorkerGpus {
  /** The `--backend` of workers that get no GPU. */
  readonly backend: Options['backend'];
  /** Whether the workers go to the CPUs if they fail on their GPUs. */
  readonly mayLeaveGpus: boolean;
}

/** With `tf32`, a run has other bits on each kind of device, so a resume stays on its own. */
const isBound = ({ precision }: BackendFlags, { checkpoint }: Past): boolean =>
  precision === 'tf32' && checkpoint !== undefined;

/** The backends for workers with `--backend auto`. `backend`: that of the run, if it has one. */
export function orderFor(
  flags: BackendFlags,
  backend: string | undefined,
  past: Past,
  isBaseLarge?: boolean,
): BackendOrder {
  const order = keepingBackend(
    orderBackends(flags, isBaseLarge),
    backend === 'auto' ? undefined : backend,
  );
  const isOnCpus =
    past.keepsJitOnCpus === true || (isBound(flags, past) && past.deviceKind === 'cpu');
  return isOnCpus ? { ...order, gpuBackends: order.gpuBackends.filter(needsGpu) } : order;
}

export async function chooseDevices(
  asked: Options,
  past: Past,
  log: Logger,
): Promise<LocalDevices> {
  const backend = await chooseBackend(asked, past, log.info);
  const isNamed = typeof asked.gpus === 'object';
  if (isNamed && past.hasStoredGpus === true && backend === 'jit' && !(await hasGpus())) {
    log.warn(
      msg`Workers run on the CPU: the run has ${option('gpus')} ${asked.gpus.join()}, but no GPU is visible here.`,
    );
    return { backend, gpus: [], mayLeaveGpus: false };
  }
  // A run that has come to `jit` by `auto` takes the GPUs of each machine that it is moved to.
  const gpus = asked.gpus ?? (asked.backend === 'auto' ? 'auto' : undefined);
  const { gpuBackends } = orderFor(asked, backend, past);
  const hasNothingToTry = past.keepsJitOnCpus === true && findCuda() === undefined;
  if (hasNothingToTry && !needsGpu(backend)) return withoutGpus({ backend });
  const found = await gpusForWorkers({ ...asked, backend, gpus }, gpuBackends, process.env, log);
  const isOnJit = found.gpuBackend !== undefined && !needsGpu(found.gpuBackend);
  return { backend, ...found, mayLeaveGpus: isOnJit && !isNamed && !isBound(asked, past) };
}

const hasGpus = async (): Promise<boolean> =>
  (await visibleGpus(process.env).catch(() => [])).length > 0;

/** The same workers, after they have failed on their GPUs. */
export const withoutGpus = ({ backend }: Pick<LocalDevices, 'backend'>): LocalDevices => ({
  backend,
  gpus: [],
  mayLeaveGpus: false,
});
