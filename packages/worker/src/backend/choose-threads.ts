import {
  findNodeShare,
  type Logger,
  memoryBytes,
  smallestWorkerBytes,
  type ThreadedRun,
  threadsPerWorker,
  usableCores,
  whyOneThread,
} from '@lockstep/shared';
import type { Run } from '../core/events.ts';

export interface ThreadedWorker {
  /** The value of --threads. */
  readonly threads: number | undefined;
  readonly processes: number;
  /** Whether it has `--processes 0`, and so leaves no room for workers that have yet to connect. */
  readonly takesMachine?: boolean;
  readonly backend: string;
  /** Whether its backend has threads: an old TensorFlow has none. */
  readonly hasThreads: boolean;
}

/**
 * Decides how many threads each process of a worker has in a run, and logs it. Without
 * --threads, it shares the cores with the workers that the coordinator counts for this machine, or
 * with the tasks that Slurm has on this node.
 */
export function chooseThreads(
  { threads: given, processes, takesMachine, backend, hasThreads }: ThreadedWorker,
  run: ThreadedRun & Pick<Run, 'workers'>,
  log: Pick<Logger, 'debug' | 'info' | 'warn'>,
  machine = { cores: usableCores(), memoryBytes: memoryBytes() },
  environment: NodeJS.ProcessEnv = process.env,
): number {
  const obstacle = hasThreads
    ? whyOneThread(run, backend)
    : 'only jit on a CPU, and the TensorFlow for CPUs that lockstep-native installs, have threads';
  if (obstacle !== undefined) {
    if ((given ?? 1) > 1) log.warn(`--threads ${given} has no effect: ${obstacle}.`);
    else if (hasThreads) log.debug(`Using 1 CPU thread: ${obstacle}.`);
    return 1;
  }
  const {
    count: possible = 1,
    awaited = 0,
    bytesEach: workerBytes = smallestWorkerBytes,
  } = run.workers ?? {};
  const share = findNodeShare(environment, machine.cores);
  const count = share?.tasks ?? (takesMachine ? Math.max(1, possible - awaited) : possible);
  const threads =
    given ??
    threadsPerWorker({
      cores: share === undefined ? machine.cores : share.cores * share.tasks,
      // The coordinator may be on this machine too.
      memoryBytes: machine.memoryBytes - Math.min(smallestWorkerBytes, workerBytes),
      workers: count * processes,
      workerBytes,
    });
  const amount = `${threads} CPU thread${threads === 1 ? '' : 's'}`;
  const where = processes === 1 ? '' : ' in each process';
  const others = share === undefined ? 'workers may share this machine' : 'tasks share this node';
  const why = given === undefined && count > 1 ? `, since ${count} ${others}` : '';
  log.info(`Using ${amount}${where}${why} (see --threads).`);
  return threads;
}
