/**
 * One life of a coordinator: starts everything around the runtime, waits for the end of the run,
 * and stops everything again.
 */
import { join } from 'node:path';
import { findOutputKind } from '@lockstep/outputs';
import {
  createCarriers,
  createThreads,
  durationMs,
  evaluationName,
  exists,
  isLoopback,
  type Stop,
  qualityIndex,
  systemClock,
  threadsBeside,
  version,
} from '@lockstep/shared';
import { defaultPreviews } from '../options/option-table.ts';
import { announce } from '../reporting/announce.ts';
import { describeRun } from '../reporting/describe-run.ts';
import type { HttpServer } from '../reporting/http/server.ts';
import { createTrace } from '../reporting/trace/trace.ts';
import { createTrainingSteps, type TrainingStep } from '../reporting/training-steps.ts';
import { acquireLock } from '../storage/disk/lock.ts';
import type { Best } from '../storage/run/best.ts';
import type { CollapseWatch } from '../storage/run/collapse.ts';
import { specForWorkers } from '../setup/data-decisions.ts';
import type { OpenRun } from '../setup/open-run.ts';
import type { PreparedRun } from '../setup/plan.ts';
import { previewPath } from '../storage/run/run-directory.ts';
import type { Summary } from '../storage/run/summary.ts';
import type { Plan } from '../training/core/plan.ts';
import { conclude } from './conclude.ts';
import { OtherDevices } from './expected-devices.ts';
import type { RunKeys } from './keys/run-keys.ts';
import { listenForWorkers } from './listen-for-workers.ts';
import type { Devices } from './local-workers/plan-local-workers.ts';
import type { LocalWorkers } from './local-workers/processes.ts';
import { spawnWorkers, workerGraceMs } from './local-workers/spawn-workers.ts';
import { planWorkers } from './plan-workers.ts';
import { serve, type RunServices, startOf } from './serve.ts';
import {
  type Ends,
  type Reporting,
  type ReportingOptions,
  startReporting,
} from './start-reporting.ts';

export interface SessionOptions extends Omit<
  ReportingOptions,
  'recipe' | 'directory' | 'isInBackground'
> {
  readonly prepared: PreparedRun;
  readonly run: OpenRun;
  readonly devices: Devices;
  readonly best?: Best | undefined;
  readonly watch?: CollapseWatch | undefined;
  /** Keys that say which workers may connect; undefined if workers need none. */
  readonly keys: RunKeys | undefined;
  /** Resolves when a person or a scheduler asks to stop the run. */
  readonly stop: Promise<Omit<Stop, 'code'>>;
  readonly isOneJob?: Plan['isOneJob'] | undefined;
  readonly guessedDevices: Plan['guessedDevices'];
  readonly onStep?: ((step: TrainingStep) => void) | undefined;
}

/**
 * Trains a run until it ends. Resolves with its summary, or with undefined if it was stopped.
 * Throws `OtherDevices`.
 */
export async function runSession(session: SessionOptions): Promise<Summary | undefined> {
  const { options, prepared, run, keys, best, watch, onStep, log } = session;
  const { directory } = run;
  const endpointLock = await acquireLock('endpoint', options.bind);
  const ends: Ends = [endpointLock.release];
  let reporting: Reporting | undefined;
  let served: RunServices | undefined;
  let localWorkers: LocalWorkers | undefined;
  try {
    const transport = await listenForWorkers(session, (reason) =>
      reporting?.metrics.instruments.handshakeRefusals.inc({ reason }),
    );
    ends.push(
      async () => transport.close(0),
      async () => keys?.close(),
    );
    const { endpoint } = transport;
    const { plan, start, previewer } = await planOf(session, endpoint);
    const reported = { ...session, recipe: prepared.recipe, directory };
    reporting = await startReporting(reported, plan, start.cursor.step, () => served, ends);
    const { http, metrics, progress, sinks } = reporting;
    const { dataset, heldOut } = prepared;
    if (onStep) sinks.push(createTrainingSteps({ plan, samples: dataset.count, emit: onStep }));
    const batches = dataset.batches(plan, prepared.key?.sampler);
    await Promise.all([
      batches.until(start.cursor),
      start.evaluation && heldOut!.until(start.evaluation),
    ]);
    announceSession(session, endpoint, http);
    await run.begun();
    served = serve({
      ...servingOptions(session, plan),
      plan,
      start,
      batches,
      transport,
      previewer,
      metrics,
      progress,
      sinks,
      participants: (workers) => localWorkers?.watch(workers.values()),
    });
    const { runtime } = served;
    const { recipeFile } = prepared.plan;
    const logDirectory = join(directory.path, 'workers');
    const spawning = { ...session, recipeFile, logDirectory, clock: systemClock };
    localWorkers = await spawnWorkers(spawning, endpoint, runtime);
    ends.push(async () => localWorkers?.stop(0));
    void session.stop.then(runtime.stop);
    const ending = await Promise.race([
      runtime.ended,
      run.lost.then((error) => Promise.reject(error)),
    ]);
    progress.stop();
    if (ending.replanFor !== undefined)
      throw new OtherDevices(ending.reason, ending.replanFor, {
        bind: endpoint,
        metricsPort: http.port,
      });
    await localWorkers?.stop(workerGraceMs);
    const summary = await conclude({
      ending,
      ...served,
      best,
      watch,
      directory,
      prepared,
      options,
      log,
    });
    metrics.endsAs(summary === undefined ? 'stopped' : 'completed');
    return summary;
  } catch (error) {
    if (!(error instanceof OtherDevices)) reporting?.metrics.endsAs('failed');
    throw error;
  } finally {
    for (const end of ends.toReversed()) await end();
  }
}

/** Says where the run listens, and where its live page is. */
function announceSession(session: SessionOptions, endpoint: string, http: HttpServer): void {
  const { options, prepared, run, keys, log } = session;
  const isOpenToRead = session.metricsToken === undefined && !isLoopback(http.host);
  announce({
    endpoint,
    url: http.url,
    link: http.link(),
    isOpenToRead,
    hasKeys: keys !== undefined,
    options,
    prepared,
    run,
    log,
  });
}

/** Returns what `serve` takes from the session: the run's files, its data, and what flags choose. */
function servingOptions(session: SessionOptions, plan: Plan) {
  const { options, prepared, run, best, watch, log } = session;
  const { recipe, dataset, heldOut } = prepared;
  const clock = systemClock;
  return {
    ...run,
    recipe,
    dataset,
    heldOut,
    best,
    watch,
    clock,
    log,
    carriers: createCarriers(options.carrier),
    // All cores: local workers wait while the weights are updated.
    threads: createThreads({ count: () => options.threads ?? threadsBeside(0), warn: log.warn }),
    learningRate: options.learningRate,
    trace: options.trace
      ? createTrace({ plan, directory: run.directory.path, clock, log })
      : undefined,
  };
}

/**
 * The plan of the run, and where training starts in it. Writes the new term to disk, since no
 * worker may see it before.
 */
async function planOf(
  { options, prepared, run, devices, guessedDevices, isOneJob = false, log }: SessionOptions,
  endpoint: string,
) {
  const { recipe, heldOut } = prepared;
  const { evaluateEvery } = prepared.plan;
  const { directory, checkpoint, runId } = run;
  const { checkpointEvery } = options;
  const previewer = await findOutputKind(recipe)?.createPreviewer(
    describeRun(prepared, directory.path),
    log,
  );
  const { count = 0, writing } = previewer?.request ?? {};
  const evaluations = heldOut?.counts.map((samples, index) => ({
    name: evaluationName(recipe, index),
    samples,
  }));
  const plan: Plan = {
    runId,
    term: await directory.recordStart({
      version,
      pid: process.pid,
      step: checkpoint?.cursor.step ?? 0,
      runId,
    }),
    run: prepared.plan.run,
    dataSha256: prepared.dataset.filesSha256,
    dataSpec: specForWorkers(prepared.plan.dataDecisions),
    phases: prepared.plan.phases,
    networks: Object.keys(recipe.networks),
    totalSteps: prepared.plan.totalSteps,
    ...planWorkers(options, { ...prepared.plan, recipe }, devices.workers, endpoint),
    checkpointEverySteps: typeof checkpointEvery === 'number' ? checkpointEvery : 0,
    checkpointEveryMs:
      typeof checkpointEvery === 'number' ? undefined : durationMs(checkpointEvery),
    ...(options.gridEvery === undefined ? defaultPreviews : { gridEverySteps: options.gridEvery }),
    gridSamples: count,
    ...(writing && { writing }),
    ...(evaluations === undefined ? {} : { evaluate: { everySteps: evaluateEvery, evaluations } }),
    guessedDevices,
    isOneJob,
  };
  const hasPreview = async (step: number): Promise<boolean> =>
    previewer !== undefined && exists(join(directory.path, previewPath(step, previewer.format)));
  // The scores of the weights of --init-from show later whether training has ruined them.
  const scoresStart = options.initFrom !== undefined && prepared.plan.qualityImages > 0;
  const initialEvaluation = scoresStart ? qualityIndex(recipe) : undefined;
  const start = await startOf(plan, checkpoint, hasPreview, directory, initialEvaluation);
  return { plan, start, previewer };
}
