/**
 * A simulated coordinator process, from start to end: a real session, of a training or a pool, on a
 * simulated disk, network and clock.
 */
import type { Previewer } from '@lockstep/outputs';
import {
  type Carriers,
  defaultsOf,
  LockstepError,
  type Logger,
  type RunSettings,
} from '@lockstep/shared';
import { createResidentBatches } from '../../packages/coordinator/src/training/data/batches.ts';
import { createResidentHeldOut } from '../../packages/coordinator/src/training/data/held-out.ts';
import type { Plan } from '../../packages/coordinator/src/training/core/plan.ts';
import type { RunEvent } from '../../packages/coordinator/src/reporting/run-events.ts';
import { planPhases } from '../../packages/coordinator/src/planning/stages/plan-schedule.ts';
import { createMetrics } from '../../packages/coordinator/src/reporting/metrics/metrics.ts';
import type { Progress } from '../../packages/coordinator/src/reporting/progress.ts';
import type { Ending, Runtime } from '../../packages/coordinator/src/training/runtime.ts';
import { WorkerPool } from '../../packages/coordinator/src/training/worker-pool.ts';
import type { EvaluationLine } from '../../packages/coordinator/src/training/arithmetic/evaluation.ts';
import { optionTable } from '../../packages/coordinator/src/options/option-table.ts';
import type { Addresses } from '../../packages/coordinator/src/reporting/announce.ts';
import type { Callback } from '../../packages/coordinator/src/reporting/callback.ts';
import { keepBest } from '../../packages/coordinator/src/session/callbacks/keep-best.ts';
import { findStart } from '../../packages/coordinator/src/session/find-start.ts';
import type { Host } from '../../packages/coordinator/src/session/host.ts';
import type { Job, JobFiles } from '../../packages/coordinator/src/session/job.ts';
import { createPoolJob } from '../../packages/coordinator/src/session/pool/pool-job.ts';
import { prepareModel } from '../../packages/coordinator/src/session/prepare-model.ts';
import { openSession } from '../../packages/coordinator/src/session/session.ts';
import { createBest } from '../../packages/coordinator/src/storage/run/best.ts';
import type { RunDirectory } from '../../packages/coordinator/src/storage/run/run-directory.ts';
import type { Process } from './clock.ts';
import { type MountedDisk, openDirectory, openStore, readLatest } from './disk.ts';
import { endpoint, type SimulatedNetwork } from './network.ts';
import {
  dataInputs,
  dataset,
  evaluationInputs,
  datasetInfo,
  networks,
  phases,
  recipe,
  recipeOf,
  usualBackend,
} from './training.ts';

/** Settings of a simulated run, as a real one gets them from its options. */
export interface Settings {
  readonly run: RunSettings;
  readonly totalSteps: number;
  readonly workersWanted: number;
  readonly minWorkers: number;
  readonly auditRate: number;
  readonly isMesh: boolean;
  readonly checkpointEverySteps: number;
  readonly checkpointEveryMs: number | undefined;
  readonly gridEverySteps: number;
  /** Number of steps from one evaluation to the next; undefined: nothing is evaluated. */
  readonly evaluateEverySteps: number | undefined;
  /** Given if the run is planned longer than `totalSteps`, after which its patience must end it. */
  readonly earlyStopping?: { readonly patience: number; readonly plannedSteps: number };
  /** Whether a program drives a pool. It has no checkpoints, so each of its lives begins anew. */
  readonly isPool?: true;
  readonly hasLazyPhases?: boolean;
}

/** Time-outs of a run, as the programs have them when nothing else is said. */
export const joinTimeoutMs = 600_000;
export const workerTimeoutMs = 120_000;
export const stopTimeoutMs = 25_000;
export const runId = 'simulated-run';

export interface CoordinatorOptions {
  readonly settings: Settings;
  readonly process: Process;
  readonly disk: MountedDisk;
  readonly network: SimulatedNetwork;
  readonly carriers: Carriers;
  /** Called when the coordinator serves workers; `round` is the next one to train. */
  readonly started: (runtime: Runtime, round: number) => void;
  /**
   * Called when a round was applied to the weights: by the coordinator, or by replicas.
   */
  readonly committed: (runtime: Runtime) => void;
  /** Called when the run goes back to this round, since no replica has returned the model. */
  readonly wentBack: (round: number) => void;
  /** Called with each entry for events.jsonl. */
  readonly recorded: (event: string) => void;
}

/** Reason for which a coordinator's process ends. `done`: the run is complete, and safe on disk. */
export type End = 'done' | 'disk' | Ending['outcome'] | NonNullable<Ending['code']>;

export async function runCoordinator(options: CoordinatorOptions): Promise<End> {
  try {
    return await (options.settings.isPool ? drivePool(options) : train(options));
  } catch (error) {
    if (error instanceof LockstepError) return error.code;
    throw error;
  }
}

async function train(options: CoordinatorOptions): Promise<End> {
  const { settings, disk } = options;
  const { run } = settings;
  const store = openStore(disk);
  const checkpoint = await readLatest(disk);
  const step = checkpoint?.cursor.step ?? 0;
  const directory = await openDirectory(disk, step, options.recorded);
  const callbacks = stopEarly(options);
  const totalSteps = callbacks.some((each) => each.hasEnded?.(step))
    ? step
    : (settings.earlyStopping?.plannedSteps ?? settings.totalSteps);
  const evaluations = settings.evaluateEverySteps === undefined ? 0 : evaluationInputs.length;
  if (step >= totalSteps && directory.evaluated.length >= evaluations) return 'done';
  const job: Job = {
    recipe,
    async open() {
      const plan = planOf({ ...settings, totalSteps }, await directory.recordStart({}));
      const hasGrid = async (step: number): Promise<boolean> => disk.disk.grids.has(step);
      const identity = { lockstepVersion: '0', run, datasetSha256: datasetInfo.sha256 };
      return {
        plan,
        start: await findStart(plan, checkpoint, hasGrid, directory),
        batches: createResidentBatches(dataInputs, dataset, run),
        heldOut: createResidentHeldOut(evaluationInputs, [dataset, dataset], run.batchSize),
        files: { ...filesIn(directory), store, identity, resumed: checkpoint },
      };
    },
    begin: async () => {},
    prepareModels: (carriers, record) =>
      prepareModel(
        { recipe, run, learningRate: undefined },
        { checkpoint, directory, initialWeights: undefined },
        carriers,
        silentLog,
        record,
      ),
  };
  return runJob(job, callbacks, options);
}

/** The callback of `--keep-best held/score:min --patience N`, if the world has early stopping. */
function stopEarly({ settings: { earlyStopping }, disk }: CoordinatorOptions): Callback[] {
  if (earlyStopping === undefined) return [];
  const { patience, plannedSteps: totalSteps } = earlyStopping;
  const best = createBest(
    {
      metric: 'held/score:min',
      patience,
      totalSteps,
      lastEvaluation: 'seen',
      log: silentLog,
    },
    disk.disk.evaluations.map((line) => JSON.parse(line) as EvaluationLine),
  );
  return [keepBest(best, silentLog)];
}

/** A script that has a pool train two steps at a time, and closes it after the last. */
async function drivePool(options: CoordinatorOptions): Promise<End> {
  const { settings, disk } = options;
  const { run, totalSteps } = settings;
  const directory = await openDirectory(disk, 0, options.recorded);
  const batches = createResidentBatches(dataInputs, dataset, run);
  const setup = {
    options: {
      ...defaultsOf(optionTable),
      minWorkers: settings.minWorkers,
      audit: settings.auditRate,
    },
    devices: { workers: settings.workersWanted, gpus: [], cores: [] },
    runId,
    first: { recipe: recipeOf(settings), run },
    recipeFile: undefined,
    order: { backends: [], reason: '' },
  };
  let ended!: Promise<End>;
  const pool = new WorkerPool(setup.first, (driver, signal) => {
    // A step of this recipe reads two batches, and a request has room for one.
    const job = createPoolJob(setup, setup, { ...driver, batches }, silentLog);
    const open: Job['open'] = async (...args) => {
      const opened = await job.open(...args);
      const { term, lending } = planOf(settings, await directory.recordStart({}));
      return {
        ...opened,
        plan: { ...opened.plan, term, lending, dataSha256: datasetInfo.sha256 },
        files: filesIn(directory),
      };
    };
    return (ended = runJob({ ...job, open, begin: async () => {} }, [], options, signal));
  });
  try {
    while (pool.steps < totalSteps)
      await pool.train({ batches: Array(Math.min(2, totalSteps - pool.steps)), bytes: 0 }, nothing);
  } catch {
    return ended;
  }
  await pool.close();
  await ended;
  return 'done';
}

async function runJob(
  job: Job,
  callbacks: readonly Callback[],
  options: CoordinatorOptions,
  signal?: AbortSignal,
): Promise<End> {
  const onEvent = (event: RunEvent): void => {
    if (event.do === 'time-round') options.committed(runtime);
    if (event.do === 'write-off') options.wentBack(event.cursor.round);
  };
  const session = await openSession(job, createHost(options), [...callbacks, { onEvent }]);
  const runtime: Runtime = session.runtime;
  const { checkpoints, directory } = session.recording!;
  try {
    signal?.addEventListener('abort', () => runtime.stop({ reason: 'the script has ended' }));
    options.started(runtime, runtime.state.cursor.round);
    const { outcome, code } = await session.ended;
    const failure = await checkpoints?.settled();
    await directory.flush();
    if (failure !== undefined) throw failure;
    return outcome === 'completed' ? 'done' : (code ?? outcome);
  } finally {
    await session.close();
  }
}

function createHost({ process, network, carriers }: CoordinatorOptions): Host {
  return {
    clock: process.clock,
    log: silentLog,
    async listen(cleanups) {
      const transport = await network.listen(process);
      cleanups.defer(() => transport.close(0));
      return { transport, endpoint };
    },
    report: async () => ({
      metrics,
      progress: noProgress,
      livePage: {},
      addresses: { endpoint } as Addresses,
    }),
    createCarriers: () => carriers,
  };
}

function filesIn(directory: RunDirectory): JobFiles {
  return { directory, dataset: datasetInfo, previewer, resumed: undefined, computesWith: nothing };
}

/** The simulated disk notes only the steps of previews, so they need no content. */
const previewer: Previewer = {
  title: 'Images',
  format: 'png',
  request: { count: 1 },
  render: async () => ({ bytes: new Uint8Array() }),
};

function planOf(
  { evaluateEverySteps: everySteps, isMesh, ...settings }: Settings,
  term: number,
): Plan {
  const evaluations = recipe.evaluations!.map(({ name }) => ({ name, samples: dataset.count }));
  return {
    ...settings,
    dataSha256: datasetInfo.sha256,
    ...(everySteps === undefined ? {} : { evaluate: { everySteps, evaluations } }),
    runId,
    term,
    phases: planPhases(recipeOf(settings)),
    networks,
    joinTimeoutMs,
    workerTimeoutMs,
    stopTimeoutMs,
    gridSamples: 4,
    allowMixedNumerics: false,
    lending: {
      // One worker is lent the model by default.
      topology: isMesh ? (settings.workersWanted === 1 ? 'auto' : 'mesh') : 'star',
      prefersStar: false,
      sharesMemory: false,
      // The networks are small: slices have segments all the same.
      segmentBytes: 64,
      modelSegmentBytes: 256,
    },
    backends: ['faster', usualBackend, 'slower'],
    workerCommand: 'worker',
  };
}

/** Metrics of the coordinator, one object for all simulated worlds: nobody reads them. */
const metrics = createMetrics({
  recipe: { name: recipe.name, networks, phases: phases.map(({ name }) => name) },
  runId,
  version: '0',
  seed: 1,
  processMetrics: false,
  nowMs: () => 0,
});
const nothing = (): void => {};

const noProgress: Progress = { update: nothing, wrap: (write) => write, stop: nothing };
export const silentLog: Logger = { debug: nothing, info: nothing, warn: nothing, error: nothing };
