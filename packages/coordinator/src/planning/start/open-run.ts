/** Opens a run on disk, new or resumed: locks its directory, and reads or makes what is in it. */
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import {
  closeCache,
  closeToOthers,
  LockstepError,
  type Logger,
  makeDirectory,
  systemClock,
  version,
  writeFileAtomically,
} from '@lockstep/shared';
import type { Cleanups } from '../../machine/cleanups.ts';
import type { ConfigFile } from '../../options/resolve-options.ts';
import { acquireLease } from '../../storage/disk/lease.ts';
import { acquireLock } from '../../storage/disk/lock.ts';
import {
  carryOut,
  listRunFiles,
  removeUntrained,
  removeUnused,
} from '../../storage/lifecycle/carry-out.ts';
import { checkOwnFolders } from '../../storage/lifecycle/descent.ts';
import { markLinkedFolders, surveyLinkedFolders } from '../../storage/lifecycle/linked-folders.ts';
import { createRescue } from '../../storage/lifecycle/rescue.ts';
import { openStores } from '../../storage/lifecycle/stores.ts';
import { markHome } from '../../storage/mirror/home.ts';
import { configName } from '../../storage/run/file-table.ts';
import {
  claimRunDirectory,
  createRunDirectory,
  recoverTemporaries,
  resumeRunDirectory,
  type RunDirectory,
  type RunDirectoryOptions,
} from '../../storage/run/run-directory.ts';
import { checkVacant } from '../advice/refusals.ts';
import { buildConfigFile, changedNumerics, type Numerics } from '../config-file.ts';
import type { PlannedRun } from '../initial-weights/starting-weights.ts';
import {
  openEmptyBucket,
  type PlannedStart,
  planNewStart,
  planResumedStart,
} from './plan-start.ts';
import type { PreparedRun } from '../plan.ts';
import { trustCode } from '../run-code/trust.ts';
import { readRunMetadata } from '../run-metadata.ts';

export type OpenRun = Readonly<Awaited<ReturnType<typeof openRun>>>;

interface OpenedDirectory {
  readonly start: PlannedStart;
  readonly directory: RunDirectory;
  readonly lost: Promise<LockstepError>;
}

export async function openRun(first: PlannedRun, log: Logger, cleanups: Cleanups) {
  const {
    origin: { resumes },
    options: { keep, keepOlder },
    plan,
    code,
  } = first;
  // The code that this run trains with may be opened again from its copy.
  if (code !== undefined) await trustCode(code.hash);
  // A run that adds nothing to the cache may still have its data there.
  closeCache();
  let planned = first;
  let numerics: Numerics | undefined;
  let beginning: Promise<void> | undefined;
  let noting: Promise<void> | undefined;
  const { start, directory, lost } = await (resumes === undefined
    ? openNew(planned, () => beginning !== undefined, log, cleanups)
    : openResumed(resumes, planned, log, cleanups));
  cleanups.defer(directory.close, () => noting);
  const { path } = directory;
  const { store, mirror } = await openStores({ path, ...start.resumed?.decision }, start.bucket, {
    keep,
    keepOlder,
    log,
    bases: plan.run.bases,
  });
  await mirror?.checkPermissions();
  // The bucket belongs to the coordinator that has taken the run over.
  void lost.then(mirror?.close);
  // A run that has failed comes here with its mirror unfinished, and keeps its own error.
  cleanups.defer(() =>
    mirror?.finishAfterFailure().catch((error: Error) => log.error(error.message)),
  );
  const original = await readRestorableConfig(path, planned, start);
  const config = (): ConfigFile => buildConfig(planned, start, numerics);
  const begin = async (): Promise<void> => {
    await markLinkedFolders(path);
    if (start.resumed !== undefined) await carryOut(directory, start.resumed, config());
    if (mirror !== undefined) await markHome(path).then(mirror.start);
  };
  return {
    ...start,
    directory,
    store,
    mirror,
    /** Resolves when a coordinator on another host has taken the run directory over: this one must end. */
    lost,
    rescue: await createRescue(path, config, mirror),
    /**
     * To be called once nothing refuses the command any more. Without that, a new run's directory is
     * removed again, and a resumed run and its mirror stay as they were.
     */
    begin: (): Promise<void> => (beginning ??= begin()),
    /** Replaces the plan before the first step, as for another kind of device. */
    async replan(other: PreparedRun): Promise<void> {
      planned = { ...planned, ...other };
      if (beginning !== undefined) await directory.writeConfig(config());
    },
    /**
     * Records in config.json which backend computes the run. Call it once the first worker of a run
     * without a checkpoint of this release is ready.
     */
    computesWith(found: Numerics): void {
      const change = changedNumerics(planned, found, start.initialSha256);
      if (change !== undefined) log.warn(change);
      numerics = found;
      // A run that has left its GPUs may choose a second time.
      noting = (
        noting?.then(() => directory.writeConfig(config())) ?? directory.writeConfig(config())
      ).catch((error: Error) =>
        log.error(
          `The backend of this run could not be recorded in config.json; training continues: ${error.message}`,
        ),
      );
    },
    /**
     * Puts back the config.json of another release, if no worker has been admitted. Call it when the
     * workers refuse the recipe: that release is then the only one that can resume the run.
     */
    async restoreConfig(): Promise<void> {
      if (original !== undefined && numerics === undefined)
        await writeFileAtomically(join(path, configName), original);
    },
  };
}

/**
 * The config.json that another release has written. Undefined if the resume records there what must
 * not be lost: a rollback, or the steps that a private run has spent.
 */
async function readRestorableConfig(
  path: string,
  { origin: { base }, plan }: PlannedRun,
  { resumed }: PlannedStart,
): Promise<Buffer | undefined> {
  const { lockstepVersion = version } = resumed === undefined ? {} : readRunMetadata(base!.file);
  if (lockstepVersion === version || (resumed?.decision.rollback ?? plan.run.privacy) !== undefined)
    return undefined;
  // A run that is restored from its mirror has none yet.
  return readFile(join(path, configName)).catch(() => undefined);
}

/** Makes a directory, and keeps other coordinators out, on this host (lock) and on others (lease). */
async function lockDirectory(
  path: string,
  log: Logger,
  cleanups: Cleanups,
): Promise<Pick<OpenedDirectory, 'lost'> & { readonly firstMade: string | undefined }> {
  cleanups.defer((await acquireLock('run-directory', path)).release);
  const firstMade = await makeDirectory(path);
  const { release, lost } = await acquireLease(path, { clock: systemClock, warn: log.warn });
  cleanups.defer(release);
  const linked = await surveyLinkedFolders(path);
  checkOwnFolders(path, linked);
  for (const { target } of linked)
    cleanups.defer((await acquireLock('linked-folder', target)).release);
  return { lost, firstMade };
}

/**
 * Keeps other users out of a private run's directory, since the guarantee does not hold against its
 * readers, or throws `config-invalid`. A resumed run stays shared with a group: its owner has done that.
 */
function closeIfPrivate(path: string, { options, origin }: PlannedRun): void {
  if (options.epsilon === undefined) return;
  if (closeToOthers(path, origin.resumes === undefined ? 0o077 : 0o007)) return;
  const remedy =
    origin.resumes === undefined
      ? 'Give --run-dir a new folder on a disk with modes, such as that of your home folder'
      : 'Move it into your home folder, and resume it there';
  throw new LockstepError(
    'config-invalid',
    `${path} cannot be closed to other users: it is not yours alone, or its disk ignores modes. The privacy guarantee would not hold against those who can read it. ${remedy}.`,
  );
}

async function openNew(
  planned: PlannedRun,
  hasBegun: () => boolean,
  log: Logger,
  cleanups: Cleanups,
): Promise<OpenedDirectory> {
  const {
    commandLine,
    options: { runDir, mirrorTo },
    plan,
    recipe,
  } = planned;
  let start = await planNewStart(planned, log);
  const claimed =
    runDir === undefined
      ? await claimRunDirectory(plan.recipeFile ?? recipe.name, new Date())
      : undefined;
  const path = claimed?.path ?? resolve(runDir!);
  const { lost, firstMade } = await lockDirectory(path, log, cleanups);
  if (await checkVacant(path, commandLine, planned)) {
    log.info(`The run in ${path} has not trained a step, so this one replaces it.`);
    await removeUntrained(path);
  }
  const before = await listRunFiles(path);
  cleanups.defer(() =>
    hasBegun() ? undefined : removeUnused(path, before, claimed?.firstMade ?? firstMade),
  );
  closeIfPrivate(path, planned);
  if (mirrorTo !== undefined) start = { ...start, bucket: await openEmptyBucket(mirrorTo) };
  const directory = await createRunDirectory(
    path,
    buildConfig(planned, start),
    directoryOptions(planned, log),
  );
  return { start, directory, lost };
}

async function openResumed(
  path: string,
  planned: PlannedRun,
  log: Logger,
  cleanups: Cleanups,
): Promise<OpenedDirectory> {
  const { lost } = await lockDirectory(path, log, cleanups);
  closeIfPrivate(path, planned);
  await recoverTemporaries(path);
  const start = await planResumedStart(path, planned, log);
  const directory = await resumeRunDirectory(
    path,
    start.checkpoint?.cursor.step ?? 0,
    directoryOptions(planned, log),
  );
  return { start, directory, lost };
}

function buildConfig(
  planned: PlannedRun,
  { runId, initialSha256, checkpoint, record, bucket }: PlannedStart,
  numerics?: Numerics,
): ConfigFile {
  const {
    options,
    origin: { resumes, base },
    context: { source },
  } = planned;
  const stored = resumes === undefined ? {} : base!.file;
  const initFrom = source?.canonical ?? (stored.initFrom as string | undefined);
  return buildConfigFile({ ...options, initFrom, mirrorTo: bucket?.bucket.url }, planned, {
    ...(numerics ?? { ...checkpoint, ...readRunMetadata(stored) }),
    ...record,
    runId,
    initialSha256,
  });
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
