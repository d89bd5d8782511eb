/**
 * Keeps a copy of a run directory in a bucket, for machines whose disk is lost with them.
 * `restore.ts` brings it back.
 */
import { text } from 'node:stream/consumers';
import {
  type BaseFile,
  LockstepError,
  type Logger,
  persistently,
  type RunBases,
} from '@lockstep/shared';
import type { CheckpointStore } from '../checkpoint/store.ts';
import type { RunDirectory } from '../run/run-directory.ts';
import { type Bucket, NoAnswer, openBucket } from './bucket.ts';
import { createCopy } from './copy.ts';

interface MirroredRun {
  readonly runId: string;
  readonly directory: RunDirectory;
}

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
  { runId, directory }: MirroredRun,
  log: Logger,
  bases?: RunBases,
) {
  const bucket = await openBucket(url);
  const held = await runIdIn(bucket);
  if (held === undefined || held === runId) return createMirror(directory.path, bucket, log, bases);
  const sentence = `${url} holds another run, ${held}. Continue that one with --resume and a new --run-dir, or choose another --mirror-to.`;
  throw new LockstepError('run-exists', sentence);
}

/**
 * The run that a bucket holds; undefined if it is empty. Objects that cannot be read count as a
 * run, which must not be overwritten.
 */
async function runIdIn(bucket: Bucket): Promise<string | undefined> {
  const names = await bucket.list();
  if (names.length === 0) return undefined;
  const config = names.includes('config.json') ? await text(await bucket.get('config.json')) : '';
  try {
    const { about } = JSON.parse(config) as { about: { runId: string } };
    return about.runId;
  } catch {
    return 'whose config.json cannot be read';
  }
}

export function createMirror(directory: string, bucket: Bucket, log: Logger, bases: RunBases = {}) {
  // A base from the hub can be fetched there again, by its revision.
  const files = Object.values(bases).flatMap((base) =>
    base.source === undefined ? base.files : [],
  );
  const copy = createCopy(
    directory,
    bucket,
    new Map(files.map((file) => [copyNameOf(file), file.path])),
  );
  let copying: Promise<void> | undefined;
  let isBehind = false;
  const copyWhileBehind = async (): Promise<void> => {
    while (isBehind) {
      isBehind = false;
      await copy({ whole: false }).catch((error: Error) => {
        log.warn(
          `The copy of this run is not up to date: ${error.message} Training goes on; the next checkpoint tries again.`,
        );
      });
    }
    copying = undefined;
  };
  return {
    /**
     * Wraps a store of checkpoints, so that the copy in the bucket is renewed after each
     * checkpoint, while training goes on.
     */
    follow: (store: CheckpointStore): CheckpointStore => ({
      ...store,
      async write(checkpoint, taking) {
        const written = await store.write(checkpoint, taking);
        isBehind = true;
        copying ??= copyWhileBehind();
        return written;
      },
    }),
    /** Completes the copy of a run that has ended. Tries for a while, then throws `disk`. */
    async finish(): Promise<void> {
      isBehind = false;
      await copying;
      // A silent store has been waited for already, and is not tried again.
      const copyOrSilence = () =>
        copy({ whole: true }).catch((error: Error) =>
          error.cause instanceof NoAnswer ? error : Promise.reject(error),
        );
      const silence = await persistently(copyOrSilence, log.warn);
      if (silence !== undefined) {
        const advice = `The run is whole in ${directory}; --resume with this --run-dir completes its copy.`;
        throw new LockstepError('disk', `${silence.message} ${advice}`, { cause: silence });
      }
      log.info(`The run is in ${bucket.url} as well.`);
    },
  };
}
