/**
 * Writes the checkpoints of a run so that a path holds a whole, valid checkpoint or nothing
 * (invariant I5), and removes old ones. Only for the process that holds the run directory's lock.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  exists,
  makeDirectory,
  sha256InPieces,
  sweepTemporaries,
  systemErrorCode,
  writeDirectoryAtomically,
} from '@lockstep/shared';
import { freeBytesAt } from '../disk/disk-space.ts';
import { sha256OfFiles } from '../disk/hash-files.ts';
import { saveForeignFiles } from './foreign-files.ts';
import { type EncodedCheckpoint, encodeCheckpoint } from './format.ts';
import { type Checkpoint, headerFileName, historyFileName } from './header.ts';
import { checkpointName, keepFileName } from './name.ts';
import { createPruner, type Surroundings } from './prune.ts';
import { reservedCheckpoints } from './thinning.ts';

/**
 * How training and the writing of a checkpoint share the model's memory, from which it is written.
 */
export interface CheckpointWriteOptions {
  /**
   * Called when the model's memory has been read, at the end at the latest: training may change it
   * then.
   */
  readonly taken: () => void;
  /**
   * Aborted if training changes the model too early: the checkpoint is then discarded, and `write`
   * throws the signal's reason.
   */
  readonly signal: AbortSignal;
  /** Chooses, from the names of all checkpoints, the steps to keep however old they are. */
  readonly spare?: (names: readonly string[]) => readonly number[];
  /** Makes the text of history.json. It runs beside the writing of the other files. */
  readonly history?: () => Promise<string | undefined>;
}

export interface WrittenCheckpoint {
  readonly path: string;
  readonly bytes: number;
  /** Whether it is never pruned, because somebody asked for it. */
  readonly isKept?: boolean;
}

export interface CheckpointStore {
  readonly directory: string;
  /**
   * Writes a checkpoint, and removes old ones. Resolves when it would survive power loss. Throws
   * `disk`; older ones are then untouched.
   */
  write(checkpoint: Checkpoint, taking?: CheckpointWriteOptions): Promise<WrittenCheckpoint>;
  /** Does work on the files of a checkpoint, which is not pruned until the work has ended. */
  whilePinned<T>(name: string, work: () => Promise<T>): Promise<T>;
}

export interface PruningStore extends CheckpointStore {
  /** Has the next checkpoint kept for good. */
  keepNext(): void;
  /** The checkpoints, and the paths in set-aside/, that were pruned for another reason than a full disk. */
  unwanted(): readonly string[];
}

/**
 * Size from which a thread hashes a checkpoint's files, while training goes on. Hashing less is
 * faster than starting a thread.
 */
const largeBytes = 2 ** 25;

/**
 * Opens a directory of checkpoints, and removes what a killed process left. Throws `disk`.
 *
 * @param keep How many of the newest usable checkpoints to keep.
 * @param olderBytes The budget for older ones, which are thinned by age (`thinning.ts`).
 */
export async function openCheckpointStore(
  directory: string,
  keep = 3,
  olderBytes = 0,
  freeBytes: (path: string) => Promise<number> = freeBytesAt,
  surroundings: Surroundings = {},
): Promise<PruningStore> {
  if (!Number.isInteger(keep) || keep < 1)
    throw new Error(
      `The number of checkpoints to keep is ${keep}; it must be an integer of at least 1`,
    );
  await makeDirectory(directory);
  await sweepTemporaries(directory);
  const pruner = createPruner(directory, { keep, olderBytes, freeBytes, ...surroundings });
  let requests = 0;
  let previous: Promise<unknown> = Promise.resolve();

  function inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = previous.then(work);
    previous = done.catch(() => {});
    return done;
  }
  async function writeAndPrune(
    checkpoint: Checkpoint,
    taking: CheckpointWriteOptions | undefined,
  ): Promise<WrittenCheckpoint> {
    const name = checkpointName({
      step: checkpoint.cursor.step,
      roundsIntoStep: checkpoint.roundsIntoStep,
    });
    const path = join(directory, name);
    const encoded = encodeCheckpoint(checkpoint);
    const flatBytes = sizeOfFlats(encoded);
    const answered = requests;
    const isKept = answered > 0 || (await exists(join(path, keepFileName)));
    await saveForeignFiles(path, surroundings.log);
    // Others may have filled the disk since the last checkpoint.
    if ((await freeBytes(directory)) < reservedCheckpoints * flatBytes)
      await pruner.prune(name, flatBytes, taking?.spare);
    const bytes = await writeFiles(path, encoded, isKept, taking).catch(async (error: unknown) => {
      // A quota does not show in the free space. The next attempt gets the room of older ones.
      if (/^(ENOSPC|EDQUOT)$/.test(systemErrorCode((error as Error).cause) ?? ''))
        await pruner.prune(name, flatBytes, taking?.spare, true).catch(() => {});
      throw error;
    });
    requests -= answered;
    pruner.noteWritten(name);
    await pruner.prune(name, bytes, taking?.spare);
    return { path, bytes, isKept };
  }
  return {
    directory,
    write: (checkpoint, taking) => inTurn(() => writeAndPrune(checkpoint, taking)),
    keepNext: () => void (requests += 1),
    unwanted: pruner.unwanted,
    async whilePinned(name, work) {
      const unpin = pruner.pin(name);
      try {
        return await work();
      } finally {
        // If this fails, the next checkpoint removes it.
        if (unpin()) await inTurn(() => pruner.remove(name)).catch(() => {});
      }
    },
  };
}

function sizeOfFlats({ flats }: EncodedCheckpoint): number {
  return [...flats.values()].reduce((sum, { byteLength }) => sum + byteLength, 0);
}

/** Writes the files of a checkpoint. Resolves with the size of all together. */
async function writeFiles(
  path: string,
  encoded: EncodedCheckpoint,
  isKept: boolean,
  taking?: CheckpointWriteOptions,
): Promise<number> {
  const { flats, headerOf } = encoded;
  const flatBytes = sizeOfFlats(encoded);
  const summarizing = taking?.history?.();
  const summarized = summarizing?.catch(() => {});
  const early: string[] = [];
  if (flatBytes < largeBytes)
    for (const bytes of flats.values()) early.push(await sha256InPieces(bytes));
  let headerBytes = 0;
  const complete = async (directory: string): Promise<void> => {
    const header = headerOf(
      early.length > 0
        ? early
        : await sha256OfFiles([...flats.keys()].map((name) => join(directory, name))),
    );
    const history = await summarizing;
    headerBytes = header.byteLength + Buffer.byteLength(history ?? '');
    await writeFile(join(directory, headerFileName), header);
    if (history !== undefined) await writeFile(join(directory, historyFileName), history);
    if (isKept) await writeFile(join(directory, keepFileName), '');
  };
  try {
    await writeDirectoryAtomically(path, flats, { ...taking, complete });
  } finally {
    // The next checkpoint must not begin its history before this one's has ended.
    await summarized;
  }
  return flatBytes + headerBytes;
}
