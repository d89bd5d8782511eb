/**
 * The process of a local worker. It has its own process group, so that Ctrl-C reaches the
 * coordinator alone, which then tells the workers; and an IPC channel, which the kernel closes
 * however the coordinator ends, kill -9 included: the worker then ends too. If it is stopped and
 * cannot react, the kernel kills it where there is a launcher (`launcher.ts`).
 */
import { spawn } from 'node:child_process';
import { closeSync, fstatSync, openSync } from 'node:fs';
import {
  childEnvironment,
  type Failure,
  failureOf,
  findProcessLimit,
  internalErrorExitCode,
  killFirst,
  killWithChildren,
  readAt,
  watchMemoryKills,
  withFile,
} from '@lockstep/shared';
import type { LocalWorker } from './plan-local-workers.ts';
import { quoteLog } from './quote-log.ts';
import { workerFile } from './worker-package.ts';

export interface End {
  readonly code: number | null;
  /** How the worker ended, for a sentence: 'SIGKILL', 'exit code 5'. */
  readonly how: string;
  /** Whether the kernel has killed the worker for lack of memory. */
  readonly lackedMemory?: boolean;
  /** The limit on processes that was all but reached when the worker crashed. */
  readonly processLimit?: string | undefined;
  /** The error that the worker reported before it ended, if it did. */
  readonly failure: Failure | undefined;
  /** The last lines that this process wrote to its log, in quotes. */
  readonly lastLines?: string | undefined;
}

export interface WorkerProcess {
  /** The process ID; undefined if the worker could not be started. */
  readonly pid: number | undefined;
  /** Makes the worker end by itself, as it does when the coordinator is gone. */
  letGo(): void;
  /** Kills the worker with its whole process group: libraries may have started children. */
  kill(): void;
  /** Lets this process end while the worker runs. */
  unref(): void;
  readonly exited: Promise<void>;
}

const program = workerFile('bin', 'worker.js');
const boundLogEveryMs = 10_000;
/** A worker's threads: `least` counts those of Node and ZeroMQ, and `usual` also those that compute. */
export const threadsOfWorker = { least: 13, usual: 32 } as const;

/**
 * Makes the C library of Linux use pages of 2 MB, if it is set before a process starts. A backend
 * gives each gradient in new memory, and the first access to 100 MB of it takes 130 ms in pages of
 * 4 KB, 35 ms in huge ones.
 */
export const hugePages = { GLIBC_TUNABLES: 'glibc.malloc.hugetlb=1' } as const;

export function startWorkerProcess(
  { name, args, environment, input, core }: LocalWorker,
  launcher: readonly string[],
  logPath: string,
  logLine: (sentence: string) => void,
  ended: (end: End) => void,
): WorkerProcess {
  const log = openLog(name, logPath, logLine);
  const earlierBytes = log === 'ignore' ? 0 : fstatSync(log).size;
  // The launcher and taskset replace themselves by their command, so the child is the worker
  // itself.
  const bound = core === undefined ? [] : ['taskset', '-c', String(core)];
  const [command, ...rest] = [
    ...launcher,
    ...bound,
    process.execPath,
    program,
    '--name',
    name,
    ...args,
  ] as [string, ...string[]];
  const wasKilledForMemory = watchMemoryKills();
  let isKilledHere = false;
  const child = spawn(command, rest, {
    env: { ...hugePages, ...childEnvironment(), ...environment },
    stdio: [input === undefined ? 'ignore' : 'pipe', log, log, 'ipc'],
    detached: true,
  });
  killFirst(child.pid);
  // If the worker ends before it has read its input, its exit is reported.
  child.stdin?.on('error', () => {}).end(input);
  if (log !== 'ignore') closeSync(log);
  let failure: Failure | undefined;
  child.on('message', (message) => (failure = failureOf(message) ?? failure));
  const exited = new Promise<void>((resolve) => {
    // Errors are ignored: a log that is too long does no harm yet.
    const bounding = setInterval(
      () => void boundLog(logPath).catch(() => {}),
      boundLogEveryMs,
    ).unref();
    const end = (code: number | null, how: string): void => {
      clearInterval(bounding);
      resolve();
      const lackedMemory = child.signalCode === 'SIGKILL' && !isKilledHere && wasKilledForMemory();
      const hasCrashed = child.signalCode === 'SIGABRT' || code === internalErrorExitCode;
      ended({
        code,
        how: lackedMemory ? 'killed for lack of memory' : how,
        lackedMemory,
        processLimit: hasCrashed ? findProcessLimit(threadsOfWorker.usual) : undefined,
        failure,
        lastLines: quoteLog(logPath, earlierBytes),
      });
    };
    // 'exit' does not follow when the process could not be started at all.
    child.once('error', (error) => end(internalErrorExitCode, error.message));
    child.once('exit', (code, signal) => end(code, signal ?? `exit code ${code}`));
  });
  return {
    pid: child.pid,
    letGo() {
      if (child.connected) child.disconnect();
    },
    kill() {
      isKilledHere = true;
      killWithChildren(child);
    },
    unref() {
      child.unref();
      child.channel?.unref();
    },
    exited,
  };
}

/**
 * Opens a worker's log. The worker runs without one if it cannot be opened, on a full disk for
 * example.
 */
function openLog(
  name: string,
  path: string,
  logLine: (sentence: string) => void,
): number | 'ignore' {
  try {
    return openSync(path, 'a');
  } catch (error) {
    logLine(`The log of ${name} is lost: ${(error as Error).message}.`);
    return 'ignore';
  }
}

const defaultLimits = { maximumBytes: 8 * 1024 * 1024, keptBytes: 64 * 1024 };

/**
 * Cuts a long log to its last lines while the worker, which always appends to its end, runs. What
 * it writes meanwhile may be lost.
 */
export async function boundLog(
  path: string,
  { maximumBytes, keptBytes } = defaultLimits,
): Promise<void> {
  await withFile(path, 'r+', async (file) => {
    const { size } = await file.stat();
    if (size <= maximumBytes) return;
    const kept = await readAt(file, size - keptBytes, size);
    const lines = kept.subarray(kept.indexOf(0x0a) + 1);
    const sentence = `(This log had ${size} bytes and was cut at ${new Date().toISOString()}. Its last lines follow.)\n`;
    await file.truncate();
    await file.write(Buffer.concat([Buffer.from(sentence), lines]), 0, undefined, 0);
  });
}
