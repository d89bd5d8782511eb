/**
 * A file that a run can do without, such as a timeline. Bytes are appended in the background, and
 * lost if the disk does not take them.
 */
import { type FileHandle, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { makeDirectory, writeAt } from '@lockstep/shared';

interface ExpendableFileOptions {
  /** The first bytes of the file, written with the first that are appended. */
  readonly beginning: () => Uint8Array;
  readonly lost: (reason: string) => void;
  /** How many bytes may wait for a slow disk. Further ones are lost. */
  readonly maximumWaitingBytes?: number;
}

/**
 * Makes or replaces a file that a run can do without, with the first appended bytes. Never throws,
 * and never makes the caller wait.
 */
export function createExpendableFile(
  path: string,
  { beginning, lost, maximumWaitingBytes = 2 ** 23 }: ExpendableFileOptions,
) {
  let file: FileHandle | undefined;
  let end = 0;
  let waiting: Uint8Array[] = [];
  let waitingBytes = 0;
  let writing: Promise<void> | undefined;
  let hasLost = false;
  let isClosed = false;

  function lose(reason: string): void {
    if (!hasLost) lost(reason);
    hasLost = true;
  }
  async function write(): Promise<void> {
    // Bytes appended in the same turn of the event loop are written together.
    await Promise.resolve();
    while (waiting.length > 0) {
      const bytes = Buffer.concat(end === 0 ? [beginning(), ...waiting] : waiting);
      waiting = [];
      waitingBytes = 0;
      try {
        if (file === undefined) {
          await makeDirectory(dirname(path));
          file = await open(path, 'w');
        }
        await writeAt(file, bytes, end);
        end += bytes.length;
      } catch (error) {
        lose((error as Error).message);
        // A part of a record would make the rest unreadable.
        await file?.truncate(end).catch(() => {});
      }
    }
    writing = undefined;
  }
  return {
    append(bytes: Uint8Array): void {
      if (isClosed) return;
      if (waitingBytes + bytes.length > maximumWaitingBytes) return lose('the disk is too slow');
      waiting.push(bytes);
      waitingBytes += bytes.length;
      writing ??= write();
    },
    /** Writes the bytes that still wait for the disk, and closes the file. Safe to repeat. */
    async close(): Promise<void> {
      isClosed = true;
      await writing;
      const opened = file;
      file = undefined;
      await opened?.close().catch((error: Error) => lose(error.message));
    },
  };
}
