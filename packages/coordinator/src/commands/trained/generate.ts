/**
 * Generates samples with a trained model on a local worker, as the last preview of a run that is
 * otherwise finished.
 */
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { GenerateRequest, GenerateResult } from '@lockstep/outputs';
import {
  atOnce,
  createCarriers,
  findLauncher,
  listen,
  LockstepError,
  type Log,
  type LogLevel,
  ready,
  removeDirectory,
  systemClock,
} from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import { sinkOf } from '../../reporting/fact.ts';
import { chooseBackend } from '../../session/local-workers/backend-check.ts';
import { findDevices, planLocalWorkers } from '../../session/local-workers/plan-local-workers.ts';
import { type LocalWorkers, startLocalWorkers } from '../../session/local-workers/processes.ts';
import { startOf } from '../../session/serve.ts';
import { checkpointManifests } from '../../storage/checkpoint/header.ts';
import { createModel } from '../../training/arithmetic/model.ts';
import type { Plan } from '../../training/core/plan.ts';
import { Runtime, type RuntimeOptions } from '../../training/runtime.ts';
import { createProgressLog } from './progress-log.ts';
import type { TrainedRun } from './trained-run.ts';

export interface GenerateSettings {
  readonly backend: Options['backend'];
  readonly log: Log;
  readonly logLevel: LogLevel;
  /** Resolves when a person or a scheduler asks the command to stop, with the reason. */
  readonly stop: Promise<string>;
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

/** Generates samples with the model of a run. Throws `stopped` after `stop`. */
export async function generateWith(
  run: TrainedRun,
  request: GenerateRequest,
  settings: GenerateSettings,
): Promise<GenerateResult> {
  let values = new Float32Array();
  const backend = await runTask(run, settings, {
    ...(await finishedRun(run, request)),
    recorder: sinkOf({
      'save-grid': ({ generated }) => void (values = generated as typeof values),
    }),
    // Text that is printed as it comes shows its own progress.
    onProgress: request.onToken
      ? undefined
      : createProgressLog(request.count, settings.log, systemClock),
  });
  return { values, backend };
}

/**
 * Has a local worker do what is due in a run whose steps are done. Resolves with its backend.
 * Throws `stopped` after `stop`.
 */
export async function runTask(
  run: TrainedRun,
  settings: GenerateSettings,
  task: Omit<RuntimeOptions, 'transport'>,
): Promise<string> {
  const { log, logLevel, stop } = settings;
  const known = { checkpoint: undefined, config: run.checkpoint.backend };
  const backend = await chooseBackend(
    { backend: settings.backend, spawn: true },
    known,
    (sentence) => log.info(sentence),
  );
  const spawning = {
    ...run.options,
    workers,
    backend,
    logLevel,
    recipeFile: run.prepared.plan.recipeFile,
  };
  const devices = await findDevices(spawning, process.env, log);
  const logDirectory = await mkdtemp(join(tmpdir(), 'lockstep-draw-'));
  let joinedBackend = '';
  const recorder: RuntimeOptions['recorder'] = {
    emit(fact) {
      task.recorder.emit(fact);
      if (fact.do !== 'record') return;
      const { entry } = fact;
      if (entry.event === 'worker-joined') joinedBackend = entry.backend;
      if (entry.event === 'worker-failed' || entry.event === 'worker-refused')
        log.warn(`Worker ${entry.worker}: ${entry.reason}`);
    },
  };
  let localWorkers: LocalWorkers | undefined;
  try {
    const transport = await listen('tcp://127.0.0.1:0');
    const participants: RuntimeOptions['participants'] = (taking) =>
      localWorkers?.watch(taking.values());
    const runtime = new Runtime({ ...task, transport, recorder, participants });
    localWorkers = startLocalWorkers({
      workers: planLocalWorkers({ ...spawning, endpoint: transport.endpoint }, devices),
      launcher: await findLauncher(),
      logDirectory,
      say: (sentence) => log.warn(sentence),
      gaveUp: runtime.spawnGaveUp,
      clock: systemClock,
    });
    void stop.then((reason) => runtime.stop({ reason }));
    const { outcome, reason, code, bug } = await runtime.ended;
    if (bug !== undefined) throw bug;
    if (outcome !== 'completed')
      throw new LockstepError(
        code ?? (outcome === 'stopped' ? 'stopped' : 'compute-failed'),
        reason,
      );
    return joinedBackend;
  } finally {
    await localWorkers?.stop(workerGraceMs);
    await removeDirectory(logDirectory);
  }
}

/** Options for the runtime of training: all steps of the run are done, and a grid is due. */
export async function finishedRun(
  { options, prepared, checkpoint }: TrainedRun,
  { count, sampleSeed, samples, onToken, ...request }: GenerateRequest,
): Promise<Omit<RuntimeOptions, 'transport' | 'recorder'>> {
  const { recipe } = prepared;
  const { run, phases } = prepared.plan;
  const plan: Plan = {
    runId: checkpoint.runId,
    term: 1,
    run: { ...run, generatesOnly: true },
    phases,
    networks: Object.keys(recipe.networks),
    totalSteps: Math.max(1, checkpoint.cursor.step),
    workersWanted: workers,
    minWorkers: workers,
    joinTimeoutMs,
    workerTimeoutMs,
    // Nothing is lent, so a stop waits for nothing.
    stopTimeoutMs: 0,
    checkpointEverySteps: 0,
    checkpointEveryMs: undefined,
    gridEverySteps: 0,
    allowMixedNumerics: true,
    auditRate: 0,
    workerCommand: undefined,
    ...request,
    pictureSet: sampleSeed,
    gridSamples: count,
  };
  const model = atOnce(
    createModel(recipe, checkpointManifests(checkpoint), run.seed, undefined, checkpoint.networks),
  );
  // A checkpoint may lie inside a step. No round follows it here.
  const cursor = { ...checkpoint.cursor, step: plan.totalSteps, phase: 0, repetition: 0 };
  const start = await startOf(plan, { ...checkpoint, cursor }, () => Promise.resolve(false));
  return {
    plan,
    start: { ...start, gridDue: true },
    recipe,
    batches: { bytes: 0, at: () => undefined, until: () => undefined },
    described: samples && {
      samples: wholeFloats(samples),
      width:
        plan.strength === undefined
          ? recipe.describe!.features + recipe.describe!.classes
          : undefined,
    },
    carriers: createCarriers(options.carrier),
    onToken,
    restored: model,
    createModel: () => ready(model),
    clock: systemClock,
  };
}

/** Fills bytes up to whole float32 values, which messages carry. */
function wholeFloats(bytes: Uint8Array): Uint8Array {
  const padded = new Uint8Array(Math.ceil(bytes.length / 4) * 4);
  padded.set(bytes);
  return padded;
}
