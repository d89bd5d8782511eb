import { totalmem } from 'node:os';
import { memoryLimitBytes } from './control-groups.ts';

/** Memory of a worker with a small model, most of which its libraries take. */
export const smallestWorkerBytes = 2 ** 30;

/** The machine's memory, or what a container or a job may use of it. */
export function memoryBytes(): number {
  return Math.min(totalmem(), process.constrainedMemory?.() || Infinity, memoryLimitBytes());
}
