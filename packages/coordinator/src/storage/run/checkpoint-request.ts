/**
 * How `coordinator checkpoint` asks a live run: with a file in its directory. So only who may write
 * there can ask, also from another host that shares the disk.
 */
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type Clock, exists, onDisk, type Timer } from '@lockstep/shared';

export const checkpointRequestName = 'checkpoint-request';
const lookEveryMs = 1000;

/** Throws `disk` if this user may not write the run's directory. */
export async function requestCheckpoint(directory: string): Promise<void> {
  const path = join(directory, checkpointRequestName);
  await onDisk(path, () => writeFile(path, ''));
}

/** Whether a request is still there: the coordinator removes one that it has seen. */
export function isCheckpointRequested(directory: string): Promise<boolean> {
  return exists(join(directory, checkpointRequestName));
}

/** Removes a request. Resolves with whether there was one. */
export function removeCheckpointRequest(directory: string): Promise<boolean> {
  return rm(join(directory, checkpointRequestName)).then(
    () => true,
    () => false,
  );
}

/** Calls `requested` for each request. Returns the function that stops watching. */
export function watchCheckpointRequests(
  directory: string,
  clock: Clock,
  requested: () => void,
): () => void {
  let timer: Timer | undefined;
  const look = async (): Promise<void> => {
    const isRequested = await removeCheckpointRequest(directory);
    if (timer === undefined) return;
    if (isRequested) requested();
    wait();
  };
  const wait = (): void => void (timer = clock.after(lookEveryMs, () => void look()));
  wait();
  return () => {
    timer?.cancel();
    timer = undefined;
  };
}
