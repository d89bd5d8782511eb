/**
 * Keeps a copy of a run directory in a bucket, for machines whose disk is lost with them.
 * `restore.ts` brings it back.
 *
 * Uploads go in three lanes, so that nothing waits behind what matters less: the newest checkpoint;
 * after it the line files; and all else. A lane that falls behind skips to the newest state.
 */
import { basename } from 'node:path';
import { text } from 'node:stream/consumers';
import { tokenizerConfigName } from '@lockstep/data';
import {
  type BaseFile,
  type Clock,
  isTemporary,
  LockstepError,
  type Logger,
  onDisk,
  persistently,
  type RunBases,
  systemClock,
  type Timer,
  tokenizerName,
} from '@lockstep/shared';
import type { Checkpoint } from '../checkpoint/header.ts';
import { checkpointName, parseCheckpointName } from '../checkpoint/name.ts';
import { checkpointNames } from '../checkpoint/read.ts';
import type { CheckpointStore } from '../checkpoint/store.ts';
import { bytesBelow, filesBelow } from '../disk/disk-space.ts';
import { leaseName } from '../disk/lease.ts';
import { checkpointRequestName } from '../run/checkpoint-request.ts';
import { evaluationsName, eventsName, lossesName } from '../run/line-files.ts';
import { secretName } from '../run/privacy-secret.ts';
import { configName, previewStep, recipeFolder, type RunDirectory } from '../run/run-directory.ts';
import { type Bucket, NoAnswer, openBucket, type StoredObject } from './bucket.ts';
import { isOlder, mirrorCheckpoints } from './checkpoints.ts';
import { forEachConcurrently, trackContents } from './contents.ts';
import { createCopy } from './copy.ts';

export interface MirroredRun {
  readonly runId: string;
  readonly directory: Pick<RunDirectory, 'path' | 'history'>;
  readonly store: CheckpointStore;
  /** The checkpoint that the run resumes. */
  readonly checkpoint: Pick<Checkpoint, 'cursor' | 'roundsIntoStep'> | undefined;
}

/** The newest checkpoint that is known to be whole in the bucket. */
export interface MirroredCheckpoint {
  readonly step: number;
  /** When this process wrote or resumed it, in milliseconds since 1970. */
  readonly timeMs: number;
}

export type Mirror = ReturnType<typeof createMirror>;

/** The last upload of a run has this long, and a second for each megabyte of its directory. */
const leastFinishMs = 300_000;
const finishBytesPerMs = 1000;

const lineFiles = [lossesName, evaluationsName, eventsName];
/** Files that belong to one process, or must not leave the machine. */
const localFiles = [leaseName, checkpointRequestName, secretName];

/** Whether a checkpoint is of no use without this file. */
const isNeededToResume = (name: string): boolean =>
  [configName, tokenizerName, tokenizerConfigName].includes(name) ||
  name.startsWith(`${recipeFolder}/`);

/** The name of a base's file in a mirror, and so in a run directory that was restored from one. */
export function copyNameOf({ sha256 }: BaseFile): string {
  return `bases/${sha256}.safetensors`;
}

/**
 * Opens a bucket for the copy of a run. Throws `run-exists` if another run is there, `disk` if the
 * bucket cannot be used.
 */
export async function openMirror(
  url: string,
  run: MirroredRun,
  log: Logger,
  bases?: RunBases,
): Promise<Mirror> {
  const bucket = await openBucket(url);
  const listed = await bucket.list();
  const held = await runIdIn(bucket, listed);
  if (held === undefined || held === run.runId)
    return createMirror(run, { bucket, listed, log, bases });
  const sentence = `${url} holds another run, ${held}. Continue that one with --resume and a new --run-dir, or choose another --mirror-to.`;
  throw new LockstepError('run-exists', sentence);
}

/**
 * The run that a bucket holds; undefined if it is empty. Objects that cannot be read count as a
 * run, which must not be overwritten.
 */
async function runIdIn(
  bucket: Bucket,
  listed: readonly StoredObject[],
): Promise<string | undefined> {
  if (listed.length === 0) return undefined;
  const hasConfig = listed.some(({ name }) => name === configName);
  const config = hasConfig ? await text(await bucket.get(configName)) : '';
  try {
    const { about } = JSON.parse(config) as { about: { runId: string } };
    return about.runId;
  } catch {
    return 'whose config.json cannot be read';
  }
}

interface MirrorOptions {
  readonly bucket: Bucket;
  /** What the bucket holds now. */
  readonly listed: readonly StoredObject[];
  readonly log: Pick<Logger, 'info' | 'warn'>;
  readonly bases?: RunBases | undefined;
  readonly clock?: Clock;
}

export function createMirror(
  { directory: { path, history }, store, checkpoint }: Omit<MirroredRun, 'runId'>,
  { bucket, listed, log, bases = {}, clock = systemClock }: MirrorOptions,
) {
  const contents = trackContents(bucket, listed);
  const copy = createCopy(path, contents);
  const checkpoints = mirrorCheckpoints(store, contents);
  // A base from the hub can be fetched there again, by its revision.
  const baseFiles = new Map(
    Object.values(bases)
      .flatMap((base) => (base.source === undefined ? base.files : []))
      .map((file) => [copyNameOf(file), file.path]),
  );
  const missingBases = new Map([...baseFiles].filter(([name]) => !contents.listed(name)));
  const noted = (name: string) => ({ name, timeMs: Date.now() });
  /** The checkpoint that this process has last written or resumed. */
  let newest = checkpoint && noted(checkpointName({ ...checkpoint, step: checkpoint.cursor.step }));
  let mirrored: typeof newest;
  let hasConfig = contents.listed(configName) !== undefined;

  const ownFiles = (): Promise<string[]> =>
    filesBelow(
      path,
      (name, file) =>
        isTemporary(name) ||
        file === 'checkpoints' ||
        localFiles.includes(file) ||
        baseFiles.has(file),
    );
  async function copyNewest(): Promise<void> {
    // A bucket without config.json would count as another run's.
    if (!hasConfig) await copy([configName]);
    hasConfig = true;
    await copy((await ownFiles()).filter(isNeededToResume), { whole: true });
    for (const [name, file] of missingBases) {
      await onDisk(file, () => contents.put(name, file));
      missingBases.delete(name);
    }
    const wanted = newest;
    if (wanted === undefined || wanted === mirrored) return;
    if (!(await checkpoints.upload(wanted.name))) return;
    await checkpoints.removeAbandoned(wanted.name, history.events().wentBackInTerm);
    mirrored = wanted;
  }
  async function copyLines(whole = false): Promise<void> {
    const saved = mirrored;
    await copy(lineFiles, { whole });
    if (saved !== undefined) await checkpoints.removePruned(saved.name);
  }
  async function copyRest(whole = false): Promise<void> {
    const saved = mirrored;
    if (saved !== undefined) await checkpoints.uploadOlder(saved.name);
    const names = await ownFiles();
    await copy(
      names.filter((name) => !isNeededToResume(name) && !lineFiles.includes(name)),
      { whole },
    );
    if (saved === undefined || history.events().wentBackInTerm === 0) return;
    const { step } = parseCheckpointName(saved.name)!;
    const abandoned = (name: string): boolean =>
      (previewStep(name) ?? 0) > step && !names.includes(name);
    await forEachConcurrently(contents.names().filter(abandoned), contents.remove);
  }

  let isFinishing = false;
  let warnedOf: typeof newest;
  const warn = (error: Error): void => {
    // All three lanes fail together.
    if (isFinishing || (warnedOf !== undefined && warnedOf === newest)) return;
    warnedOf = newest;
    log.warn(
      `The copy of this run is not up to date: ${error.message} Training goes on; the next checkpoint tries again.`,
    );
  };
  const later = [createLane(copyLines, warn), createLane(copyRest, warn)];
  const first = createLane(async () => {
    await copyNewest();
    if (!isFinishing) for (const lane of later) lane.run();
  }, warn);

  async function copyAll(whole: boolean): Promise<void> {
    await first.stop();
    await copyNewest();
    await later[0]!.stop();
    await copyLines(whole);
    await later[1]!.stop();
    await copyRest(whole);
    // An older checkpoint may have been pinned until now.
    if (mirrored !== undefined) await checkpoints.removePruned(mirrored.name);
  }

  /**
   * Completes the copy of a run whose coordinator ends, its last checkpoint first. Tries for a
   * while, then throws `disk`. `isComplete`: no file will grow again, so each becomes one object.
   */
  async function finish(isComplete: boolean): Promise<void> {
    isFinishing = true;
    // A silent store has been waited for already, and is not tried again.
    const copyOrSilence = (): Promise<Error | void> =>
      copyAll(isComplete).catch((error: Error) =>
        error.cause instanceof NoAnswer ? error : Promise.reject(error),
      );
    const copying = persistently(copyOrSilence, log.warn, clock);
    copying.catch(() => {});
    const limitMs = leastFinishMs + (await bytesBelow(path)) / finishBytesPerMs;
    let timer: Timer | undefined;
    const overdue = new Promise<Error>((resolve) => {
      const sentence = `${bucket.url} did not take the run within ${Math.round(limitMs / 1000)} s.`;
      timer = clock.after(limitMs, () => resolve(new Error(sentence)));
    });
    const failure = await Promise.race([copying, overdue]).finally(() => {
      timer!.cancel();
      contents.close();
    });
    if (failure === undefined) return log.info(`The run is in ${bucket.url} as well.`);
    const advice = `The run is whole in ${path}; --resume with this --run-dir completes its copy.`;
    throw new LockstepError('disk', `${failure.message} ${advice}`, { cause: failure });
  }

  return {
    /** Uploads what an earlier coordinator has left undone, and warns if the bucket is ahead. */
    async start(): Promise<void> {
      const [own] = await checkpointNames(store.directory);
      const ahead = checkpoints.names().filter((name) => own === undefined || isOlder(own, name));
      if (ahead.length > 0 && history.events().wentBackInTerm === 0)
        log.warn(
          `${bucket.url} has a later checkpoint than ${path}: ${ahead.toSorted().at(-1)!}. To continue from that one, stop this run, and resume with a new --run-dir.`,
        );
      if (newest !== undefined) first.run();
    },
    /** The run's store, which also has each checkpoint uploaded, while training goes on. */
    store: {
      ...store,
      async write(next, taking) {
        const written = await store.write(next, taking);
        newest = noted(basename(written.path));
        first.run();
        return written;
      },
    } satisfies CheckpointStore as CheckpointStore,
    mirrored: (): MirroredCheckpoint | undefined =>
      mirrored && { step: parseCheckpointName(mirrored.name)!.step, timeMs: mirrored.timeMs },
    /** Resolves when no upload is under way. */
    async settled(): Promise<void> {
      for (const lane of [first, ...later]) await lane.settled();
    },
    finish,
    /** Tries to save the last checkpoint of a run that has failed, unless the mirror has ended. */
    async finishAfterFailure(): Promise<void> {
      if (!isFinishing && newest !== undefined) await finish(false);
    },
    /** Ends all uploads. Nothing is sent after the requests that are under way. */
    close(): void {
      isFinishing = true;
      contents.close();
    },
  };
}

/** Runs `work` in the background, one at a time. Requests that come meanwhile are served together. */
function createLane(work: () => Promise<void>, failed: (error: Error) => void) {
  let running: Promise<void> | undefined;
  let isBehind = false;
  async function catchUp(): Promise<void> {
    while (isBehind) {
      isBehind = false;
      await work().catch(failed);
    }
    running = undefined;
  }
  return {
    run(): void {
      isBehind = true;
      running ??= catchUp();
    },
    settled: async (): Promise<void> => running,
    /** Drops the requests that wait, and resolves when the work under way has ended. */
    async stop(): Promise<void> {
      isBehind = false;
      await running;
    },
  };
}
