/**
 * Carries out tasks in a thread that lacks the objects of the main thread, such as the optimizer's
 * memory.
 */
import { kernelCall, moveAverage, updateBlock } from '../kernels/resident.ts';
import {
  blockBytes,
  blockLength,
  createWorkspace,
  restStart,
  type Workspace,
} from '../kernels/workspace.ts';
import { sumPart } from '../kernels/sums.ts';
import type { Task, UpdateTask } from '../share.ts';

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
      return update(task, start, end);
  }
}

const maximumSlots = 2;
let made: Workspace | undefined;

function update(
  { flats, kernel, constants, limit, averageShare }: UpdateTask,
  from: number,
  to: number,
): void {
  const [weights, gradient, ...others] = flats;
  const average = averageShare === undefined ? undefined : others.pop();
  const workspace = (made ??= createWorkspace('Memory of a thread', maximumSlots * blockBytes));
  const slots = others.map(
    (_, index) => new Float32Array(workspace.buffer, restStart + index * blockBytes, blockLength),
  );
  const call = kernelCall(
    kernel,
    slots.map(({ byteOffset }) => byteOffset),
    constants,
  );
  for (let start = from; start < to; start += blockLength) {
    const end = Math.min(to, start + blockLength);
    const own = weights.subarray(start, end);
    // What lies beyond the end of a slot is updated too, and never read.
    others.forEach((flat, index) => slots[index]!.set(flat.subarray(start, end)));
    updateBlock(workspace, own, gradient.subarray(start, end), 0, call, limit);
    others.forEach((flat, index) => flat.set(slots[index]!.subarray(0, end - start), start));
    if (average !== undefined) moveAverage(average.subarray(start, end), own, averageShare!);
  }
}
