/**
 * One life of a coordinator: starts everything around the runtime, waits for the end of the run,
 * and stops everything again.
 */
import { hostname } from 'node:os';
import { join } from 'node:path';
import { findOutputKind } from '@lockstep/outputs';
import {
  backgroundClock,
  type Clock,
  commandFor,
  createCarriers,
  createThreads,
  durationMs,
  evaluationName,
  exists,
  findLauncher,
  isLoopback,
  leastSegmentBytes,
  leavesHost,
  listen,
  type ListenOptions,
  listenWithKeys,
  makeDirectory,
  modelSegmentBytes,
  shellWord,
  type Stop,
  systemClock,
  threadsBeside,
  version,
  wildcards,
  type ZmqServer,
} from '@lockstep/shared';
import { type Options, defaultPreviews } from '../options/option-table.ts';
import { announce } from '../reporting/announce.ts';
import type { Console } from '../reporting/console.ts';
import { describeRun } from '../reporting/describe-run.ts';
import { createGpuAdvice } from '../reporting/gpu-advice.ts';
import type { EarlyHealth } from '../reporting/http/early-health.ts';
import { createLastScrape } from '../reporting/http/last-scrape.ts';
import { createRoutes } from '../reporting/http/routes.ts';
import { type HttpServer, startHttpServer } from '../reporting/http/server.ts';
import { createLivePage } from '../reporting/live/live-page.ts';
import { createMetrics } from '../reporting/metrics/metrics.ts';
import { createNetworkAdvice } from '../reporting/network-advice.ts';
import { statusOf } from '../reporting/status.ts';
import { targetsOf } from '../reporting/targets.ts';
import { createTensorBoardWriter } from '../reporting/tensorboard/writer.ts';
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
import type { Start, State } from '../training/core/state.ts';
import { epsilonAfter } from '../training/privacy/spent.ts';
import type { Runtime } from '../training/runtime.ts';
import { conclude } from './conclude.ts';
import { OtherDevices } from './expected-devices.ts';
import type { RunKeys } from './keys/run-keys.ts';
import {
  type Devices,
  planLocalWorkers,
  reachableLocally,
} from './local-workers/plan-local-workers.ts';
import { type LocalWorkers, startLocalWorkers } from './local-workers/processes.ts';
import type { ScriptRun } from './script-run.ts';
import { serve, type RunServices, startOf } from './serve.ts';
import { timeoutsOf } from './timeouts.ts';

export interface SessionOptions extends Console {
  readonly options: Options;
  readonly prepared: PreparedRun;
  readonly run: OpenRun;
  readonly devices: Devices;
  readonly best?: Best | undefined;
  readonly watch?: CollapseWatch | undefined;
  /** Keys that say which workers may connect; undefined if workers need none. */
  readonly keys: RunKeys | undefined;
  /**
   * The token that readers of the HTTP port need (live page, metrics); undefined if everybody may
   * read it.
   */
  readonly metricsToken: string | undefined;
  /** Resolves when a person or a scheduler asks to stop the run. */
  readonly stop: Promise<Omit<Stop, 'code'>>;
  readonly isOneJob?: Plan['isOneJob'] | undefined;
  readonly guessedDevices: Plan['guessedDevices'];
  readonly onStep?: ((step: TrainingStep) => void) | undefined;
  readonly script?: ScriptRun | undefined;
  /** Holds the HTTP port until the run is ready to serve it. */
  readonly earlyHealth?: EarlyHealth | undefined;
}

const workerGraceMs = 800;

const isInBackground = ({ script }: SessionOptions): boolean => script?.whenNeeded !== undefined;
const clockOf = (session: SessionOptions): Clock =>
  isInBackground(session) ? backgroundClock : systemClock;

/** Functions that stop the servers, locks and local workers of a run, the last one first. */
type Ends = (() => unknown)[];

/**
 * Trains a run until it ends. Resolves with its summary, or with undefined if it was stopped.
 * Throws `OtherDevices`.
 */
export async function runSession(session: SessionOptions): Promise<Summary | undefined> {
  const { options, prepared, run, keys, best, watch, log } = session;
  const { directory } = run;
  const endpointLock = await acquireLock('endpoint', options.bind);
  const ends: Ends = [endpointLock.release];
  let reporting: Reporting | undefined;
  let served: RunServices | undefined;
  let localWorkers: LocalWorkers | undefined;
  try {
    const transport = await bind(session, (reason) =>
      reporting?.metrics.instruments.handshakeRefusals.inc({ reason }),
    );
    ends.push(
      async () => transport.close(0),
      async () => keys?.close(),
    );
    const { endpoint } = transport;
    const { plan, start, previewer } = await planOf(session, endpoint, () => served);
    reporting = await startReporting(session, plan, start.cursor.step, () => served, ends);
    const { http, metrics, progress, sinks } = reporting;
    const { dataset, heldOut } = prepared;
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
    localWorkers = await startWorkers(session, endpoint, runtime);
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
  session.script?.announce(http.link());
}

/** Returns what `serve` takes from the session: the run's files, its data, and what flags choose. */
function servingOptions(session: SessionOptions, plan: Plan) {
  const { options, prepared, run, best, watch, script, log } = session;
  const { recipe, dataset, heldOut } = prepared;
  const clock = clockOf(session);
  return {
    ...run,
    recipe,
    dataset,
    heldOut,
    best,
    watch,
    driver: script?.driver,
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

type Reporting = Awaited<ReturnType<typeof startReporting>>;

/**
 * Starts what shows people and programs how the run is going: live page, metrics, progress and
 * TensorBoard's files.
 */
async function startReporting(
  session: SessionOptions,
  plan: Plan,
  step: number,
  served: () => RunServices | undefined,
  ends: Ends,
) {
  const { options, prepared, run, log } = session;
  const { directory } = run;
  const { recipe } = prepared;
  const { nowMs } = systemClock;
  const about = {
    name: recipe.name,
    networks: plan.networks,
    phases: plan.phases.map(({ name }) => name),
  };
  const metrics = createMetrics({
    recipe: about,
    runId: plan.runId,
    version,
    seed: options.seed,
    nowMs,
  });
  metrics.planned({
    term: plan.term,
    step,
    steps: plan.totalSteps,
    workersWanted: plan.workersWanted,
  });
  if (plan.run.privacy !== undefined) {
    metrics.instruments.privacyEpsilon.set({ kind: 'budget' }, plan.run.privacy.epsilon);
    metrics.instruments.privacyEpsilon.set({ kind: 'spent' }, epsilonAfter(plan)!(step));
  }
  const progress = session.startProgress({ step, nowMs: nowMs() });
  ends.push(() => progress.stop());
  const { registry, workerLabel } = metrics;
  const state = (): State | undefined => served()?.runtime.state;
  const workerSources = {
    standing: (worker: string) => served()?.recorder.standing(worker),
    workerLabel,
    nowMs,
  };
  const status = () => statusOf(plan, recipe.name, state(), workerSources);
  const targets = (asked: string | undefined) => targetsOf(plan, http, state(), workerLabel, asked);
  const live = createLivePage({
    directory,
    recipe,
    status,
    workerTimes: () => served()?.recorder,
    log,
  });
  const lastScrape = createLastScrape();
  await session.earlyHealth?.close();
  const http: HttpServer = await startHttpServer({
    host: options.metricsHost,
    port: options.metricsPort,
    publicUrl: options.metricsUrl,
    token: session.metricsToken,
    linkUsed: (link) => log.info(`Live page for another browser at ${link}`),
    routes: {
      ...createRoutes({ runId: plan.runId, registry, lastScrape, status, targets, nowMs }),
      ...live.routes,
    },
    warn: log.warn,
    isInBackground: isInBackground(session),
  });
  ends.push(http.close, lastScrape.wait, live.end);
  const sinks = [live.stats, ...createSinks(session, plan, step)];
  return { metrics, progress, http, sinks };
}

/** Creates the sinks that need no server: advice, TensorBoard's files, and a program's steps. */
function createSinks(
  { options, prepared: { dataset }, run: { directory }, onStep, log }: SessionOptions,
  plan: Plan,
  step: number,
) {
  const tensorboard = {
    directory: join(directory.path, 'tensorboard'),
    term: plan.term,
    step,
    log,
  };
  return [
    createGpuAdvice(plan.run, log),
    createNetworkAdvice(plan, hostname(), log),
    ...(options.tensorboard ? [createTensorBoardWriter(tensorboard)] : []),
    ...(onStep === undefined
      ? []
      : [createTrainingSteps({ plan, samples: dataset.count, emit: onStep })]),
  ];
}

async function bind(
  { options, keys, script, log }: SessionOptions,
  refused: NonNullable<ListenOptions['refused']>,
): Promise<ZmqServer> {
  if (keys === undefined) return listen(options.bind, { refused, whenNeeded: script?.whenNeeded });
  const transport = await listenWithKeys(options.bind, {
    keys: keys.server,
    encryption: options.encrypt,
    refused,
  });
  // ZeroMQ cannot break one connection alone. If this fails, no worker can join any more.
  const dropAll = () =>
    transport
      .dropAll()
      .catch((error: Error) => log.error(`Workers cannot connect any more: ${error.message}`));
  keys.watch(() => void dropAll());
  return transport;
}

/**
 * The plan of the run, and where training starts in it. Writes the new term to disk, since no
 * worker may see it before.
 */
async function planOf(
  {
    options,
    prepared,
    run,
    devices,
    guessedDevices,
    isOneJob = false,
    script,
    log,
  }: SessionOptions,
  endpoint: string,
  served: () => RunServices | undefined,
) {
  const { recipe, heldOut } = prepared;
  const { recipeFile, evaluateEvery } = prepared.plan;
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
  const reachable = endpoint.replace(/^tcp:\/\/(\*|0\.0\.0\.0|\[::\])(?=:)/, 'tcp://THIS-HOST');
  const flags = `${options.keys === undefined ? '' : ' --key FILE'}${recipeFile === undefined ? '' : ` --recipe ${shellWord(recipeFile)}`}`;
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
    workersWanted: devices.workers,
    // An audit compares two workers' answers.
    minWorkers: Math.max(options.minWorkers, options.audit > 0 ? 2 : 1),
    ...timeoutsOf(options, prepared.plan.run),
    checkpointEverySteps: typeof checkpointEvery === 'number' ? checkpointEvery : 0,
    checkpointEveryMs:
      typeof checkpointEvery === 'number' ? undefined : durationMs(checkpointEvery),
    ...(options.gridEvery === undefined ? defaultPreviews : { gridEverySteps: options.gridEvery }),
    gridSamples: count,
    ...(writing && { writing }),
    ...(evaluations === undefined ? {} : { evaluate: { everySteps: evaluateEvery, evaluations } }),
    lending: {
      topology: options.topology,
      prefersStar: recipe.topology === 'star',
      sharesMemory: options.carrier !== 'inline',
      segmentBytes: leastSegmentBytes(options.wire),
      modelSegmentBytes,
      wildcard: wildcards.find((host) => endpoint.startsWith(`tcp://${host}:`)),
      isOpen: leavesHost(options.bind),
    },
    guessedDevices,
    allowMixedNumerics: options.allowMixedNumerics,
    auditRate: options.audit,
    workerCommand: options.spawn
      ? undefined
      : `${commandFor('worker')} --connect ${reachable}${flags}`,
    isOneJob,
  };
  const hasPreview = async (step: number): Promise<boolean> =>
    previewer !== undefined && exists(join(directory.path, previewPath(step, previewer.format)));
  const start = await startOf(plan, checkpoint, hasPreview, directory);
  return {
    ...(script === undefined ? { plan, start } : drivenBy(script, plan, start, served)),
    previewer,
  };
}

/** The plan and the start of a run that a program drives. Its workers end with it. */
function drivenBy(
  script: ScriptRun,
  planned: Plan,
  start: Start,
  served: () => RunServices | undefined,
): { plan: Plan; start: Start } {
  const plan = {
    ...planned,
    isDriven: true,
    isOneJob: true,
    get totalSteps() {
      return script.expectedSteps();
    },
    // Orders change the batch.
    get run() {
      return (served()?.runtime.state.plan ?? planned).run;
    },
  };
  const cursor = { ...start.cursor, round: script.firstRound };
  return { plan, start: { ...start, cursor } };
}

async function startWorkers(
  session: SessionOptions,
  endpoint: string,
  runtime: Runtime,
): Promise<LocalWorkers | undefined> {
  const { options, prepared, run, devices, keys, log } = session;
  if (!options.spawn) return undefined;
  const logDirectory = join(run.directory.path, 'workers');
  await makeDirectory(logDirectory);
  const spawning = {
    ...options,
    endpoint: reachableLocally(endpoint),
    recipeFile: prepared.plan.recipeFile,
    key: keys?.spawned,
  };
  return startLocalWorkers({
    workers: planLocalWorkers(spawning, devices),
    launcher: await findLauncher(),
    logDirectory,
    logLine: log.warn,
    gaveUp(failure) {
      session.script?.lostWorkers();
      runtime.spawnGaveUp(failure);
    },
    gaveUpOne: (failure) => runtime.emit({ type: 'worker-given-up', ...failure }),
    clock: clockOf(session),
    isInBackground: isInBackground(session),
  });
}
