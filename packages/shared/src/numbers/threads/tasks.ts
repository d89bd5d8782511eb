/** Carries out tasks in a thread that lacks the objects of the main thread, such as an optimizer. */
import { sumPart } from '../kernels/sums.ts';
import { prepareUpdate } from '../kernels/updates.ts';
import type { Task } from '../share.ts';

export function carryOut(task: Task, start: number, end: number): void {
  switch (task.do) {
    case 'sum': {
      const [target, ...sources] = task.flats;
      return sumPart(target, sources, task.rounded, start, end);
    }
    case 'copy': {
      const [target, source] = task.flats;
      return target.set(source.subarray(start, end), start);
    }
    case 'update':
      return prepareUpdate(task, task.flats)(start, end);
  }
}
