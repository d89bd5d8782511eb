/**
 * A simulated coordinator process, from start to end: the real runtime, recorder and checkpoint
 * writer on a simulated disk, network and clock.
 */
import type { Previewer } from '@lockstep/outputs';
import { type Carriers, LockstepError, type Logger, type RunSettings } from '@lockstep/shared';
import { createResidentBatches } from '../../packages/coordinator/src/training/data/batches.ts';
import { createResidentHeldOut } from '../../packages/coordinator/src/training/data/held-out.ts';
import type { Plan } from '../../packages/coordinator/src/training/core/plan.ts';
import type { Fact } from '../../packages/coordinator/src/reporting/fact.ts';
import { createMetrics } from '../../packages/coordinator/src/reporting/metrics/metrics.ts';
import type { Progress } from '../../packages/coordinator/src/reporting/progress.ts';
import type { Ending, Runtime } from '../../packages/coordinator/src/training/runtime.ts';
import { serve, startOf } from '../../packages/coordinator/src/session/serve.ts';
import type { Process } from './clock.ts';
import { type MountedDisk, openDirectory, openStore, readLatest } from './disk.ts';
import type { SimulatedNetwork } from './network.ts';
import {
  dataInputs,
  dataset,
  evaluationInputs,
  datasetInfo,
  networks,
  phases,
  recipe,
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
    return await run(options);
  } catch (error) {
    if (error instanceof LockstepError) return error.code;
    throw error;
  }
}

async function run(options: CoordinatorOptions): Promise<End> {
  const { settings, process, disk, network } = options;
  const store = openStore(disk);
  const checkpoint = await readLatest(disk);
  const directory = await openDirectory(disk, checkpoint?.cursor.step ?? 0, options.recorded);
  const evaluations = settings.evaluateEverySteps === undefined ? 0 : evaluationInputs.length;
  if (
    checkpoint !== undefined &&
    checkpoint.cursor.step >= settings.totalSteps &&
    directory.evaluated.length >= evaluations
  )
    return 'done';
  const transport = await network.listen(process);
  try {
    const plan = planOf(settings, await directory.recordStart({}));
    const hasGrid = async (step: number): Promise<boolean> => disk.disk.grids.has(step);
    const start = await startOf(plan, checkpoint, hasGrid, directory);
    const batches = createResidentBatches(dataInputs, dataset, settings.run);
    const heldOut = createResidentHeldOut(
      evaluationInputs,
      [dataset, dataset],
      settings.run.batchSize,
    );
    const parts = {
      plan,
      start,
      recipe,
      learningRate: undefined,
      dataset: datasetInfo,
      previewer,
      batches,
      heldOut,
      checkpoint,
      directory,
      store,
      transport,
    };
    const emit = (fact: Fact): void => {
      if (fact.do === 'time-round') options.committed(served.runtime);
      if (fact.do === 'write-off') options.wentBack(fact.cursor.round);
    };
    const told = { metrics, progress: noProgress, sinks: [{ emit }], log: silentLog };
    const served = serve({
      ...parts,
      ...told,
      carriers: options.carriers,
      computesWith: nothing,
      clock: process.clock,
    });
    options.started(served.runtime, start.cursor.round);
    const { outcome, code } = await served.runtime.ended;
    await served.recorder.settled();
    const failure = await served.checkpoints.settled();
    await directory.flush();
    if (failure !== undefined) throw failure;
    return outcome === 'completed' ? 'done' : (code ?? outcome);
  } finally {
    await transport.close(0);
  }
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
    phases,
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
