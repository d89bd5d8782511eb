/**
 * Which kind of device a new run is planned for, since GPUs get larger batches and images by
 * default.
 *
 * Workers that the coordinator starts are known. Others are not, when the run is planned: the guess
 * is that they are like this machine, and those that join correct it. So the defaults follow the
 * workers' backend, however they were started.
 */
import {
  type DeviceKind,
  type Gpu,
  type Logger,
  slowDriverMs,
  visibleGpus,
} from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import type { Origin } from '../origin.ts';
import { gpusForWorkers } from '../../machine/local-workers/gpus.ts';

export interface ExpectedDevices {
  readonly kind: DeviceKind;
  readonly isGuess: boolean;
  /** The GPUs for the workers of `--spawn`, if they were looked for. */
  readonly gpus?: readonly Gpu[];
  /** Without `--spawn`: how many GPUs this machine has, for a run that waits for its first workers. */
  readonly gpuCount?: number;
}

export async function expectDevices(
  options: Options,
  { resumes, base }: Origin,
  log: Logger,
): Promise<ExpectedDevices> {
  // The config.json of a run has its batch, shards and size of images.
  if (resumes !== undefined || base?.file.about !== undefined) {
    const waits = !options.spawn && (resumes === undefined || base?.isUntrained === true);
    return { kind: 'cpu', isGuess: false, ...(waits && { gpuCount: await countGpus() }) };
  }
  if (!options.spawn) {
    const gpuCount = await countGpus();
    return { kind: kindOf(gpuCount), isGuess: true, gpuCount };
  }
  const gpus = await gpusForWorkers(options, process.env, log);
  return { kind: kindOf(gpus.length), isGuess: false, gpus };
}

export async function kindOfThisMachine(): Promise<DeviceKind> {
  return kindOf(await countGpus());
}

/** For a guess, which the first worker corrects: so it does not wait for a slow driver. */
async function countGpus(): Promise<number> {
  return (await visibleGpus(process.env, { timeoutMs: slowDriverMs }).catch(() => [])).length;
}

const kindOf = (gpuCount: number): DeviceKind => (gpuCount > 0 ? 'gpu' : 'cpu');
