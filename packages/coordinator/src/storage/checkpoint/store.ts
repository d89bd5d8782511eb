/**
 * Writes the checkpoints of a run so that a path holds a whole, valid checkpoint or nothing
 * (invariant I5), and removes old ones. Only for the process that holds the run directory's lock.
 */
import { writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import {
  makeDirectory,
  removeDirectory,
  sha256InPieces,
  sweepTemporaries,
  writeDirectoryAtomically,
} from '@lockstep/shared';
import { sha256OfFiles } from '../disk/hash-files.ts';
import { type EncodedCheckpoint, encodeCheckpoint } from './format.ts';
import { type Checkpoint, headerFileName } from './header.ts';
import { checkpointName, stepName } from './name.ts';
import { checkpointNames, isUsable } from './read.ts';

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
}

export interface WrittenCheckpoint {
  readonly path: string;
  readonly bytes: number;
}

export interface CheckpointStore {
  readonly directory: string;
  /**
   * Writes a checkpoint, and removes old ones. Resolves when it would survive power loss. Throws
   * `disk`; older ones are then untouched.
   */
  write(checkpoint: Checkpoint, taking?: CheckpointWriteOptions): Promise<WrittenCheckpoint>;
}

/**
 * Size from which a thread hashes a checkpoint's files, while training goes on. Hashing less is
 * faster than starting a thread.
 */
const largeBytes = 2 ** 25;

/**
 * Opens a directory of checkpoints, and removes what a killed process left. `keep`: how many usable
 * ones to keep. Throws `disk`.
 */
export async function openCheckpointStore(directory: string, keep = 3): Promise<CheckpointStore> {
  if (!Number.isInteger(keep) || keep < 1)
    throw new Error(`keep is ${keep}; it must be an integer of at least 1`);
  await makeDirectory(directory);
  await sweepTemporaries(directory);
  /**
   * Checkpoints that this process wrote or has read in full, so that `prune` need not read their
   * weights again.
   */
  const checked = new Set<string>();
  let previous: Promise<unknown> = Promise.resolve();

  async function writeAndPrune(
    checkpoint: Checkpoint,
    taking: CheckpointWriteOptions | undefined,
  ): Promise<WrittenCheckpoint> {
    const name = checkpointName({
      step: checkpoint.cursor.step,
      roundsIntoStep: checkpoint.roundsIntoStep,
    });
    const path = join(directory, name);
    const bytes = await writeFiles(path, encodeCheckpoint(checkpoint), taking);
    checked.add(name);
    await prune(name, taking);
    return { path, bytes };
  }
  /**
   * Keeps the newest usable checkpoints, the one just written, and the spared ones. Removes
   * all older ones, usable or not.
   */
  async function prune(justWritten: string, taking?: CheckpointWriteOptions): Promise<void> {
    const names = await checkpointNames(directory);
    const spared = taking?.spare?.(names).map(stepName) ?? [];
    let kept = 0;
    for (const name of names) {
      if (spared.includes(name) && kept >= keep) continue;
      if (name === justWritten) kept += 1;
      else if (kept >= keep) {
        await removeDirectory(join(directory, name));
        checked.delete(name);
      } else if (await isUsable(join(directory, name), checked.has(name))) {
        checked.add(name);
        kept += 1;
      }
    }
  }
  return {
    directory,
    write(checkpoint, taking) {
      const written = previous.then(() => writeAndPrune(checkpoint, taking));
      previous = written.catch(() => {});
      return written;
    },
  };
}

export async function removeNewer(path: string): Promise<string[]> {
  const names = await checkpointNames(dirname(path));
  const newer = names.slice(0, names.indexOf(basename(path)));
  for (const name of newer) await removeDirectory(join(dirname(path), name));
  return newer;
}

/** Writes the files of a checkpoint. Resolves with the size of all together. */
async function writeFiles(
  path: string,
  { flats, headerOf }: EncodedCheckpoint,
  taking?: CheckpointWriteOptions,
): Promise<number> {
  const flatBytes = [...flats.values()].reduce((sum, { byteLength }) => sum + byteLength, 0);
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
    headerBytes = header.byteLength;
    await writeFile(join(directory, headerFileName), header);
  };
  await writeDirectoryAtomically(path, flats, { ...taking, complete });
  return flatBytes + headerBytes;
}
