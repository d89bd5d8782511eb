/**
 * Keeps a copy of a run directory in a bucket, for machines whose disk is lost with them.
 * `restore.ts` brings it back.
 *
 * Uploads go in three lanes, so that nothing waits behind what matters less: the newest checkpoint;
 * after it the line files; and all else. A lane that falls behind skips to the newest state.
 */
import { basename } from 'node:path';
import {
  type Clock,
  LockstepError,
  type Logger,
  persistently,
  type RunBases,
  systemClock,
  type Timer,
} from '@lockstep/shared';
import type { CheckpointFiles } from '../checkpoint/format.ts';
import type { CheckpointStore } from '../checkpoint/store.ts';
import { bytesBelow } from '../disk/disk-space.ts';
import { type Bucket, NoAnswer, type StoredObject } from './bucket.ts';
import { createClaim, Overtaken } from './claim.ts';
import { trackContents } from './contents.ts';
import { createLane } from './lane.ts';
import { recordMirrorState } from './mirror-state.ts';
import { watchPermissions } from './permissions.ts';
import { createUploads, type MirroredRun, newestInBucket } from './uploads.ts';

export type Mirror = ReturnType<typeof createMirror>;

/** The last upload of a run has this long, and a second for each megabyte of its directory. */
const leastFinishMs = 300_000;
const finishBytesPerMs = 1000;

export interface MirrorOptions {
  readonly bucket: Bucket;
  /** What the bucket holds now. */
  readonly listed: readonly StoredObject[];
  readonly log: Pick<Logger, 'info' | 'warn'>;
  readonly bases?: RunBases | undefined;
  readonly clock?: Clock;
}

export function createMirror(
  run: MirroredRun,
  { bucket, listed, log, bases = {}, clock = systemClock }: MirrorOptions,
) {
  const { path } = run;
  const permissions = watchPermissions(bucket, log.warn);
  const contents = trackContents(
    bucket,
    listed,
    permissions.noteRefusedDeletion,
    createClaim(bucket, listed, log),
  );
  const uploads = createUploads(run, contents, bases);
  const state = recordMirrorState(path, bucket.url, () => newestInBucket(uploads, contents));
  let isStarted = false;
  let isFinishing = false;
  let warnedOf: unknown;
  const warn = (error: Error): void => {
    // All three lanes fail together, and a prefix is lost only once.
    const occasion = error.cause instanceof Overtaken ? error : uploads.newest();
    if (isFinishing || warnedOf === occasion) return;
    warnedOf = occasion;
    log.warn(describeFailure(error));
  };
  const laneOf = (upload: () => Promise<void>) => createLane(state.watch(upload), warn);
  const [lines, rest] = [laneOf(uploads.copyLines), laneOf(uploads.copyRest)];
  const first = laneOf(async () => {
    if (uploads.newest() === undefined) return uploads.takeOver();
    await uploads.copyNewest();
    if (!isFinishing) for (const lane of [lines, rest]) lane.run();
  });

  /**
   * Completes the copy of a run whose coordinator ends, its last checkpoint first. Tries for a
   * while, then throws `disk`. `isComplete`: no file will grow again, so each becomes one object.
   */
  async function finish(isComplete: boolean): Promise<void> {
    isFinishing = true;
    const copyAll = async (): Promise<void> => {
      await first.stop().then(uploads.copyNewest).then(state.update);
      await lines.stop().then(() => uploads.copyLines(isComplete));
      await rest.stop().then(() => uploads.copyRest(isComplete));
      // An older checkpoint may have been pinned until now.
      await uploads.copyLines(isComplete);
    };
    const limitMs = leastFinishMs + (await bytesBelow(path)) / finishBytesPerMs;
    const failure = await tryWithin(limitMs, state.watch(copyAll), { bucket, log, clock });
    contents.close();
    await state.end(failure);
    if (failure === undefined) return log.info(`The run is in ${bucket.url} as well.`);
    throw incompleteCopy(path, failure);
  }
  const write: CheckpointStore['write'] = async (next, taking) => {
    const written = await run.store.write(next, taking);
    uploads.noteWritten(basename(written.path));
    first.run();
    return written;
  };

  return {
    /** Claims the prefix, and uploads what an earlier coordinator has left undone. Until then, the bucket is left alone. */
    start(): void {
      isStarted = true;
      state.update();
      first.run();
    },
    /** The run's store, which also has each checkpoint uploaded, while training goes on. */
    store: { ...run.store, write },
    url: bucket.url,
    checkPermissions: permissions.check,
    mirrored: uploads.mirrored,
    checkpoints: uploads.checkpoints,
    isBeforeRollback: uploads.isBeforeRollback,
    /** Uploads a checkpoint that the run directory could not take. Throws `disk`. */
    rescue: (name: string, files: CheckpointFiles): Promise<void> =>
      first.settled().then(() => uploads.rescue(name, files)),
    /** Resolves when no upload is under way. */
    async settled(): Promise<void> {
      for (const lane of [first, lines, rest, state]) await lane.settled();
    },
    finish,
    /** Tries to save the last checkpoint of a run that has failed, unless the mirror has ended. */
    async finishAfterFailure(): Promise<void> {
      if (isStarted && !isFinishing && uploads.newest() !== undefined) await finish(false);
    },
    /** Ends all uploads. Nothing is sent after the requests that are under way. */
    close(): void {
      isFinishing = true;
      contents.close();
      state.close();
    },
  };
}

const describeFailure = ({ message, cause }: Error): string =>
  cause instanceof Overtaken
    ? `${message} Training goes on without a mirror. If the other replaces this one, stop this one. Otherwise resume it with another --mirror-to.`
    : `The --mirror-to copy of this run is not up to date: ${message} Training goes on; the next checkpoint tries again.`;

function incompleteCopy(path: string, failure: Error): LockstepError {
  const way =
    failure.cause instanceof Overtaken
      ? 'and another --mirror-to gives it its own'
      : 'completes its';
  const advice = `The run is complete in ${path}; --resume with this --run-dir ${way} copy.`;
  return new LockstepError('disk', `${failure.message} ${advice}`, { cause: failure });
}

/** Repeats `copy` while it fails. Resolves with the last error if it gives up. */
async function tryWithin(
  limitMs: number,
  copy: () => Promise<void>,
  { bucket, log, clock }: Pick<MirrorOptions, 'bucket' | 'log'> & { readonly clock: Clock },
): Promise<Error | void> {
  let isOverdue = false;
  // A silent store has been waited for already, and a lost prefix stays lost.
  const copyOrGiveUp = (): Promise<Error | void> =>
    copy().catch((error: Error) =>
      isOverdue || error.cause instanceof NoAnswer || error.cause instanceof Overtaken
        ? error
        : Promise.reject(error),
    );
  let timer: Timer | undefined;
  const overdue = new Promise<Error>((resolve) => {
    timer = clock.after(limitMs, () => {
      isOverdue = true;
      resolve(
        new Error(
          `The upload of the run to ${bucket.url} did not finish within ${Math.round(limitMs / 1000)} s.`,
        ),
      );
    });
  });
  return Promise.race([persistently(copyOrGiveUp, log.warn, clock), overdue])
    .catch((error: Error) => (error instanceof LockstepError ? error : Promise.reject(error)))
    .finally(() => timer!.cancel());
}
