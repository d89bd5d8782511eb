import { blockLength } from '../kernels/workspace.ts';
import type { Threads } from '../share.ts';
import { carryOut } from './tasks.ts';

/**
 * Shares work between the calling thread and a simulated one. `isOurs` decides for each block
 * whether the calling thread computes it.
 */
export function cutting(isOurs: () => boolean): Threads {
  return {
    *share(length, work, task) {
      for (let start = 0; start < length; start += blockLength) {
        const end = Math.min(length, start + blockLength);
        if (isOurs()) work(start, end);
        else carryOut(task, start, end);
        yield;
      }
    },
  };
}
