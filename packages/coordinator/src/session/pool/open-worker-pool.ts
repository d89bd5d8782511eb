/** Opens a `WorkerPool`: an address, workers, and a runtime that waits for requests. */
import {
  atOnce,
  backgroundClock,
  type Clock,
  createCarriers,
  createThreads,
  evaluationName,
  fromReason,
  type ListenOptions,
  LockstepError,
  type Logger,
  qualityIndex,
  systemClock,
  threadsBeside,
} from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import { checkWorkers, defaultWorkers } from '../../options/resolve-options.ts';
import { planPhases } from '../../setup/stages/plan-schedule.ts';
import { type Checkpoint, checkpointManifests } from '../../storage/checkpoint/header.ts';
import { acquireLock } from '../../storage/disk/lock.ts';
import { manifestKeyOf } from '../../training/arithmetic/manifest-key.ts';
import { createModel } from '../../training/arithmetic/model.ts';
import { startOfRun } from '../../training/core/cursor.ts';
import type { Plan } from '../../training/core/plan.ts';
import type { Driver, Variant } from '../../training/driver.ts';
import { type Ending, Runtime, type RuntimeOptions } from '../../training/runtime.ts';
import { nameSharedWeights } from '../../training/wire/outbound.ts';
import { WorkerPool } from '../../training/worker-pool.ts';
import { openRunKeys } from '../keys/run-keys.ts';
import { listenForWorkers } from '../listen-for-workers.ts';
import { chooseBackend } from '../local-workers/backend-check.ts';
import {
  type Devices,
  findDevices,
  planLocalWorkers,
  workersOnCpu,
} from '../local-workers/plan-local-workers.ts';
import type { LocalWorkers } from '../local-workers/processes.ts';
import { spawnWorkers, workerGraceMs } from '../local-workers/spawn-workers.ts';
import { planWorkers } from '../plan-workers.ts';
import type { Ends } from '../start-reporting.ts';
import { unsuitableShards } from '../warnings.ts';

export interface PoolSetup {
  readonly options: Options;
  readonly runId: string;
  readonly first: Variant;
  /** The file that workers get as `--recipe`; undefined for a built-in recipe. */
  readonly recipeFile: string | undefined;
  /** Has the weights of the first variant. Without it, the program sets them. */
  readonly checkpoint?: Checkpoint;
  /** The step at which the program expects to stop, for progress reports only. */
  readonly expectedSteps?: () => number;
  /**
   * Given for a pool in the background, which does not keep the process alive: the program does,
   * while it needs the pool. Messages are read when this resolves.
   */
  readonly whenNeeded?: ListenOptions['whenNeeded'];
  /** Called when the last local worker has ended for good, and so the pool will. */
  readonly onWorkersLost?: () => void;
  readonly openObserver: (pool: StartingPool) => Promise<PoolObserver>;
  readonly log: Logger;
}

/** A pool that has its address, and no workers yet. */
export interface StartingPool {
  readonly setup: PoolSetup;
  readonly plan: Plan;
  readonly endpoint: string;
  readonly devices: Devices;
  readonly clock: Clock;
  /** Undefined until the observer is open. */
  readonly runtime: () => Runtime | undefined;
  /** Takes what is to be closed with the pool. */
  readonly ends: Ends;
}

export interface PoolObserver extends Pick<RuntimeOptions, 'recorder' | 'trace'> {
  /** The folder for the logs of local workers. */
  readonly logDirectory: string;
  readonly onRefusal?: ListenOptions['refused'];
  readonly onEnd?: (ending: Ending) => Promise<void>;
}

/** Returns at once. If the pool cannot start, its first call rejects. */
export function openWorkerPool(setup: PoolSetup): WorkerPool {
  return new WorkerPool(setup.first, async (driver, signal) => {
    const ends: Ends = [];
    try {
      const known = { checkpoint: undefined, config: setup.checkpoint?.backend };
      const backend = await chooseBackend(setup.options, known, setup.log.info);
      const options = { ...setup.options, backend };
      const ending = await runPool({ ...setup, options }, driver, signal, ends);
      if (ending.bug !== undefined) throw ending.bug;
      if (ending.outcome === 'failed')
        throw new LockstepError(ending.code ?? 'compute-failed', fromReason(ending));
    } finally {
      for (const end of ends.toReversed()) await end();
    }
  });
}

async function runPool(
  setup: PoolSetup,
  driver: Driver,
  signal: AbortSignal,
  ends: Ends,
): Promise<Ending> {
  const { options, log } = setup;
  const isInBackground = setup.whenNeeded !== undefined;
  const clock = isInBackground ? backgroundClock : systemClock;
  const started: {
    observer?: PoolObserver;
    runtime?: Runtime;
    workers?: LocalWorkers | undefined;
  } = {};
  const devices = await chooseDevices(setup);
  const keys = options.keys === undefined ? undefined : await openRunKeys(options.keys, log);
  ends.push((await acquireLock('endpoint', options.bind)).release, () => keys?.close());
  const transport = await listenForWorkers({ ...setup, keys }, (reason) =>
    started.observer?.onRefusal?.(reason),
  );
  ends.push(() => transport.close(0));
  const { endpoint } = transport;
  const plan = planPool(setup, driver, devices, endpoint);
  const starting = { setup, plan, endpoint, devices, clock, ends, runtime: () => started.runtime };
  started.observer = await setup.openObserver(starting);
  const { recorder, trace, logDirectory, onEnd } = started.observer;
  const runtime = new Runtime({
    ...prepareModels(setup, driver),
    plan,
    driver,
    batches: driver.batches,
    heldOut: driver.heldOut,
    transport,
    // All cores: local workers wait while the weights are updated.
    threads: createThreads({ count: () => options.threads ?? threadsBeside(0), warn: log.warn }),
    recorder,
    trace,
    participants: (joined) => started.workers?.watch(joined.values()),
    clock,
  });
  started.runtime = runtime;
  const stop = (): void => runtime.stop({ reason: 'the program needs its workers no longer' });
  ends.push(() => runtime.ended, stop);
  const spawning = { ...setup, devices, keys, logDirectory, clock, isInBackground };
  started.workers = await spawnWorkers(spawning, endpoint, runtime);
  ends.push(() => started.workers?.stop(0));
  if (signal.aborted) stop();
  signal.addEventListener('abort', stop);
  const ending = await runtime.ended;
  await started.workers?.stop(workerGraceMs);
  await onEnd?.(ending);
  return ending;
}

/** Decides how many workers there are, and where. Throws for options that cannot work. */
async function chooseDevices({ options, first, recipeFile, log }: PoolSetup): Promise<Devices> {
  if (!options.spawn) return { workers: options.workers ?? defaultWorkers, gpus: [], cores: [] };
  const onCpu = workersOnCpu(options, { shards: first.run.shardCount, weightBytes: 0 });
  const devices = await findDevices(options, process.env, log, onCpu);
  checkWorkers(options, devices.workers);
  planLocalWorkers({ ...options, endpoint: options.bind, recipeFile }, devices);
  return devices;
}

/** All variants have the phases, networks and evaluations of the first, by name. */
function planPool(setup: PoolSetup, driver: Driver, { workers }: Devices, endpoint: string): Plan {
  const { options, runId, first, recipeFile, expectedSteps } = setup;
  const { recipe } = first;
  // Each request gives the size of its evaluation. Only `quality` must allocate for it in advance.
  const quality = qualityIndex(recipe);
  const evaluations = Array.from({ length: quality + 1 }, (_, index) => ({
    name: evaluationName(recipe, index),
    samples: index === quality ? (options.qualityImages ?? 0) : 0,
  }));
  return {
    ...planWorkers(options, { ...first, recipeFile }, workers, endpoint),
    isDriven: true,
    isOneJob: true,
    runId,
    term: 1,
    get run() {
      return driver.variant().run;
    },
    get totalSteps() {
      return expectedSteps?.() ?? 0;
    },
    phases: planPhases(recipe),
    networks: Object.keys(recipe.networks),
    evaluate: { everySteps: 0, evaluations },
    checkpointEverySteps: 0,
    checkpointEveryMs: undefined,
    gridEverySteps: 0,
    gridSamples: 0,
  };
}

/** Returns the model of the checkpoint, if there is one, and the means to create the others. */
function prepareModels(
  { options, first, checkpoint, log }: PoolSetup,
  driver: Driver,
): Pick<RuntimeOptions, 'recipe' | 'start' | 'restored' | 'createModel' | 'carriers'> {
  const stored = checkpoint && checkpointManifests(checkpoint);
  const restored =
    stored &&
    atOnce(createModel(first.recipe, stored, first.run.seed, undefined, checkpoint.networks));
  const carriers = createCarriers(options.carrier);
  return {
    recipe: first.recipe,
    start: {
      cursor: startOfRun,
      versions: Object.fromEntries(Object.keys(first.recipe.networks).map((name) => [name, 0])),
      gridDue: false,
      ...(stored && { manifestKey: manifestKeyOf(stored) }),
    },
    restored,
    carriers,
    createModel(manifests) {
      const { recipe, run } = driver.variant();
      for (const sentence of unsuitableShards(manifests, run)) log.warn(sentence);
      const share = (name: string, length: number) =>
        carriers.share(nameSharedWeights(name, run), length);
      return createModel(recipe, manifests, run.seed, undefined, undefined, undefined, share);
    },
  };
}
