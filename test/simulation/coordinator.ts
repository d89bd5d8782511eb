/**
 * A simulated coordinator process, from its options to its end: `runTraining`, as the command has
 * it, or a pool of workers. Only its two ports are the world's.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import {
  dataInputsOf,
  defaultsOf,
  LockstepError,
  type ServerTransport,
  type Stop,
} from '@lockstep/shared';
import { withCleanups } from '../../packages/coordinator/src/machine/cleanups.ts';
import { optionTable } from '../../packages/coordinator/src/options/option-table.ts';
import { placeWorkers } from '../../packages/coordinator/src/planning/placement/place-workers.ts';
import { readRequest } from '../../packages/coordinator/src/planning/request.ts';
import type { Callback } from '../../packages/coordinator/src/reporting/callback.ts';
import { createConsole } from '../../packages/coordinator/src/reporting/console.ts';
import type { Routes } from '../../packages/coordinator/src/reporting/http/routes.ts';
import { createLogFile } from '../../packages/coordinator/src/reporting/log-file.ts';
import type { RunEvent } from '../../packages/coordinator/src/reporting/run-events.ts';
import { createHost, readAccess } from '../../packages/coordinator/src/session/host.ts';
import type { Job } from '../../packages/coordinator/src/session/job.ts';
import { createPoolJob } from '../../packages/coordinator/src/session/pool/pool-job.ts';
import type { TrainingProgram } from '../../packages/coordinator/src/session/program.ts';
import { commandLineOf, streamTo } from '../../packages/coordinator/src/session/run-in-program.ts';
import { openSession } from '../../packages/coordinator/src/session/session.ts';
import { runTraining } from '../../packages/coordinator/src/session/train.ts';
import { checkpointRequestName } from '../../packages/coordinator/src/storage/run/checkpoint-request.ts';
import type { Plan } from '../../packages/coordinator/src/training/core/plan.ts';
import { createResidentBatches } from '../../packages/coordinator/src/training/data/batches.ts';
import { WorkerPool } from '../../packages/coordinator/src/training/worker-pool.ts';
import { checkGenerated, checkRequest } from './check-files.ts';
import { checkOutcome, checkScrape, checkShares, checkSpeed } from './check-metrics.ts';
import { checkProgressLine, checkRoutes } from './check-status.ts';
import type { Process } from './clock.ts';
import { createLedger, type Ledger } from './ledger.ts';
import { dataPath, dataset, recipePath, runPath } from './training.ts';
import { keptCheckpoints, type Settings, type World } from './world.ts';

/** Time-outs of a run, as the programs have them when nothing else is said. */
export const joinTimeoutMs = 600_000;
export const workerTimeoutMs = 120_000;
export const stopTimeoutMs = 25_000;

interface Life {
  readonly world: World;
  readonly process: Process;
  readonly stop: Promise<Stop>;
  readonly onEvent: (event: RunEvent) => void;
}

/** Reason for which a coordinator's process ends. `done`: the run is complete, and safe on disk. */
export type End = 'done' | LockstepError['code'];

export async function runCoordinator(life: Life): Promise<End> {
  const { world, process } = life;
  const ledger = createLedger(world, process);
  const program = createProgram(life, ledger);
  try {
    return await (world.settings.isPool
      ? drivePool(world, program)
      : train(world, program, ledger));
  } catch (error) {
    if (!(error instanceof LockstepError)) throw error;
    program.log.error(error.message);
    return error.code;
  } finally {
    program.logFile.close();
  }
}

function optionsOf({ run, earlyStopping, checkpointEveryMs, ...settings }: Settings) {
  const { workersWanted: workers, minWorkers, evaluateEverySteps } = settings;
  return {
    recipe: recipePath,
    settings: { lazy: run.hasLazyPhases },
    data: dataPath,
    seed: run.seed,
    batchSize: run.batchSize,
    shards: run.shardCount,
    onNonfinite: run.onNonfinite,
    wire: run.wire,
    steps: earlyStopping?.plannedSteps ?? settings.totalSteps,
    ...(earlyStopping && { keepBest: 'held/score:min', patience: earlyStopping.patience }),
    workers,
    minWorkers,
    audit: settings.auditRate,
    // One worker is lent the model by default.
    topology: settings.isMesh ? (workers === 1 ? 'auto' : 'mesh') : 'star',
    // Of two times, the shorter one counts.
    checkpointEvery: checkpointEveryMs === undefined ? settings.checkpointEverySteps : '5m',
    checkpointWithin: (checkpointEveryMs ?? 0) / 1000,
    keep: keptCheckpoints,
    gridEvery: settings.gridEverySteps,
    ...(evaluateEverySteps !== undefined && { evaluateEvery: evaluateEverySteps }),
  } as const;
}

/** The simulated network has no handshakes, and the default keys would be on the real disk. */
const withoutKeys = { insecure: true };

/** Checks that the options, or on a resume those of config.json, have reached the state machine. */
function checkPlan({ settings }: World, plan: Plan): void {
  const { workersWanted, minWorkers, auditRate, checkpointEverySteps, checkpointEveryMs } =
    settings;
  const expected = {
    workersWanted,
    minWorkers,
    auditRate,
    allowMixedNumerics: false,
    joinTimeoutMs,
    workerTimeoutMs,
    stopTimeoutMs,
    ...(!settings.isPool && { checkpointEverySteps, checkpointEveryMs }),
  };
  for (const [name, value] of Object.entries(expected))
    assert.equal(plan[name as keyof Plan], value, `the plan has another ${name} than ${value}`);
}

/** A supervisor repeats the first command. A person leaves its options to config.json. */
async function train(world: World, program: TrainingProgram, ledger: Ledger): Promise<End> {
  const { coordinator, settings, random } = world;
  const options = coordinator.term > 0 && random.chance(50) ? {} : optionsOf(settings);
  const request = await readRequest(
    commandLineOf({ ...options, runDir: runPath, resume: true, ...withoutKeys }),
  );
  const summary = await runTraining(request, program);
  checkOutcome(ledger, summary === undefined ? 'stopped' : 'completed');
  if (summary === undefined) return 'stopped';
  checkSpeed(world, ledger, summary);
  checkShares(world, ledger, summary);
  checkRequest(world);
  return 'done';
}

/** Does what `coordinator checkpoint` does. */
export function requestCheckpoint({ coordinator, system: { files, disk } }: World): void {
  if (coordinator.state !== undefined && disk.failure === undefined)
    files.writeFileSync(join(runPath, checkpointRequestName), '');
}

/** A script that has a pool train two steps at a time, and closes it after the last. */
async function drivePool(world: World, program: TrainingProgram): Promise<End> {
  const { settings, reference, coordinator, system } = world;
  const { recipe } = reference;
  const { totalSteps } = settings;
  const { log, logFile } = program;
  const run = { ...reference.settings, onNonfinite: settings.run.onNonfinite };
  const { workers, minWorkers, audit, topology, wire, seed } = optionsOf(settings);
  const options = {
    ...defaultsOf(optionTable),
    ...withoutKeys,
    workers,
    minWorkers,
    audit,
    topology,
    wire,
    seed,
  };
  const watched = { path: runPath, logFile, samples: dataset.count, onBegin() {} };
  const first = { recipe, run };
  const setup = { options, runId: 'pool', first, recipeFile: undefined, watched };
  const workload = {
    recipeFile: undefined,
    run,
    weights: [],
    past: { checkpoint: undefined, config: undefined },
  };
  // A step of this recipe reads two batches, and a request has room for one.
  const inputs = recipe.phases.map((phase) => dataInputsOf(recipe, phase));
  const batches = createResidentBatches(inputs, dataset, run);
  system.files.rmSync(runPath, { force: true });
  let ended!: Promise<End>;
  const pool = new WorkerPool(first, (driver, signal) => {
    return (ended = withCleanups(async (cleanups) => {
      const placement = await placeWorkers(options, workload, log, cleanups);
      const job = createPoolJob(setup, placement, { ...driver, batches }, log);
      // Its workers outlive it here, and tell its lives apart by their terms.
      const open: Job['open'] = async (...given) => {
        const opened = await job.open(...given);
        return {
          ...opened,
          plan: { ...opened.plan, term: coordinator.term + 1, dataSha256: '0'.repeat(64) },
        };
      };
      const host = createHost(placement, await readAccess(options, log), program);
      const session = await openSession({ ...job, open }, host, program.callbacks!);
      cleanups.defer(session.close);
      void program.stop.then(session.runtime.stop);
      signal.addEventListener('abort', () =>
        session.runtime.stop({ reason: 'the script has ended' }),
      );
      const { outcome, code } = await session.ended;
      await session.recording!.directory.flush();
      await session.close(outcome);
      return code ?? 'stopped';
    }));
  });
  try {
    while (pool.steps < totalSteps)
      await pool.train(
        { batches: Array(Math.min(2, totalSteps - pool.steps)), bytes: 0 },
        () => {},
      );
  } catch {
    return ended;
  }
  await pool.close();
  await ended;
  return 'done';
}

function createProgram(life: Life, ledger: Ledger): TrainingProgram {
  const { world, process, stop } = life;
  const { trace, network, random } = world;
  const logFile = createLogFile();
  // Lines have the time of day, so they stay out of the trace's hash.
  const output = streamTo((line) => trace.note(() => `log: ${line}`, new Uint8Array()));
  const fail = (error: unknown): void => void (world.failure ??= error);
  let routes: Routes | undefined;
  let [isScrapeDue, isClosing] = [false, false];
  /** Has Prometheus come after a while, if the port is still open. Sooner, it would get the same text. */
  function scrapeAfter(delayMs: number): void {
    if (isScrapeDue) return;
    isScrapeDue = true;
    process.clock.after(250 + delayMs, () => {
      isScrapeDue = false;
      if (routes === undefined) return;
      checkScrape(world, ledger, routes).catch(fail);
      if (isClosing) scrapeAfter(2000);
    });
  }
  const watcher: Callback = {
    onStart({ plan }) {
      checkPlan(world, plan);
      // The networks are small: slices and the model have segments all the same.
      Object.assign(plan.lending!, { segmentBytes: 64, modelSegmentBytes: 256 });
    },
    onEvent(event) {
      try {
        life.onEvent(event);
        ledger.note(event);
        if (event.do === 'save-grid') checkGenerated(world, event);
      } catch (error) {
        fail(error);
      }
      if (event.do === 'record' && routes !== undefined && world.coordinator.state !== undefined)
        checkRoutes(world, routes).catch(fail);
      const isNews = event.do === 'record' || event.do === 'report-step';
      if (isNews && random.chance(ledger.scrapes === 0 ? 30 : 4)) scrapeAfter(random.below(100));
    },
    onClose() {
      isClosing = true;
      scrapeAfter(0);
    },
  };
  const { log, startProgress } = createConsole('info', logFile, output);
  return {
    log,
    startProgress(start) {
      const progress = startProgress(start);
      const update: typeof progress.update = (next, nowMs) =>
        progress.update(() => {
          const view = next();
          checkProgressLine(world, view);
          return view;
        }, nowMs);
      return { ...progress, update };
    },
    logFile,
    stop,
    callbacks: [watcher],
    listenForWorkers: async () => counting(await network.listen(process), ledger),
    async startHttpServer(options) {
      ({ routes } = options);
      const { host, port } = options;
      const url = `http://${host}:${port}`;
      return { url, link: () => url, host, port, close: async () => void (routes = undefined) };
    },
  };
}

/** Counts the bytes of all messages, as a network card does. */
function counting(transport: ServerTransport, { count }: Ledger): ServerTransport {
  const note = (direction: string, frames: readonly Uint8Array[]): void => {
    const bytes = frames.reduce((sum, { length }) => sum + length, 0);
    count('transferred_bytes_total', { carrier: 'inline', direction }, bytes);
  };
  return {
    ...transport,
    send: (peer, frames) => (note('sent', frames), transport.send(peer, frames)),
    serve: (events) =>
      transport.serve({
        ...events,
        message: (peer, frames) => (note('received', frames), events.message(peer, frames)),
      }),
  };
}
