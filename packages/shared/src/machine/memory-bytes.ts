import { freemem, totalmem } from 'node:os';
import { memoryHeadroomBytes, memoryLimitBytes } from './control-groups.ts';

/** Memory that is assumed for a worker, as long as nothing is known of its model and its samples. */
export const smallestWorkerBytes = 2 ** 30;

/**
 * The machine's memory, or what a container or a job may use of it. `process.constrainedMemory()`
 * would take a reservation for a limit.
 */
export function memoryBytes(): number {
  return Math.min(totalmem(), memoryLimitBytes());
}

/** What is free of that memory now. On Linux, the page cache counts as free. */
export function freeMemoryBytes(): number {
  return Math.min(freemem(), memoryHeadroomBytes());
}
