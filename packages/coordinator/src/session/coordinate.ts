/**
 * One run from its options to its end, for `main.ts` and `train`. What can be refused is refused
 * before workers can connect.
 */
import {
  canScoreQuality,
  LockstepError,
  type Logger,
  qualityName,
  readToken,
  silentLogger,
} from '@lockstep/shared';
import type { CommandLine } from '../options/command-line.ts';
import type { Options } from '../options/option-table.ts';
import { checkWorkers, defaultWorkers } from '../options/resolve-options.ts';
import type { LogFile } from '../reporting/log-file.ts';
import { openMirror } from '../storage/mirror/mirror.ts';
import { type Best, createBest } from '../storage/run/best.ts';
import { type InitSource, localPath, resolveInitFrom } from '../setup/initial-weights/source.ts';
import { readRunMetadata } from '../setup/run-metadata.ts';
import { readEvaluations } from '../storage/run/line-files.ts';
import { openRun, type OpenRun } from '../setup/open-run.ts';
import { type Origin, runsNear } from '../setup/origin.ts';
import { checkEvaluated, describeScores } from '../setup/evaluations.ts';
import { planRun } from '../setup/plan-run.ts';
import type { PlanContext, PreparedRun, RunPlan } from '../setup/plan.ts';
import { describePrivacy } from '../setup/privacy.ts';
import { inheritOptions } from '../setup/fine-tuning/earlier-run.ts';
import { openSecret } from '../storage/run/privacy-secret.ts';
import type { BestEvaluation } from '../storage/run/best-evaluations.ts';
import type { Summary } from '../storage/run/summary.ts';
import { openCollapseWatch } from '../storage/run/review-run.ts';
import { finishRun } from './conclude.ts';
import { expectDevices, type ExpectedDevices, OtherDevices } from './expected-devices.ts';
import { openRunKeys } from './keys/run-keys.ts';
import { chooseBackend } from './local-workers/backend-check.ts';
import { type Confirm, createNativeOffer } from './local-workers/offer-native.ts';
import {
  type Devices,
  findDevices,
  planLocalWorkers,
  sharingNote,
  workersOnCpu,
} from './local-workers/plan-local-workers.ts';
import { runSession, type SessionOptions } from './session.ts';
import { unsuitableSchedules, workNote } from './warnings.ts';

export interface Coordination extends Pick<
  SessionOptions,
  'log' | 'startProgress' | 'stop' | 'isOneJob' | 'onStep' | 'earlyHealth'
> {
  readonly commandLine: CommandLine;
  readonly origin: Origin;
  readonly resolved: Options;
  readonly logFile: LogFile;
  /** Absent if nobody can be asked. */
  readonly confirm?: Confirm | undefined;
}

export interface SessionResult {
  readonly directory: string;
  readonly summary: Summary | undefined;
}

/**
 * Prepares a run and trains it to its end. Resolves with undefined if it was stopped before it
 * began.
 */
export async function coordinate(asked: Coordination): Promise<SessionResult | undefined> {
  const { commandLine, origin, log } = asked;
  if (origin.choice !== undefined) log.info(origin.choice);
  for (const warning of origin.warnings ?? []) log.warn(warning);
  const resumed = origin.resumes === undefined ? undefined : origin.base;
  // The hub may take long to answer.
  const source = await Promise.race([
    resolveInitFrom(asked.resolved, resumed, log),
    asked.stop.then(() => 'stopped' as const),
  ]);
  if (source === 'stopped') return undefined;
  const resolved =
    resumed === undefined ? await inheritOptions(asked.resolved, source, log) : asked.resolved;
  const coordination = { ...asked, resolved };
  if (commandLine.resume && origin.resumes === undefined) log.warn(await describeMissing(resolved));
  const about = resumed && readRunMetadata(resumed.file);
  const offer = createNativeOffer(resolved, origin.base?.file.about === undefined, coordination);
  await offer.atStart();
  const expected = await expectDevices(resolved, origin, log);
  const secret = await openSecret(resolved, origin.resumes);
  const preparing = planRun(resolved, {
    devices: expected.kind,
    stored: about,
    source,
    secret,
    log,
  }).then((prepared) => (about === undefined ? withDownload(prepared, source, log) : prepared));
  // It may take minutes to read the data and to download a model.
  const prepared = await Promise.race([preparing, coordination.stop.then(() => undefined)]);
  if (prepared === undefined) {
    void preparing.then(({ close }) => close()).catch(() => {});
    return undefined;
  }
  try {
    await offer.before({ ...prepared.plan, dataset: prepared.dataset });
    return await trainIn(coordination, prepared, expected, { source, secret });
  } finally {
    await prepared.close();
  }
}

/**
 * Downloads the model of --init-from, once all else is known to be fine, and while a signal still
 * ends the program at once.
 */
async function withDownload(
  prepared: PreparedRun,
  source: InitSource | undefined,
  log: Logger,
): Promise<PreparedRun> {
  try {
    if (source !== undefined) await localPath(source, log);
    return prepared;
  } catch (error) {
    await prepared.close();
    throw error;
  }
}

/**
 * Says that --resume starts a new run, as supervisors expect, and lists runs with similar names:
 * one may have been mistyped.
 */
async function describeMissing({ runDir, recipe, data }: Options): Promise<string> {
  const near = runDir === undefined ? [] : await runsNear(runDir);
  const meant = near.length === 0 ? '' : ` Runs with names like it: ${near.join(', ')}.`;
  const trained = `${recipe ?? (data === undefined ? 'a GAN' : 'a model')} on ${data ?? 'MNIST'}`;
  return `${runDir ?? 'The directory runs/'} holds no run yet: starting a new one, which trains ${trained}.${meant}`;
}

type Access = Pick<SessionOptions, 'keys' | 'metricsToken'>;

async function trainIn(
  coordination: Coordination,
  prepared: PreparedRun,
  expected: ExpectedDevices,
  { source, secret }: Pick<PlanContext, 'source' | 'secret'>,
): Promise<SessionResult> {
  checkEvaluated(prepared);
  const { origin, resolved, logFile, log } = coordination;
  const openAccess = async (): Promise<Access> => ({
    keys: resolved.keys === undefined ? undefined : await openRunKeys(resolved.keys, log),
    metricsToken:
      resolved.metricsToken === undefined ? undefined : await readToken(resolved.metricsToken),
  });
  const access = await openAccess();
  const run = await openRun(origin, resolved, source, prepared, log);
  logFile.openAt(run.directory.logPath);
  let endedWell = false;
  try {
    await secret?.save(run.directory.path);
    const mirror =
      resolved.mirrorTo === undefined
        ? undefined
        : await openMirror(resolved.mirrorTo, run, log, prepared.plan.run.bases);
    const store = mirror?.follow(run.store) ?? run.store;
    const summary = await trainOrFinish(
      coordination,
      prepared,
      { ...run, store },
      access,
      expected,
    ).catch(async (error: unknown) => {
      if (!(error instanceof OtherDevices)) throw error;
      log.info(error.message);
      await coordination.earlyHealth?.openAt({ ...resolved, ...error.addresses });
      // What there is to say of the data was said.
      const other = await planRun(resolved, {
        devices: error.kind,
        source,
        secret,
        log: silentLogger,
      });
      try {
        await run.replan(other);
        const again = { ...coordination, resolved: { ...resolved, ...error.addresses } };
        return await trainOrFinish(again, other, { ...run, store }, await openAccess(), {
          kind: error.kind,
          isGuess: false,
        });
      } finally {
        await other.close();
      }
    });
    await mirror?.finish();
    endedWell = true;
    return { directory: run.directory.path, summary };
  } finally {
    // The error that ended the run is thrown, rather than one from closing its files.
    await run.close().catch((error: unknown) => {
      if (endedWell) throw error;
    });
  }
}

async function trainOrFinish(
  { origin, resolved, log, startProgress, stop, isOneJob, onStep, earlyHealth }: Coordination,
  wanted: PreparedRun,
  run: OpenRun,
  access: Access,
  expected: ExpectedDevices,
): Promise<Summary | undefined> {
  const { checkpoint, directory } = run;
  const best = await openBest(resolved, wanted, run, log);
  const step = checkpoint?.cursor.step ?? 0;
  const { qualityImages, totalSteps } = wanted.plan;
  const scores = qualityImages > 0 ? 'on' : canScoreQuality(wanted.recipe) ? 'off' : 'never';
  const watch = await openCollapseWatch(directory.path, step, { scores, totalSteps });
  const stopsEarly = step < wanted.plan.totalSteps && best?.endedWith(step) === true;
  const prepared = stopsEarly ? { ...wanted, plan: { ...wanted.plan, totalSteps: step } } : wanted;
  if (stopsEarly)
    log.info(
      `--patience ${resolved.patience} has ended this run before step ${wanted.plan.totalSteps}: with a higher one it trains on.`,
    );
  const isEvaluated = (prepared.heldOut?.counts.length ?? 0) <= directory.evaluated.length;
  if (checkpoint !== undefined && step === prepared.plan.totalSteps && isEvaluated) {
    await run.begun();
    await directory.rewind();
    return finishRun(
      { directory, best, watch, prepared: { ...prepared.plan, recipe: prepared.recipe }, log },
      checkpoint,
    );
  }
  const scoresNote = describeScores(resolved, prepared);
  if (scoresNote !== undefined) log.info(scoresNote);
  if (prepared.key !== undefined) announcePrivacy(prepared, resolved, step, log);
  const known = {
    checkpoint: checkpoint?.backend,
    config: origin.base && readRunMetadata(origin.base.file).backend,
  };
  const { learningRate } = prepared.plan.resolvedFlags;
  const options = {
    ...resolved,
    learningRate,
    backend: await chooseBackend(resolved, known, log.info),
  };
  const devices = await devicesFor(options, prepared.plan, run, expected, log);
  warnOfUnsuitableOptions(options, prepared, devices, origin, log);
  const guessedDevices =
    expected.isGuess && prepared.plan.dependsOnDevices ? expected.kind : undefined;
  return runSession({
    options,
    prepared,
    run,
    devices,
    guessedDevices,
    best,
    watch,
    ...access,
    log,
    startProgress,
    stop,
    isOneJob,
    onStep,
    earlyHealth,
  });
}

/** Warns of shared devices, of workers without enough work, and of schedules that do not fit. */
function warnOfUnsuitableOptions(
  options: Options,
  prepared: PreparedRun,
  devices: Devices,
  origin: Origin,
  log: Logger,
): void {
  const { learningRate } = options;
  const isDefaultBatch = options.batchSize === undefined && options.shards === undefined;
  const isTrial = options.steps !== undefined && prepared.plan.recipeFile === undefined;
  const notes = [
    sharingNote(options, devices),
    workNote(
      { ...options, ...prepared.plan.run, ...devices, isDefaultBatch },
      origin.resumes !== undefined,
    ),
    ...unsuitableSchedules({ ...prepared.plan, recipe: prepared.recipe }, learningRate, isTrial),
  ];
  for (const note of notes) if (note !== undefined) log.warn(note);
}

/**
 * Says what a private run guarantees. Throws `resume-invalid` if it has steps to train, and its
 * secret is gone.
 */
function announcePrivacy(prepared: PreparedRun, options: Options, step: number, log: Logger): void {
  if (prepared.key?.sampler === undefined && step < prepared.plan.totalSteps)
    throw new LockstepError(
      'resume-invalid',
      `The privacy secret of the run is gone${options.privacySecret === undefined ? '' : ` from ${options.privacySecret}`}, and another would spend the budget again. Give its location with --privacy-secret FILE.`,
    );
  const { guarantee, gaps } = describePrivacy(prepared, options);
  log.info(guarantee);
  log.warn(gaps);
}

async function openBest(
  { keepBest: metric, patience }: Options,
  { recipe, plan: { totalSteps, qualityImages } }: PreparedRun,
  { directory, checkpoint, goneBack }: OpenRun,
  log: Logger,
): Promise<Best | undefined> {
  if (metric === undefined) return undefined;
  const record = (found: BestEvaluation): void =>
    directory.appendEvent({ event: 'best-evaluation', ...found });
  const options = {
    metric,
    patience,
    totalSteps,
    lastEvaluation:
      qualityImages > 0 ? qualityName : (recipe.evaluations?.at(-1)?.name ?? qualityName),
    better: record,
    log,
  };
  const evaluations = (await readEvaluations(directory.path)).filter(
    ({ step }) => step <= (checkpoint?.cursor.step ?? 0),
  );
  const best = createBest(options, evaluations);
  // --step may remove the best evaluation: the event of the one that is the best then is written
  // again.
  void goneBack?.then(() => best.found() && record(best.found()!));
  return best;
}

/**
 * Decides how many workers there are and where the local ones run. Throws for options that cannot
 * work.
 */
async function devicesFor(
  options: Options,
  { recipeFile, workerBytes, run: { shardCount: shards } }: RunPlan,
  { checkpoint, initialWeights }: OpenRun,
  { gpus }: ExpectedDevices,
  log: Logger,
): Promise<Devices> {
  if (!options.spawn) return { workers: options.workers ?? defaultWorkers, gpus: [], cores: [] };
  const initialValues = [...(initialWeights?.networks.values() ?? [])]
    .flat()
    .map(({ values }) => values);
  const weights = checkpoint?.networks.map((network) => network.weights) ?? initialValues;
  const weightBytes = weights.reduce((sum, { byteLength }) => sum + byteLength, 0);
  const devices = await findDevices(
    options,
    process.env,
    log,
    workersOnCpu(options, { shards, weightBytes, workerBytes }),
    gpus,
  );
  checkWorkers(options, devices.workers);
  planLocalWorkers({ ...options, endpoint: options.bind, recipeFile }, devices);
  return devices;
}
