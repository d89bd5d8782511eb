/**
 * One of the threads that share long work. It reports when it rests: koffi crashes a process that
 * exits while a thread is inside it.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { adoptRoutines } from '../kernels/machine-code.ts';
import { type Board, type Job, mayWork, rest, takeParts, wake } from './job.ts';
import { canFindFlats, flatAt } from './memory.ts';
import type { Task } from '../share.ts';
import { carryOut } from './tasks.ts';

export interface ThreadData {
  readonly board: Board;
  /** This thread's number, from 1. */
  readonly thread: number;
}

const { board, thread } = workerData as ThreadData;
canFindFlats();
rest(board, thread);
parentPort!.postMessage('ready');
parentPort!.on('message', (job: Job) => {
  if (wake(board, thread)) work(job);
  rest(board, thread);
});

function work({ task, length, routines, counts }: Job): void {
  adoptRoutines(routines);
  const own = { ...task, flats: task.flats.map(flatAt) } as unknown as Task;
  const parts = takeParts(counts, length, (start, end) => carryOut(own, start, end));
  while (mayWork(board) && parts.next().done !== true);
}
