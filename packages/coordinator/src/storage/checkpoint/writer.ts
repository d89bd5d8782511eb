/**
 * Writes checkpoints during training, from the model's own memory. If one fails, training
 * continues, and the next one tries again.
 */
import { LockstepError } from '@lockstep/shared';
import type { Checkpoint } from './header.ts';
import type { CheckpointWriteOptions, WrittenCheckpoint } from './store.ts';

export type CheckpointWriter = ReturnType<typeof createCheckpointWriter>;

interface WriterOptions {
  readonly write: (
    checkpoint: Checkpoint,
    taking: CheckpointWriteOptions,
  ) => Promise<WrittenCheckpoint>;
  readonly written: (result: WrittenCheckpoint, seconds: number) => void;
  /**
   * Called when a checkpoint could not be written. `isLast`: whether it is the last of the run, so
   * that `retry` writes it once more.
   */
  readonly failed: (error: unknown, isLast: boolean) => void;
  /**
   * Called when the model's memory has been read, at the latest after `written` or `failed`:
   * training may change it then.
   */
  readonly taken: () => void;
  readonly settled: () => void;
  readonly nowMs: () => number;
}

interface Entry {
  readonly checkpoint: Checkpoint;
  /**
   * Whether training does not change the model after this checkpoint, so that it can be written
   * again.
   */
  readonly isLast: boolean;
}

export function createCheckpointWriter({
  write,
  written,
  failed,
  taken,
  settled,
  nowMs,
}: WriterOptions) {
  /**
   * The checkpoint to write next. One is enough: during a write, the core asks only for the run's
   * last.
   */
  let waiting: Entry | undefined;
  let writing: Promise<void> | undefined;
  let reading = new AbortController();
  let unwritten: (Entry & { readonly error: unknown }) | undefined;

  async function writeOne(entry: Entry): Promise<void> {
    const startMs = nowMs();
    reading = new AbortController();
    try {
      const result = await write(entry.checkpoint, { taken, signal: reading.signal });
      unwritten = undefined;
      written(result, (nowMs() - startMs) / 1000);
    } catch (error) {
      unwritten = { ...entry, error };
      throw error;
    }
  }
  async function writeWaiting(): Promise<void> {
    while (waiting !== undefined) {
      const entry = waiting;
      waiting = undefined;
      await writeOne(entry).catch((error: unknown) => failed(error, entry.isLast));
      taken();
      settled();
    }
    writing = undefined;
  }
  return {
    write(checkpoint: Checkpoint, isLast: boolean): void {
      waiting = { checkpoint, isLast };
      writing ??= writeWaiting();
    },
    /** Discards the checkpoint that is being written: training is about to change the model. */
    giveUp(): void {
      const sentence =
        'Writing the checkpoint timed out, and training went on. Check the disk, or choose another --run-dir.';
      reading.abort(new LockstepError('disk', sentence));
    },
    /**
     * Waits until no checkpoint is being written. Resolves with the error of the last write if it
     * failed.
     */
    async settled(): Promise<unknown> {
      await writing;
      return unwritten?.error;
    },
    /** The run's last checkpoint, if it could not be written. */
    unsaved: (): Checkpoint | undefined =>
      unwritten?.isLast === true ? unwritten.checkpoint : undefined,
    /**
     * Waits until no checkpoint is being written. If the run's last one failed, writes it once
     * more, and throws if that fails too.
     */
    async retry(): Promise<void> {
      await writing;
      // Training has changed the model since any earlier one.
      if (unwritten?.isLast === true) await writeOne(unwritten);
    },
  };
}
