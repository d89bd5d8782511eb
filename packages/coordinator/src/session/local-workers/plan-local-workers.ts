/**
 * Plans the local workers of `--spawn`: one for each NVIDIA GPU, or on CPU cores. With webgpu all
 * use one GPU, since different GPUs compute different bits, and GPUs of the same name cannot be
 * told apart (docs/start/install.md).
 */
import {
  arithmeticVariable,
  autoGpuBackend,
  type BackendChoice,
  backendTable,
  describeGpus,
  type Gpu,
  LockstepError,
  type Logger,
  manualPage,
  type UserMessage,
  msg,
  noGpuEnvironment,
  option,
  standardInput,
  usableCores,
} from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import { memoryBytes } from '../../setup/resources.ts';
import { coresFor } from './cpu-affinity.ts';
import { gpusForWorkers, gpusOfOneModel } from './gpus.ts';

export interface LocalWorker {
  readonly name: string;
  readonly args: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
  /**
   * The worker's standard input: the text of its key file, since a secret must not be among its
   * arguments.
   */
  readonly input: string | undefined;
  readonly core: number | undefined;
}

export interface Devices {
  readonly workers: number;
  /** NVIDIA GPUs for the workers that this coordinator starts, one each. */
  readonly gpus: readonly Gpu[];
  readonly cores: readonly number[];
}

export interface LocalWorkerOptions extends Pick<
  Options,
  'backend' | 'arithmetic' | 'logLevel' | 'metricsHost' | 'metricsToken'
> {
  /** The coordinator's address, as a local worker reaches it. */
  readonly endpoint: string;
  readonly recipeFile: string | undefined;
  readonly key?: string | undefined;
  readonly meshPort?: Options['meshPort'];
  readonly stopTimeout?: Options['stopTimeout'];
}

/**
 * Decides how many workers to start, on which GPUs or CPU cores. `defaultWorkers`: their number
 * without --workers and NVIDIA GPUs. `known`: what `gpusForWorkers` has found, if it was asked
 * already.
 */
export async function findDevices(
  options: Pick<Options, 'backend' | 'workers' | 'allowMixedNumerics'>,
  environment: NodeJS.ProcessEnv,
  log: Logger,
  defaultWorkers = 1,
  known?: readonly Gpu[],
): Promise<Devices> {
  const found = known ?? (await gpusForWorkers(options, environment, log));
  const gpus =
    options.workers === undefined && !options.allowMixedNumerics
      ? gpusOfOneModel(found, log)
      : found;
  const workers = options.workers ?? (gpus.length || defaultWorkers);
  return {
    workers,
    gpus,
    cores: gpus.length > 0 || sharesGpu(options.backend) ? [] : await coresFor(workers),
  };
}

/** Memory of a worker with a small model, most of which its libraries take. */
const smallestWorkerBytes = 2 ** 30;
/**
 * Memory of a worker with a large model, as a multiple of its weights: measured with distilgpt2
 * (docs/guides/pretrained-models.md).
 */
const copiesOfWeights = 10;

/**
 * The default of --workers on the CPU: one for each core, but no more than there are shards, or
 * than fit into memory beside the coordinator, which takes about as much as a worker. With webgpu,
 * as few as --min-workers and --audit allow.
 */
export function workersOnCpu(
  { backend, minWorkers, audit }: Pick<Options, 'backend' | 'minWorkers' | 'audit'>,
  {
    shards,
    weightBytes,
    workerBytes,
  }: {
    readonly shards: number;
    readonly weightBytes: number;
    readonly workerBytes?: number | undefined;
  },
  machine = { cores: usableCores(), memoryBytes: memoryBytes() },
): number {
  const fewest = Math.max(minWorkers, audit > 0 ? 2 : 1);
  if (sharesGpu(backend)) return fewest;
  const each = workerBytes ?? Math.max(smallestWorkerBytes, copiesOfWeights * weightBytes);
  // A coordinator does not hold the frozen base, for which `workerBytes` is known.
  const fitting = Math.floor(
    (machine.memoryBytes - (workerBytes === undefined ? each : smallestWorkerBytes)) / each,
  );
  return Math.max(fewest, Math.min(machine.cores, shards, fitting));
}

function sharesGpu(backend: BackendChoice): boolean {
  return backend !== 'auto' && backendTable[backend].runsOn === 'any-gpu';
}

export function sharingNote(
  { spawn, backend }: Pick<Options, 'spawn' | 'backend'>,
  { workers }: Devices,
): UserMessage | undefined {
  if (!spawn || !sharesGpu(backend) || workers === 1) return undefined;
  return msg`All ${workers} local workers share one GPU, which is no faster than ${option({ workers: 1 })}. For several GPUs, start workers by hand: ${manualPage('start/install.md')}.`;
}

export function planLocalWorkers(
  options: LocalWorkerOptions,
  { workers, gpus, cores }: Devices,
): LocalWorker[] {
  const { backend, endpoint, recipeFile, logLevel, metricsHost, metricsToken, key } = options;
  if (gpus.length > 0 && workers > gpus.length) {
    throw new LockstepError(
      'gpu-unavailable',
      msg`${option({ workers })} asks for more local workers than there are visible GPUs: ${describeGpus(gpus)}. Use ${option({ workers: gpus.length })}, or ${option({ backend: 'wasm' })} for CPU processes.`,
    );
  }
  const flags = {
    connect: endpoint,
    'log-level': logLevel,
    'metrics-host': metricsHost,
    'metrics-port': '0',
    'metrics-token': metricsToken,
    key: key && standardInput,
    recipe: recipeFile,
    'mesh-port': options.meshPort,
    'stop-timeout': options.stopTimeout?.toString(),
  };
  const common = Object.entries(flags).flatMap(([flag, value]) =>
    value === undefined ? [] : [`--${flag}`, value],
  );
  // If each worker chose by itself, several would take the same GPU.
  const visible = backend === 'auto' && gpus.length === 0 ? noGpuEnvironment : {};
  const environment = { ...visible, [arithmeticVariable]: String(options.arithmetic) };
  const name = backend === 'auto' ? autoGpuBackend : backend;
  return Array.from({ length: workers }, (_, index) => {
    const device =
      gpus.length > 0
        ? ['--gpu', String(gpus[index]!.index), '--backend', name]
        : ['--backend', backend];
    return {
      name: `local-${index}`,
      args: [...common, ...device],
      environment,
      input: key,
      core: cores[index],
    };
  });
}

/**
 * The address at which a local worker reaches an endpoint: a wildcard address can be bound, but not
 * connected to.
 */
export function reachableLocally(endpoint: string): string {
  return endpoint
    .replace(/^tcp:\/\/(\*|0\.0\.0\.0)(?=:)/, 'tcp://127.0.0.1')
    .replace(/^tcp:\/\/\[::\](?=:)/, 'tcp://[::1]');
}
