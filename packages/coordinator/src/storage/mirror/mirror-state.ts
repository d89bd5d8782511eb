/**
 * Records in the run directory how far its mirror is, so that `coordinator status` needs no
 * credentials. An event would not do: events.jsonl is itself part of the last upload.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { valueIn } from '@lockstep/shared';
import { z } from 'zod';
import { mirrorStateName } from '../run/file-table.ts';
import { writeJson } from '../run/run-directory.ts';
import { createLane } from './lane.ts';

const stateSchema = z.object({
  url: z.string(),
  /** The newest checkpoint that is whole in the bucket. Times are in ISO 8601. */
  checkpoint: z.object({ step: z.int(), time: z.string() }).nullable(),
  /** Whether the last coordinator has uploaded all files at its end. */
  isComplete: z.boolean(),
  /** The last error, until the upload that failed has been made up for. */
  error: z.object({ message: z.string(), time: z.string() }).nullable(),
});
export type MirrorState = z.infer<typeof stateSchema>;

/** Undefined if no coordinator has recorded the state of this mirror in this directory. */
export async function readMirrorState(
  path: string,
  url: string | undefined,
): Promise<MirrorState | undefined> {
  const text = await readFile(join(path, mirrorStateName), 'utf8').catch(() => '');
  const { data } = stateSchema.safeParse(valueIn(text));
  return data?.url === url ? data : undefined;
}

export function recordMirrorState(
  path: string,
  url: string,
  inBucket: () => { readonly step: number; readonly timeMs: number } | undefined,
) {
  /** The error of each kind of upload that has failed, the latest last. */
  const errors = new Map<object, MirrorState['error']>();
  let isComplete = false;
  let isClosed = false;
  let written = '';
  async function write(): Promise<void> {
    const newest = inBucket();
    const state: MirrorState = {
      url,
      checkpoint: newest
        ? { step: newest.step, time: new Date(newest.timeMs).toISOString() }
        : null,
      isComplete,
      error: [...errors.values()].at(-1) ?? null,
    };
    if (isClosed || JSON.stringify(state) === written) return;
    await writeJson(join(path, mirrorStateName), state);
    written = JSON.stringify(state);
  }
  // The run reports a failing disk itself, and needs its mirror most then.
  const { run: update, settled } = createLane(write, () => {});
  const noteError = (kind: object, { message }: Error): void => {
    errors.delete(kind);
    errors.set(kind, { message, time: new Date().toISOString() });
  };
  return {
    update,
    settled,
    /** Returns `upload`, which now records its outcome too. */
    watch: (upload: () => Promise<void>) => async (): Promise<void> => {
      try {
        await upload();
        errors.delete(upload);
      } catch (error) {
        noteError(upload, error as Error);
        throw error;
      } finally {
        update();
      }
    },
    /** Records the outcome of the coordinator's last upload, and nothing after it. */
    async end(failure: Error | void): Promise<void> {
      errors.clear();
      isComplete = failure === undefined;
      if (failure !== undefined) noteError(failure, failure);
      update();
      await settled();
      isClosed = true;
    },
    close: (): void => void (isClosed = true),
  };
}
