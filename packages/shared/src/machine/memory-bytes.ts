import { totalmem } from 'node:os';

/** Memory of a worker with a small model, most of which its libraries take. */
export const smallestWorkerBytes = 2 ** 30;

/** The machine's memory, or what a container may use of it. */
export function memoryBytes(): number {
  const limit = process.constrainedMemory?.() ?? 0;
  return limit > 0 ? Math.min(limit, totalmem()) : totalmem();
}
