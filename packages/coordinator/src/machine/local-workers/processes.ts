/**
 * Supervises the local workers of `--spawn`: kills silent ones, and restarts those that end, unless
 * they never get anything done, or somebody has stopped one that the run can do without.
 */
import { hostname } from 'node:os';
import { join } from 'node:path';
import {
  type Clock,
  type ErrorEntry,
  errorTable,
  type Failure,
  fromReason,
  type Logger,
  type UserMessage,
  msg,
  option,
  type Timer,
  toReason,
} from '@lockstep/shared';
import type { LocalWorker } from './plan-local-workers.ts';
import { type End, startWorkerProcess, type WorkerProcess } from './worker-process.ts';

export interface SpawnOptions {
  readonly workers: readonly LocalWorker[];
  /** Further workers, which start once one of the others says that its model uses one thread. */
  readonly takeReserve?: (() => readonly LocalWorker[]) | undefined;
  /**
   * Words to put before a worker's command, so that the kernel kills the worker when the
   * coordinator ends; may be empty.
   */
  readonly launcher: readonly string[];
  readonly logDirectory: string;
  readonly logLine: Logger['warn'];
  /**
   * Called when every worker has ended and none will be started again. `failure` is how the last
   * one ended.
   */
  readonly gaveUp: (failure: Failure) => void;
  /** Called for each worker that is not started again, while others still run. */
  readonly gaveUpOne?: (failure: Failure) => void;
  /** How many workers the run needs to go on. */
  readonly minWorkers: number;
  /** Whether the run is over, or has been asked to stop. */
  readonly isRunEnding: () => boolean;
  readonly clock: Clock;
  /** Whether this process may end while workers run, which ends them too. Default: false. */
  readonly isInBackground?: boolean;
}

/** A worker that is connected to the coordinator. */
export interface Participant {
  readonly host: string;
  readonly pid: number;
  /** Whether the worker has prepared, and can compute. */
  readonly isReady: boolean;
  readonly shardsCommitted: number;
  readonly usesOneThread?: true;
}

export type LocalWorkers = ReturnType<typeof startLocalWorkers>;

const firstBackoffMs = 250;
const maximumBackoffMs = 30_000;
/**
 * The more processes of a worker ended within this time, the longer the wait before the next start.
 */
const rememberedMs = 300_000;
/**
 * How many processes of a worker in a row may end without a committed shard. After one more it is
 * not started again.
 */
const maximumFruitless = 6;
/**
 * How long a worker that is not ready may be disconnected. It cannot connect while it loads CUDA's
 * gigabytes or tries the recipe.
 */
const preparingMs = 120_000;
/**
 * How long a worker that was ready may be disconnected. It connects again at once, unless it is
 * stopped or hangs.
 */
const silenceMs = 5_000;

export function startLocalWorkers(options: SpawnOptions, startProcess = startWorkerProcess) {
  const { workers, clock, logLine, logDirectory } = options;
  const host = hostname();
  let left = 0;
  let { takeReserve } = options;
  const start = (worker: LocalWorker): ReturnType<typeof supervise> => {
    left += 1;
    const { name } = worker;
    const logPath = join(logDirectory, `${name}.log`);
    const countOthers = (): number => left - 1;
    return supervise(worker, logPath, options, startProcess, countOthers, (end) => {
      left -= 1;
      const wasStopped = isOrderly(end);
      // The cause is quoted, since the logs of `fit` are deleted when its script ends.
      const logged =
        end.lastLines === undefined
          ? 'It has logged nothing.'
          : `Its log (${logPath}) ends with ${end.lastLines}.`;
      const defaultReason = wasStopped ? 'Somebody has stopped it.' : logged;
      const reason =
        (end.failure && fromReason(end.failure)) ?? limitAdvice(end, left + 1) ?? defaultReason;
      const failure = end.failure ?? {
        code: 'workers-missing',
        ...toReason(
          msg`Worker ${name} ${wasStopped ? 'has ended' : 'cannot run'} (${end.how}). ${reason}`,
        ),
      };
      if (left === 0) return options.gaveUp(failure);
      // Whoever stops all processes at once, as Slurm does, needs no warning of each.
      if (!wasStopped)
        logLine(msg`Worker ${name} ended (${end.how}) and is not started again. ${reason}`);
      options.gaveUpOne?.(failure);
    });
  };
  const supervised = workers.map(start);
  return {
    /** Whether a process is one of these workers. */
    includes: (process: Pick<Participant, 'host' | 'pid'>): boolean =>
      process.host === host && supervised.some((worker) => worker.pid() === process.pid),
    /**
     * Takes the list of connected workers, after every change. A local worker that is missing in it
     * for too long is killed.
     */
    watch(participants: Iterable<Participant>): void {
      const here = new Map(
        [...participants].filter((each) => each.host === host).map((each) => [each.pid, each]),
      );
      for (const worker of supervised) worker.watch(here);
      if (takeReserve === undefined || ![...here.values()].some((each) => each.usesOneThread))
        return;
      supervised.push(...takeReserve().map(start));
      takeReserve = undefined;
    },
    /**
     * Starts no more workers, and resolves when every one has ended. Those that still run after
     * `graceMs` are killed.
     */
    async stop(graceMs: number): Promise<void> {
      takeReserve = undefined;
      const running = supervised.flatMap((worker) => worker.stop() ?? []);
      // Most have been told that the run is over, and end by that. Others were told to wait for the
      // next coordinator.
      const letting = clock.after(graceMs / 2, () => running.forEach((each) => each.letGo()));
      const killing = clock.after(graceMs, () => running.forEach((each) => each.kill()));
      await Promise.all(running.map(({ exited }) => exited));
      for (const timer of [letting, killing]) timer.cancel();
    },
  };
}

/** What to do about a worker that a limit has ended; undefined for other ends. */
function limitAdvice(
  { lackedMemory, processLimit }: End,
  workers: number,
): UserMessage | undefined {
  if (lackedMemory !== true && processLimit === undefined) return undefined;
  const limit = processLimit ?? 'the memory limit of the container or job';
  const fewer =
    workers > 1 ? msg`; or lower ${option('workers')}, which gives the same weights` : '';
  const smaller =
    lackedMemory === true
      ? msg` A new run with more ${option('shards')} computes fewer samples at a time.`
      : '';
  return msg`Raise ${limit}, or end other programs${fewer}.${smaller}`;
}

/** Keeps one local worker running, in one process after the other. */
function supervise(
  worker: LocalWorker,
  logPath: string,
  { clock, logLine, launcher, workers, minWorkers, isRunEnding, isInBackground }: SpawnOptions,
  startProcess: typeof startWorkerProcess,
  countOthers: () => number,
  giveUp: (end: End) => void,
) {
  const { name } = worker;
  let process: WorkerProcess | undefined;
  /** The timer that starts the worker's next process, or kills one that is silent. */
  let timer: Timer | undefined;
  let isReady = false;
  /** Whether the worker's present process had a shard committed. */
  let isFruitful = false;
  /** How many processes of the worker in a row have ended without a committed shard. */
  let fruitless = 0;
  let ends: number[] = [];
  let stopping = false;

  function start(): void {
    isReady = false;
    isFruitful = false;
    process = startProcess(worker, launcher, logPath, logLine, ended);
    if (isInBackground === true) process.unref();
    awaitConnection();
  }
  /** Kills the worker if it does not connect in time, for the first time or again. */
  function awaitConnection(): void {
    const silentMs = isReady ? silenceMs : preparingMs;
    timer = clock.after(silentMs, () => {
      logLine(`Worker ${name} has not said anything for ${silentMs / 1000} s; killing it.`);
      process?.kill();
    });
  }
  function ended(end: End): void {
    timer?.cancel();
    process = undefined;
    if (stopping) return;
    fruitless = isFruitful ? 0 : fruitless + 1;
    const remedy = limitAdvice(end, workers.length);
    // A worker that does not fit may end others too, each time that it starts. The last one gets
    // another try: others may have taken its memory, and the run now goes on in a star.
    const allowedByLimit = end.lackedMemory === true && countOthers() === 0 ? 1 : 0;
    const allowed = remedy === undefined ? maximumFruitless : allowedByLimit;
    const mayReturn = isOrderly(end) ? countOthers() < minWorkers : !isFinal(end.code);
    if (!mayReturn || fruitless > allowed) return giveUp(end);
    ends = [...ends.filter((endMs) => endMs > clock.nowMs() - rememberedMs), clock.nowMs()];
    const backoffMs = Math.min(maximumBackoffMs, firstBackoffMs * 2 ** (ends.length - 1));
    if (isOrderly(end)) {
      timer = clock.after(backoffMs, replaceStopped);
      return;
    }
    const advice = remedy === undefined ? '' : msg` ${remedy}`;
    logLine(
      msg`Worker ${name} ended (${end.how}); starting it again in ${backoffMs / 1000} s.${advice}`,
    );
    timer = clock.after(backoffMs, start);
  }
  /** Decides only after the wait: a signal to all processes may reach the coordinator last. */
  function replaceStopped(): void {
    if (isRunEnding()) return;
    logLine(`Worker ${name} was stopped, but the run needs it: starting it again.`);
    start();
  }
  start();
  return {
    pid: (): number | undefined => process?.pid,
    /**
     * Takes the connected workers of this host, by process ID, and kills this one if it is missing
     * among them for too long.
     */
    watch(here: ReadonlyMap<number | undefined, Participant>): void {
      if (stopping || process === undefined) return;
      const participant = here.get(process.pid);
      if (participant === undefined) {
        if (timer === undefined) awaitConnection();
        return;
      }
      timer?.cancel();
      timer = undefined;
      ({ isReady } = participant);
      isFruitful ||= participant.shardsCommitted > 0;
    },
    /**
     * Ends the supervision: nothing is started or killed any more. Returns the process that still
     * runs, if one does.
     */
    stop(): WorkerProcess | undefined {
      stopping = true;
      timer?.cancel();
      return process;
    },
  };
}

/** Whether a worker has stopped in order: after SIGTERM or Ctrl-C, or at the end of its run. */
function isOrderly({ code }: End): boolean {
  return code === 0 || code === errorTable.stopped.exitCode;
}

/**
 * Whether a worker that ended with this exit code would do so again. A crash has no exit code, or
 * one that no error has.
 */
function isFinal(exitCode: number | null): boolean {
  const entry: ErrorEntry | undefined = Object.values(errorTable).find(
    (each) => each.exitCode === exitCode,
  );
  return entry !== undefined && entry.retryable !== true;
}
