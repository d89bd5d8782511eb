/** A pool with one local worker that computes with a checkpoint's model, and writes no file. */
import type { Logger, LogLevel } from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import { handleEvents } from '../../reporting/run-events.ts';
import { openWorkerPool } from '../../session/pool/open-worker-pool.ts';
import type { PoolSetup } from '../../session/pool/pool-job.ts';
import type { WorkerPool } from '../../training/worker-pool.ts';
import type { TrainedRun } from './trained-run.ts';

export interface LocalPoolOptions {
  readonly backend: Options['backend'];
  readonly keepsJitOnCpus: boolean;
  readonly log: Logger;
  readonly logLevel: LogLevel;
  /** Called with the backend of each worker that joins, such as `wasm`. */
  readonly onJoin: (backend: string) => void;
}

/** The options that replace those with which the run was trained. */
const oneWorker = {
  spawn: true,
  workers: 1,
  gpus: undefined,
  minWorkers: 1,
  audit: 0,
  topology: 'star',
  bind: 'tcp://127.0.0.1:0',
  keys: undefined,
  insecure: false,
  encrypt: 'all',
  metricsHost: '127.0.0.1',
  metricsToken: undefined,
  // The worker first builds the networks, and loads their bases.
  joinTimeout: 600,
  // All samples come in one message, which takes long with convolutions on a slow processor.
  workerTimeout: 3600,
} as const satisfies Partial<Options>;

export function openLocalPool(
  { options, prepared: { recipe, plan }, checkpoint }: TrainedRun,
  { backend, keepsJitOnCpus, log, logLevel, onJoin }: LocalPoolOptions,
): WorkerPool {
  const onEvent = handleEvents({
    record({ entry }) {
      if (entry.event === 'worker-joined') onJoin(entry.backend);
      if (entry.event === 'worker-failed' || entry.event === 'worker-refused')
        log.warn(`Worker ${entry.worker}: ${entry.reason}`);
    },
  });
  const setup: PoolSetup = {
    options: { ...options, ...oneWorker, backend, logLevel },
    runId: checkpoint.runId,
    first: { recipe, run: { ...plan.run, generatesOnly: true } },
    recipeFile: plan.recipeFile,
    checkpoint,
    keepsJitOnCpus,
    callbacks: [{ onEvent }],
  };
  return openWorkerPool(setup, { log });
}
