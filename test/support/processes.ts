/**
 * What a run uses on this machine, seen from outside: processes, ports and files. For tests that
 * nothing is left behind.
 *
 * Not responsible for: starting or ending anything (`harness.ts`).
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { access, mkdir, readdir, readFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { basename, dirname, join } from 'node:path';
import type { Run } from './harness.ts';

/**
 * Why tests that look for processes in /proc are skipped, for their `skip` option; false on Linux.
 */
export const needsProc = process.platform === 'linux' ? false : 'needs /proc';

const timeoutMs = 60_000;
const pollMs = 20;

/** Waits for a condition that belongs to no particular program. */
export async function until<T>(
  what: string,
  probe: () => Promise<T | undefined | null | false>,
  withinMs = timeoutMs,
): Promise<T> {
  const deadline = performance.now() + withinMs;
  for (;;) {
    const found = await probe();
    if (found !== undefined && found !== null && found !== false) return found;
    if (performance.now() > deadline) throw new Error(`Timed out waiting for ${what}`);
    await new Promise((resolve) => setTimeout(resolve, pollMs));
  }
}

/** Command lines of live processes, except this one, that contain one of the words. */
export async function processesNaming(words: readonly string[]): Promise<string[]> {
  const pids = (await readdir('/proc')).filter(
    (name) => /^\d+$/.test(name) && Number(name) !== process.pid,
  );
  const commands = await Promise.all(
    pids.map(async (pid) =>
      (await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '')).replaceAll('\0', ' '),
    ),
  );
  return commands.filter((command) => words.some((word) => command.includes(word)));
}

/**
 * State of a process as Linux names it: 'R', 'S', 'T' (stopped), 'Z' ...; undefined once the
 * process is gone.
 */
export async function processState(pid: number): Promise<string | undefined> {
  const text = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => '');
  return /\) (\S)/.exec(text)?.[1];
}

/** Stops a process, and waits until all of its threads have stopped. */
export async function freeze(pid: number): Promise<void> {
  process.kill(pid, 'SIGSTOP');
  await until(`a stopped process ${pid}`, async () => {
    if (needsProc)
      return execFileSync('ps', ['-o', 'stat=', '-p', String(pid)], { encoding: 'utf8' })
        .trim()
        .startsWith('T');
    const threads = await readdir(`/proc/${pid}/task`);
    const states = await Promise.all(threads.map((thread) => processState(Number(thread))));
    return states.every((state) => state === 'T' || state === undefined);
  });
}

/** Continues a stopped process (SIGCONT). Does nothing if it is gone. */
export function thaw(pid: number): void {
  try {
    process.kill(pid, 'SIGCONT');
  } catch {
    // Gone.
  }
}

/** Process ID of a worker's newest process. */
export async function workerPid(run: Run, name: string): Promise<number | undefined> {
  const joined = (await run.events()).findLast(
    (line) => line['event'] === 'worker-joined' && line['worker'] === name,
  );
  return joined?.['pid'] as number | undefined;
}

/**
 * The next port to try. Test files that run side by side have process IDs close to one another, and
 * must not take the same ports in turn.
 */
let nextPort = 10_000 + ((process.pid * 6_181) % 10_000);

/**
 * Finds a free port for programs that must find each other again after a restart. It is below those
 * that others take meanwhile: runs under Slurm (20000 to 29999), and whoever asks the kernel for
 * any port (from 32768).
 */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = nextPort;
    nextPort = port === 19_999 ? 10_000 : port + 1;
    if (await isPortFree(port)) return port;
  }
}

export async function isPortFree(port: number): Promise<boolean> {
  const server = createServer();
  return await new Promise((resolve) => {
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}

export async function exists(path: string): Promise<boolean> {
  return await access(path).then(
    () => true,
    () => false,
  );
}

/**
 * Makes a temporary directory for a run's own processes beside its run directory, so that whatever
 * they leave in it is theirs.
 */
export async function privateTemporary(runDirectory: string): Promise<string> {
  const path = join(dirname(runDirectory), 'private-tmp');
  await mkdir(path);
  return path;
}

export interface Traces {
  readonly directory: string;
  readonly endpoint: string;
  readonly metricsUrl: string;
  readonly temporary: string;
}

/**
 * The directories and addresses at which a run could leave something; asked for while it listens,
 * for `assertNothingLeft`.
 */
export async function tracesOf(run: Run, temporary: string): Promise<Traces> {
  return {
    directory: run.directory,
    endpoint: await run.endpoint(),
    metricsUrl: await run.metricsUrl(),
    temporary,
  };
}

/**
 * Checks that an ended run has left no process, port, socket file, temporary file or shared memory.
 * Processes get time to end by themselves.
 */
export async function assertNothingLeft({
  directory,
  endpoint,
  metricsUrl,
  temporary,
}: Traces): Promise<void> {
  let left: string[] = [];
  await until(
    'the end of every process of the run',
    async () => (left = await processesNaming([directory, endpoint])).length === 0,
  ).catch(() => {
    assert.deepEqual(left, [], 'processes left');
  });
  for (const address of [endpoint, metricsUrl].filter((each) => !each.startsWith('ipc:'))) {
    assert.ok(await isPortFree(Number(new URL(address).port)), `${address} is still taken`);
  }
  if (endpoint.startsWith('ipc://'))
    assert.equal(await exists(endpoint.slice('ipc://'.length)), false, 'the socket file is left');
  assert.deepEqual(await readdir(temporary), [], 'files left in the temporary directory');
  // Shared memory has a name only for a moment, and another test's run may just be in that moment.
  await until(
    'a /dev/shm without files of Lockstep',
    async () =>
      !(await readdir('/dev/shm').catch(() => [] as string[])).some((name) =>
        name.startsWith('lockstep'),
      ),
  );
}

/** Names of unfinished files in a run directory. */
export async function unfinishedIn(directory: string): Promise<string[]> {
  return (await readdir(directory, { recursive: true })).filter((path) =>
    basename(path).startsWith('.tmp-'),
  );
}
