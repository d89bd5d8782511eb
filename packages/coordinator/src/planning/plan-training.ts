/** Gathers what the planner needs to know of this machine and of earlier runs, and calls it. */
import { dirname } from 'node:path';
import { type Logger, type Stop, msg } from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';
import { isSameRecipe } from '../options/resolve-options.ts';
import { refuseWithAdvice } from './advice/refusals.ts';
import { checkSources } from './start/check-resume.ts';
import { checkBestFlags, checkEvaluated } from './evaluations.ts';
import { inheritOptions } from './fine-tuning/earlier-run.ts';
import { localPath, resolveInitFrom } from './initial-weights/source.ts';
import { GpuTooSmall } from './memory.ts';
import type { OpenRun } from './start/open-run.ts';
import { type Origin, runsNear } from './origin.ts';
import { withOptionsInForce } from './start/plan-changes.ts';
import { planRun } from './plan-run.ts';
import type { PlanContext, PreparedRun } from './plan.ts';
import { type RunRequest, traceOptions } from './request.ts';
import { readRunMetadata } from './run-metadata.ts';
import { readFirstDevice } from '../storage/run/line-files.ts';
import { openSecret } from '../storage/run/privacy-secret.ts';
import type { Cleanups } from '../machine/cleanups.ts';
import { expectDevices, type ExpectedDevices } from './placement/expected-devices.ts';
import { type Confirm, createNativeOffer } from '../machine/local-workers/offer-native.ts';
import { type Past, withoutGpus } from '../machine/local-workers/choose-devices.ts';
import { weighModel } from '../machine/local-workers/inspect-model.ts';
import { type Placement, placeWorkers } from './placement/place-workers.ts';

/** What planning needs of the program around it. */
export interface PlanningProgram {
  readonly log: Logger;
  /** Resolves when a person or a scheduler asks to stop the run. */
  readonly stop: Promise<Omit<Stop, 'code'>>;
  /** Absent if nobody can be asked. */
  readonly confirm?: Confirm | undefined;
}

/**
 * The result of planning: what was asked for, the plan, its recipe and its open data. Its `options`
 * include those that it inherits from the run of `--init-from`.
 */
export interface PlannedTraining extends RunRequest, PreparedRun {
  readonly context: PlanContext;
  readonly expected: ExpectedDevices;
}

/**
 * Plans a run, and opens its data. Resolves with undefined as soon as the program is stopped: it
 * may take minutes to read the data and to download a model.
 */
export async function planTraining(
  asked: RunRequest,
  program: PlanningProgram,
  cleanups: Cleanups,
): Promise<PlannedTraining | undefined> {
  const { commandLine } = asked;
  const { dryRun: isDryRun = false } = commandLine;
  const { log } = program;
  const unlessStopped = <T>(work: Promise<T>): Promise<T | 'stopped'> =>
    Promise.race([work, program.stop.then(() => 'stopped' as const)]);
  const { choice, warnings = [], resumes, base } = asked.origin;
  if (choice !== undefined) log.info(choice);
  for (const warning of warnings) log.warn(warning);
  const resumed = resumes === undefined ? undefined : base;
  const source = await unlessStopped(resolveInitFrom(asked.options, resumed, log));
  if (source === 'stopped') return undefined;
  const request = await withOptionsInForce(asked, source);
  const { origin } = request;
  const isRepeat = origin.base?.file.about !== undefined;
  const options =
    resumed === undefined
      ? await inheritOptions(request.options, source, log, isRepeat)
      : request.options;
  if (commandLine.resume && resumed === undefined) log.warn(await describeMissing(options));
  const offer = createNativeOffer(options, !isRepeat, program);
  await offer.atStart();
  let expected = await expectDevices(options, origin, pastOf(request), log);
  let context: PlanContext = {
    devices: expected.kind,
    local: expected.local,
    stored: resumed && readRunMetadata(resumed.file),
    source,
    given: traceOptions(request, options),
    replacesRecipe:
      isRepeat && !isSameRecipe(options.recipe, origin.base.file.recipe as Options['recipe']),
    isDryRun,
    secret: await openSecret(options, origin.resumes),
    log,
  };
  const preparing = planChecked(options, origin, context)
    .catch((error: unknown) => {
      if (!(error instanceof GpuTooSmall) || expected.local?.mayLeaveGpus !== true) throw error;
      log.warn(msg`Workers run on the CPU: ${error.structured}`);
      expected = { kind: 'cpu', isGuess: false, local: withoutGpus(expected.local) };
      context = { ...context, devices: expected.kind, local: expected.local };
      return planChecked(options, origin, context);
    })
    .catch((error: unknown) => refuseWithAdvice(error, commandLine, origin));
  const prepared = await unlessStopped(preparing);
  if (prepared === 'stopped') return void preparing.then(({ close }) => close()).catch(() => {});
  cleanups.defer(prepared.close);
  // The model of --init-from is downloaded once all else is known to be fine.
  const downloads = source !== undefined && resumed === undefined && !isDryRun;
  if (downloads && (await unlessStopped(localPath(source, log).then(() => {}))) === 'stopped')
    return undefined;
  await offer.before({ ...prepared.plan, dataset: prepared.dataset });
  return { commandLine, origin, options, context, expected, ...prepared };
}

/** Plans a run, and refuses a plan that cannot be trained, or is not that of the resumed run. */
async function planChecked(
  options: Options,
  { resumes }: Origin,
  context: PlanContext,
): Promise<PreparedRun> {
  const prepared = await planRun(options, context);
  try {
    await checkBestFlags(prepared, options, resumes !== undefined);
    checkEvaluated(prepared);
    if (resumes !== undefined) checkSources(context.stored!, resumes, prepared);
    return prepared;
  } catch (error) {
    await prepared.close();
    throw error;
  }
}

/** Decides on the workers of a training, by its plan and by the weights that it starts with. */
export async function placeTraining(
  { commandLine, options, origin, expected, plan, recipe }: PlannedTraining,
  { checkpoint, initialWeights }: Partial<Pick<OpenRun, 'checkpoint' | 'initialWeights'>>,
  log: Logger,
  cleanups: Cleanups,
): Promise<Placement> {
  const initial = [...(initialWeights?.networks.values() ?? [])].flat();
  const weights =
    checkpoint?.networks.map((each) => each.weights) ?? initial.map(({ values }) => values);
  const isSized = weights.length > 0 || (plan.workerBytes ?? plan.shardLength) !== undefined;
  const workload = {
    recipeFile: plan.recipeFile,
    run: plan.run,
    weights,
    weigh: isSized ? undefined : () => weighModel(plan.run, plan.recipeFile),
    workerBytes: plan.workerBytes,
    shardLength: plan.shardLength,
    hasLargeBase: plan.hasLargeBase,
    prefersReplica: recipe.topology !== 'star',
    past: { ...pastOf({ commandLine, origin }), checkpoint: checkpoint?.backend },
    device:
      origin.base?.file.about === undefined
        ? undefined
        : await readFirstDevice(dirname(origin.base.path)),
    local: expected.local,
  };
  return placeWorkers(options, workload, log, cleanups);
}

/** What the config.json that a run begins from says of its workers. */
function pastOf({ commandLine, origin: { base } }: Omit<RunRequest, 'options'>): Past {
  const { backend, deviceKind } = base === undefined ? {} : readRunMetadata(base.file);
  const hasStoredGpus = backend !== undefined && commandLine.typed.gpus === undefined;
  return { checkpoint: undefined, config: backend, deviceKind, hasStoredGpus };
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
