/** A pool with one local worker that computes with a checkpoint's model, and writes no file. */
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  atOnce,
  createCarriers,
  evaluationName,
  findLauncher,
  fromReason,
  listen,
  LockstepError,
  type Logger,
  type LogLevel,
  qualityIndex,
  ready,
  removeDirectory,
  systemClock,
} from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import { sinkOf } from '../../reporting/fact.ts';
import { chooseBackend } from '../../session/local-workers/backend-check.ts';
import { findDevices, planLocalWorkers } from '../../session/local-workers/plan-local-workers.ts';
import { type LocalWorkers, startLocalWorkers } from '../../session/local-workers/processes.ts';
import { checkpointManifests } from '../../storage/checkpoint/header.ts';
import { manifestKeyOf } from '../../training/arithmetic/manifest-key.ts';
import { createModel } from '../../training/arithmetic/model.ts';
import { startOfRun } from '../../training/core/cursor.ts';
import type { Plan } from '../../training/core/plan.ts';
import type { Driver } from '../../training/driver.ts';
import { Runtime, type RuntimeOptions } from '../../training/runtime.ts';
import { WorkerPool } from '../../training/worker-pool.ts';
import type { TrainedRun } from './trained-run.ts';

export interface LocalPoolOptions {
  readonly backend: Options['backend'];
  readonly log: Logger;
  readonly logLevel: LogLevel;
  /** Called with the backend of each worker that joins, such as `wasm`. */
  readonly onJoin: (backend: string) => void;
}

const workers = 1;
/** Longest time for the worker to join. It first builds the networks, and loads their bases. */
const joinTimeoutMs = 600_000;
/**
 * Longest time to generate. All samples come in one message, which takes long with convolutions on
 * a slow processor.
 */
const workerTimeoutMs = 3_600_000;
const workerGraceMs = 800;

export function openLocalPool(run: TrainedRun, options: LocalPoolOptions): WorkerPool {
  return new WorkerPool((driver, signal) => host(run, options, driver, signal));
}

async function host(
  run: TrainedRun,
  { backend: wanted, log, logLevel, onJoin }: LocalPoolOptions,
  driver: Driver,
  signal: AbortSignal,
): Promise<void> {
  const known = { checkpoint: undefined, config: run.checkpoint.backend };
  const backend = await chooseBackend({ backend: wanted, spawn: true }, known, log.info);
  const { recipeFile } = run.prepared.plan;
  const spawning = { ...run.options, workers, backend, logLevel, recipeFile };
  const devices = await findDevices(spawning, process.env, log);
  const launcher = await findLauncher();
  const logDirectory = await mkdtemp(join(tmpdir(), 'lockstep-draw-'));
  const recorder = sinkOf({
    record({ entry }) {
      if (entry.event === 'worker-joined') onJoin(entry.backend);
      if (entry.event === 'worker-failed' || entry.event === 'worker-refused')
        log.warn(`Worker ${entry.worker}: ${entry.reason}`);
    },
  });
  let localWorkers: LocalWorkers | undefined;
  try {
    const model = modelOptionsOf(run);
    const transport = await listen('tcp://127.0.0.1:0');
    const runtime = new Runtime({
      ...model,
      driver,
      batches: driver.batches,
      heldOut: driver.heldOut,
      transport,
      carriers: createCarriers(run.options.carrier),
      recorder,
      participants: (joined) => localWorkers?.watch(joined.values()),
      clock: systemClock,
    });
    localWorkers = startLocalWorkers({
      workers: planLocalWorkers({ ...spawning, endpoint: transport.endpoint }, devices),
      launcher,
      logDirectory,
      logLine: log.warn,
      gaveUp: runtime.spawnGaveUp,
      clock: systemClock,
    });
    const stop = (): void => runtime.stop({ reason: 'The command needs it no longer.' });
    if (signal.aborted) stop();
    signal.addEventListener('abort', stop);
    const ending = await runtime.ended;
    if (ending.bug !== undefined) throw ending.bug;
    if (ending.outcome === 'failed')
      throw new LockstepError(ending.code ?? 'compute-failed', fromReason(ending));
  } finally {
    await localWorkers?.stop(workerGraceMs);
    await removeDirectory(logDirectory);
  }
}

function modelOptionsOf(
  run: TrainedRun,
): Pick<RuntimeOptions, 'plan' | 'start' | 'recipe' | 'restored' | 'createModel'> {
  const { recipe, plan } = run.prepared;
  const { networks } = run.checkpoint;
  const manifests = checkpointManifests(run.checkpoint);
  const model = atOnce(createModel(recipe, manifests, plan.run.seed, undefined, networks));
  const start = {
    cursor: startOfRun,
    versions: Object.fromEntries(networks.map(({ name, version }) => [name, version])),
    gridDue: false,
    manifestKey: manifestKeyOf(manifests),
  };
  return { plan: planOf(run), start, recipe, restored: model, createModel: () => ready(model) };
}

function planOf({ options, prepared: { recipe, plan }, checkpoint }: TrainedRun): Plan {
  // Workers know an evaluation by its index. Of a checkpoint, only `quality` is asked for.
  const quality = qualityIndex(recipe);
  const evaluations = Array.from({ length: quality + 1 }, (_, index) => ({
    name: evaluationName(recipe, index),
    samples: index === quality ? (options.qualityImages ?? 0) : 0,
  }));
  return {
    isDriven: true,
    isOneJob: true,
    runId: checkpoint.runId,
    term: 1,
    run: { ...plan.run, generatesOnly: true },
    phases: plan.phases,
    networks: Object.keys(recipe.networks),
    evaluate: { everySteps: 0, evaluations },
    totalSteps: 0,
    workersWanted: workers,
    minWorkers: workers,
    joinTimeoutMs,
    workerTimeoutMs,
    // Nothing is lent, so a stop waits for nothing.
    stopTimeoutMs: 0,
    checkpointEverySteps: 0,
    checkpointEveryMs: undefined,
    gridEverySteps: 0,
    gridSamples: 0,
    allowMixedNumerics: true,
    auditRate: 0,
    workerCommand: undefined,
  };
}
