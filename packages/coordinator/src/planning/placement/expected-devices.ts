/**
 * Which kind of device a new run is planned for, since GPUs get larger batches and images by
 * default.
 *
 * Workers that the coordinator starts are known. Others are not, when the run is planned: the guess
 * is that they are like this machine, and those that join correct it. So the defaults follow the
 * workers' devices, however they were started.
 */
import {
  type DeviceKind,
  type Logger,
  needsGpu,
  slowDriverMs,
  visibleGpus,
} from '@lockstep/shared';
import { findCuda } from '@lockstep/tensorflow';
import type { Options } from '../../options/option-table.ts';
import type { Origin } from '../origin.ts';
import { orderBackends } from '../../machine/backend-order.ts';
import {
  chooseDevices,
  type LocalDevices,
  type Past,
} from '../../machine/local-workers/choose-devices.ts';

export interface ExpectedDevices {
  readonly kind: DeviceKind;
  readonly isGuess: boolean;
  /** What the workers of `--spawn` compute with. A resume chooses that once it has its checkpoint. */
  readonly local?: LocalDevices;
  /** Without `--spawn`: how many GPUs this machine has, for a run that waits for its first workers. */
  readonly gpuCount?: number;
}

export async function expectDevices(
  options: Options,
  { resumes, base }: Origin,
  past: Past,
  log: Logger,
): Promise<ExpectedDevices> {
  // The config.json of a run has its batch, shards and size of images.
  const isStored = resumes !== undefined || base?.file.about !== undefined;
  if (options.spawn) {
    if (resumes !== undefined) return { kind: 'cpu', isGuess: false };
    const local = await chooseDevices(options, past, log);
    return { kind: isStored ? 'cpu' : kindOf(local.gpus.length), isGuess: false, local };
  }
  if (resumes !== undefined && base?.isUntrained !== true) return { kind: 'cpu', isGuess: false };
  const gpuCount = await countGpus();
  const lacksBackend =
    orderBackends(options).gpuBackends.every(needsGpu) && findCuda() === undefined;
  return {
    kind: isStored || lacksBackend ? 'cpu' : kindOf(gpuCount),
    isGuess: !isStored,
    gpuCount,
  };
}

export async function kindOfThisMachine(): Promise<DeviceKind> {
  return kindOf(await countGpus());
}

/** For a guess, which the first worker corrects: so it does not wait for a slow driver. */
async function countGpus(): Promise<number> {
  return (await visibleGpus(process.env, { timeoutMs: slowDriverMs }).catch(() => [])).length;
}

const kindOf = (gpuCount: number): DeviceKind => (gpuCount > 0 ? 'gpu' : 'cpu');
