/** Opens a run on disk, new or resumed: locks its directory, and reads or makes what is in it. */
import { randomBytes } from 'node:crypto';
import { join, resolve } from 'node:path';
import {
  flagOf,
  type RecipeArguments,
  LockstepError,
  type Logger,
  makeDirectory,
  systemClock,
} from '@lockstep/shared';
import { isRemote, loadRecipe } from '@lockstep/models';
import { describeChanges, type Steering } from '../options/changes.ts';
import { fileChanges } from '../options/resolve-options.ts';
import { planChanges } from './plan-changes.ts';
import type { Options } from '../options/option-table.ts';
import type { Checkpoint } from '../storage/checkpoint/header.ts';
import { checkpointOfStep, latestCheckpoint } from '../storage/checkpoint/read.ts';
import {
  type CheckpointStore,
  openCheckpointStore,
  removeNewer,
} from '../storage/checkpoint/store.ts';
import { acquireLease } from '../storage/disk/lease.ts';
import { acquireLock } from '../storage/disk/lock.ts';
import { checkVacant } from './advice/refusals.ts';
import { trustCode } from './run-code/trust.ts';
import type { RunRequest } from './request.ts';
import { baseNamedBy } from './initial-weights/bases.ts';
import type { Axis } from './initial-weights/axes.ts';
import { changedAxes } from './initial-weights/recipe-axes.ts';
import { inheritedTopic, readEarlierRun } from './fine-tuning/earlier-run.ts';
import type { InitialWeights } from './initial-weights/initial-weights.ts';
import { readWeights } from './initial-weights/read.ts';
import type { InitSource } from './initial-weights/source.ts';
import { changedNumerics, changedSources, buildConfigFile, type Numerics } from './config-file.ts';
import { readRunMetadata } from './run-metadata.ts';
import { hadCheckpoint } from '../storage/run/line-files.ts';
import type { Origin } from './origin.ts';
import { checkCheckpoint } from './check-resume.ts';
import type { PlanContext, PreparedRun } from './plan.ts';
import {
  claimRunDirectory,
  createRunDirectory,
  removeUntrained,
  resumeRunDirectory,
  type RunDirectory,
  type RunDirectoryOptions,
} from '../storage/run/run-directory.ts';

interface OpenedDirectory {
  readonly runId: string;
  readonly directory: RunDirectory;
  readonly store: CheckpointStore;
  readonly checkpoint: Checkpoint | undefined;
  /** The weights of --init-from, for a run that starts at the beginning. */
  readonly initialWeights: InitialWeights | undefined;
  readonly steering: Steering;
  /** Writes the options of a resumed run to config.json. */
  readonly noteOptions?: () => Promise<void>;
  /**
   * Resolves when `--step` has removed the later checkpoints: once the run has something new to
   * record.
   */
  readonly goneBack?: Promise<void>;
}

export type OpenRun = Awaited<ReturnType<typeof openLocked>>;

/** What opening a run needs of the result of planning. */
type PlannedRun = RunRequest & PreparedRun & { readonly context: Pick<PlanContext, 'source'> };

interface OpenRunOptions extends Pick<Origin, 'resumes' | 'step' | 'base'> {
  readonly options: Options;
  readonly source: InitSource | undefined;
  readonly planned: PlannedRun;
  readonly log: Logger;
  /** Whether the weights of `--init-from` stay unread, and are taken to be as they were. */
  readonly skipsWeights?: boolean;
}

function toOpening(planned: PlannedRun, log: Logger): OpenRunOptions {
  const {
    origin: { resumes, step, base },
    options: asked,
    context: { source },
  } = planned;
  const recorded = resumes === undefined ? undefined : (base!.file.initFrom as string | undefined);
  const options = { ...asked, initFrom: source?.canonical ?? recorded };
  return { resumes, base, step, options, source, planned, log };
}

/**
 * Reads what `openRun` would start from, with its warnings and refusals. It takes no lock, writes
 * nothing, and downloads no weights.
 */
export async function previewRun(
  planned: PlannedRun,
  log: Logger,
): Promise<Partial<Pick<OpenRun, 'checkpoint' | 'initialWeights'>>> {
  const { source } = planned.context;
  const skipsWeights = source?.kind === 'published' && isRemote(source.nameOrPath);
  const opening = { ...toOpening(planned, log), skipsWeights };
  const { resumes, options } = opening;
  if (resumes !== undefined) return readResumedStart(resumes, opening);
  const initialWeights = await readNewStart(opening);
  if (options.runDir !== undefined)
    await checkVacant(resolve(options.runDir), planned.commandLine, planned);
  return { initialWeights };
}

/** Reads the weights of `--init-from`, and warns of sources that differ from those of `--config`. */
async function readNewStart(opening: OpenRunOptions): Promise<InitialWeights | undefined> {
  const { base, source, planned, skipsWeights, log } = opening;
  const initialWeights = skipsWeights ? undefined : await weightsOf(opening);
  if (base !== undefined) {
    // Another --init-from than the file's was chosen, so it needs no warning.
    const isChosen = source !== undefined && source.text !== base.file.initFrom;
    const start =
      isChosen || skipsWeights ? readRunMetadata(base.file).initialSha256 : initialWeights?.sha256;
    for (const sentence of changedSources(base, planned, start)) log.warn(sentence);
  }
  return initialWeights;
}

export async function openRun(planned: PlannedRun, log: Logger): Promise<OpenRun> {
  const { commandLine } = planned;
  // The code that this run trains with may be opened again from its copy.
  if (planned.code !== undefined) await trustCode(planned.code.hash);
  const opening = toOpening(planned, log);
  const { resumes, base, options } = opening;
  if (resumes !== undefined) {
    const { initialSha256 } = readRunMetadata(base!.file);
    return openLocked(resumes, opening, initialSha256, () => openResumed(resumes, opening));
  }
  const initialWeights = await readNewStart(opening);
  const claimed =
    options.runDir === undefined
      ? await claimRunDirectory(planned.plan.recipeFile ?? planned.recipe.name, new Date())
      : undefined;
  const path = claimed?.path ?? resolve(options.runDir!);
  return openLocked(path, opening, initialWeights?.sha256, async (firstMade) => {
    if (await checkVacant(path, commandLine, planned)) {
      log.info(`The run in ${path} has not trained a step, so this one replaces it.`);
      await removeUntrained(path);
    }
    return openNew(path, claimed?.firstMade ?? firstMade, opening, initialWeights);
  });
}

/**
 * Opens a run that no other coordinator uses, on this host (lock) or another (lease). `open` gets
 * the outermost directory made.
 */
async function openLocked(
  path: string,
  { resumes, base, options, planned: first, log }: OpenRunOptions,
  initialSha256: string | undefined,
  open: (firstMade: string | undefined) => Promise<OpenedDirectory>,
) {
  const releases: (() => Promise<void>)[] = [];
  const release = async (): Promise<void> => {
    for (const each of releases.toReversed()) await each();
  };
  try {
    releases.push((await acquireLock('run-directory', path)).release);
    const firstMade = await makeDirectory(path);
    const lease = await acquireLease(path, { clock: systemClock, warn: log.warn });
    releases.push(lease.release);
    const run = await open(firstMade);
    const {
      runId,
      directory,
      steering: { changes },
    } = run;
    let planned: PreparedRun = first;
    let hasBegun = false;
    let noting: Promise<void> | undefined;
    return {
      ...run,
      /**
       * Resolves when a coordinator on another host has taken the run directory over: this one must
       * end.
       */
      lost: lease.lost,
      /**
       * To be called once the run's ports are open. Without that, a new run's directory is removed
       * again, and a resumed run keeps its options.
       */
      async begun(): Promise<void> {
        hasBegun = true;
        await run.noteOptions?.();
      },
      /** Gives a run that has not trained yet the defaults of another kind of device. */
      async replan(other: PreparedRun): Promise<void> {
        planned = other;
        await directory.writeConfig(
          buildConfigFile(options, planned, { runId, initialSha256, changes }),
        );
      },
      /**
       * Records in config.json which backend computes the run. Call it once the first worker of a
       * run without a checkpoint is ready.
       */
      computesWith(numerics: Numerics): void {
        const before = resumes === undefined ? undefined : readRunMetadata(base!.file);
        if (
          planned.plan.run.privacy !== undefined &&
          (before?.fingerprint ?? numerics.fingerprint) !== numerics.fingerprint
        )
          throw new LockstepError(
            'numerics-mismatch',
            `This private run began with --backend ${before!.backend}, and the present worker's results are not bit-identical: repeated steps would spend the privacy budget again. Use workers with the original backend and device.`,
          );
        const change =
          base === undefined
            ? undefined
            : changedNumerics(base, options, planned, { ...numerics, initialSha256 });
        if (change !== undefined) log.warn(change);
        noting ??= directory
          .writeConfig(
            buildConfigFile(options, planned, { runId, initialSha256, changes, ...numerics }),
          )
          .catch((error: Error) => {
            log.error(
              `The backend of this run could not be recorded in config.json; training continues: ${error.message}`,
            );
          });
      },
      /**
       * Writes the lines that wait for the run's files, and releases the run directory for other
       * coordinators.
       */
      async close(): Promise<void> {
        await noting;
        await directory.close();
        if (!hasBegun) await directory.remove();
        await release();
      },
    };
  } catch (error) {
    await release();
    throw error;
  }
}

async function openNew(
  path: string,
  firstMade: string | undefined,
  { options, planned, log }: OpenRunOptions,
  initialWeights: InitialWeights | undefined,
): Promise<OpenedDirectory> {
  const runId = `${planned.recipe.name}-${randomBytes(4).toString('hex')}`;
  const steering = planChanges(planned, undefined);
  const config = buildConfigFile(options, planned, {
    runId,
    changes: steering.changes,
    initialSha256: initialWeights?.sha256,
  });
  const directory = await createRunDirectory(path, config, {
    firstMade,
    ...directoryOptions(planned, log),
  });
  const store = await openStore(path, options);
  return { runId, directory, store, checkpoint: undefined, initialWeights, steering };
}

function openStore(path: string, { keep, keepOlder }: Options): Promise<CheckpointStore> {
  return openCheckpointStore(join(path, 'checkpoints'), keep, keepOlder * 1e9);
}

/** Finds the checkpoint or the initial weights from which a run is resumed, and checks them. */
async function readResumedStart(path: string, opening: OpenRunOptions) {
  const { step, options, planned, skipsWeights, log } = opening;
  const { file, path: configPath } = opening.base!;
  const { initialSha256, ...about } = readRunMetadata(file);
  if (about.recipeHash !== undefined && about.recipeHash === planned.plan.formerRecipe.ownHash)
    log.warn(
      'This run began with a version of Lockstep that did not record the files that a recipe imports: if those files have changed, the weights will differ.',
    );
  const folder = join(path, 'checkpoints');
  const { latest, skipped } =
    step === undefined
      ? await latestCheckpoint(folder)
      : { latest: await checkpointOfStep(folder, step), skipped: [] };
  for (const reason of skipped) log.warn(reason);
  if (latest !== undefined) checkCheckpoint(latest.checkpoint, latest.path, planned);
  else if (skipped.length > 0) {
    throw new LockstepError(
      'resume-invalid',
      `No checkpoint in ${folder} can be used. ${skipped[0]!} Restore a good copy, or start a new run.`,
    );
  } else if (await hadCheckpoint(path)) {
    const advice =
      'Restore them, or start a new run. Resuming would begin at step 1 again, and lose its losses.jsonl.';
    throw new LockstepError('resume-invalid', `The checkpoints of ${path} are gone. ${advice}`);
  } else
    log.info(
      `${path} has no checkpoint yet: starting from the beginning, which gives the same weights.`,
    );
  const checkpoint = latest?.checkpoint;
  // With a checkpoint the source of --init-from is not needed, and may be gone, unless a flag names
  // it again.
  const isAsBefore = options.initFrom === file.initFrom;
  const initialWeights =
    skipsWeights || (checkpoint !== undefined && isAsBefore) ? undefined : await weightsOf(opening);
  if (
    !skipsWeights &&
    (checkpoint === undefined || initialWeights !== undefined) &&
    initialWeights?.sha256 !== initialSha256
  ) {
    const remedy =
      initialSha256 === undefined
        ? 'began without --init-from: drop it'
        : `began with other weights than those of ${initialWeights?.nameOrPath ?? options.initFrom}: restore them, give their location with --init-from`;
    throw new LockstepError(
      'resume-invalid',
      `${path} cannot be resumed: it ${remedy}, or start a new run.`,
    );
  }
  const runId = checkpoint?.runId ?? about.runId;
  if (runId === undefined)
    throw new LockstepError(
      'config-invalid',
      `${configPath} has no about.runId. Start a new run with ${flagOf('config')} instead.`,
    );
  return { latest, checkpoint, initialWeights, runId };
}

async function openResumed(path: string, opening: OpenRunOptions): Promise<OpenedDirectory> {
  const { step, options, planned, log } = opening;
  const { initialSha256, ...about } = readRunMetadata(opening.base!.file);
  const store = await openStore(path, options);
  const { latest, checkpoint, initialWeights, runId } = await readResumedStart(path, opening);
  let noteGoneBack!: () => void;
  const goneBack = new Promise<void>((resolve) => (noteGoneBack = resolve));
  const steering = planChanges(opening.planned, checkpoint);
  const writeConfig = (changes: Steering['changes']): Promise<void> =>
    directory.writeConfig(
      buildConfigFile(options, planned, {
        ...(checkpoint ?? about),
        runId,
        initialSha256,
        changes,
      }),
    );
  const noteChanges = async (): Promise<void> => {
    await writeConfig(steering.changes);
    for (const change of steering.made) {
      const reason = `Changed: ${describeChanges([change])}.`;
      directory.appendEvent({ event: 'option-changed', reason, ...change });
    }
  };
  const removeLater = async (): Promise<void> => {
    for (const name of await removeNewer(latest!.path))
      log.warn(`Went back to step ${step}: checkpoint ${name} is removed.`);
    const reason = `Went back to step ${step}.`;
    directory.appendEvent({ event: 'went-back', reason, step, term: directory.term() });
    await noteChanges();
    noteGoneBack();
  };
  const directory = await resumeRunDirectory(path, checkpoint?.cursor.step ?? 0, {
    ...directoryOptions(planned, log),
    removeLater: step === undefined ? undefined : removeLater,
  });
  const write: CheckpointStore['write'] = async (next, taking) => {
    // A run that ends before its first round writes the checkpoint that it resumed once more.
    if (next.cursor.round !== checkpoint?.cursor.round) await directory.rewind();
    return store.write(next, taking);
  };
  // Until a run has gone back, its later checkpoints are those of its former changes.
  const noteOptions = () =>
    step === undefined ? noteChanges() : writeConfig(fileChanges(opening.base!));
  return {
    runId,
    directory,
    store: { ...store, write },
    checkpoint,
    initialWeights,
    steering,
    noteOptions,
    goneBack,
  };
}

function directoryOptions(
  { heldOut, tokenizer, tokenizerConfig, plan, code }: PreparedRun,
  log: Logger,
): RunDirectoryOptions {
  return {
    evaluates: heldOut !== undefined,
    tokenizer: tokenizer?.json,
    tokenizerConfig,
    recipeFiles: code?.files,
    totalSteps: plan.totalSteps,
    info: log.info,
    warn: log.warn,
  };
}

async function weightsOf({
  options: { initOptimizer },
  source,
  planned,
  log,
}: OpenRunOptions): Promise<InitialWeights | undefined> {
  if (
    source === undefined ||
    baseNamedBy({ ...planned.plan, recipe: planned.recipe, source }) !== undefined
  )
    return undefined;
  const basePaths = Object.values(planned.plan.run.bases ?? {}).flatMap(({ files }) =>
    files.map(({ path }) => path),
  );
  const weights = await readWeights(
    source,
    Object.keys(planned.recipe.networks),
    log,
    initOptimizer,
    basePaths,
  );
  return { ...weights, axes: await axesOf(source, planned) };
}

/**
 * The classes, words and features that differ between the run whose weights are taken and the new
 * one.
 */
async function axesOf(
  source: InitSource,
  { recipe, plan: { recipeFile, run, dataDecisions } }: PreparedRun,
): Promise<Axis[]> {
  const before = (await readEarlierRun(source))?.about.given;
  const args = run.recipe.given;
  if (before === undefined || args === undefined) return [];
  // Runs of earlier versions lack some fields. A missing epsilon means that the run was not
  // private.
  const { epsilon: _, ...fallback } = args;
  const asBefore: RecipeArguments = {
    ...fallback,
    ...before,
    settings: { ...args.settings, ...before.settings },
  };
  const earlier = await loadRecipe(recipeFile ?? recipe.name, () => asBefore).catch(
    () => undefined,
  );
  const axes = changedAxes({ recipe: earlier?.recipe, given: before }, { recipe, given: args });
  // A stored run that inherited nothing begins as it did then.
  return dataDecisions.decisions.some(({ topic }) => topic === inheritedTopic)
    ? axes
    : axes.filter(({ kind }) => kind === 'condition');
}
