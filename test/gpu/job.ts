/**
 * Real programs on a GPU, which a check watches and disturbs while they train.
 *
 * Responsible for: starting them, a deadline for every wait, and ending them.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { visibleGpus } from '@lockstep/shared';
import type { Status } from '../../packages/coordinator/src/reporting/status.ts';
import { bins, readTrained, temporaryDirectory, type Trained } from '../../bench/coordinator.ts';
import { flagsOf, lastLines, type Program, start } from '../../bench/processes.ts';

const pollMs = 10;
const answerMs = 10_000;
/** Time for a coordinator to write its checkpoint and end its workers, before all are killed. */
const stopMs = 5000;

/** Flags with which a coordinator starts one worker, on the first GPU if the backend has any. */
export const spawnFlags = (backend: string): string[] => [
  '--spawn',
  // Unless it is given a GPU, `jit` takes the CPU.
  ...flagsOf({ backend, workers: 1, ...(backend === 'jit' && { gpus: 0 }) }),
];

/** A run's status, and when it was read, in milliseconds since its coordinator was started. */
export type Moment = Status & { readonly atMs: number };

export type Job = Awaited<ReturnType<typeof createJob>>;

/** Lets `use` start programs on one run directory, and ends them all, within `timeoutMs`. */
export async function withJob<T>(
  timeoutMs: number,
  use: (job: Job) => Promise<T>,
  environment: NodeJS.ProcessEnv = {},
): Promise<T> {
  const job = await createJob(timeoutMs, environment);
  try {
    return await use(job);
  } finally {
    await job.end();
  }
}

const hasEnded = ({ child }: Program): boolean => (child.exitCode ?? child.signalCode) !== null;

async function createJob(timeoutMs: number, environment: NodeJS.ProcessEnv) {
  const deadlineMs = performance.now() + timeoutMs;
  const directory = await temporaryDirectory();
  const runDirectory = join(directory.path, 'run');
  const endpoint = `ipc://${join(directory.path, 'coordinator')}`;
  const programs = new Set<Program>();
  let coordinator: Program;
  let startedMs = 0;
  let last: Moment | undefined;

  const launch = (args: readonly string[]): Program => {
    const program = start(process.execPath, args, { environment });
    programs.add(program);
    return program;
  };
  const failure = (program: Program, problem: string): Error =>
    new Error(`${program.command}\n${problem}:\n${lastLines(program)}`);
  const url = (): string | undefined => /Metrics at (\S+)/.exec(coordinator.stdout())?.[1];
  const get = async (address: string): Promise<string> => {
    const signal = AbortSignal.timeout(answerMs);
    return (await fetch(new URL(address, url()), { signal })).text();
  };

  /** A worker that has failed is the reason why a coordinator waits in vain. */
  async function poll<T>(what: string, look: () => Promise<T | undefined>): Promise<T> {
    for (; ; await sleep(pollMs)) {
      const found = await look();
      if (found !== undefined) return found;
      for (const program of programs) {
        const end = program.child.exitCode ?? program.child.signalCode;
        if (end !== null && (end !== 0 || program === coordinator))
          throw failure(program, `ended with ${end} before ${what}`);
      }
      if (performance.now() > deadlineMs) {
        const state = last === undefined ? '' : `, at step ${last.step}: ${last.reason}`;
        throw failure(
          coordinator,
          `did not reach ${what} in ${Math.round(timeoutMs / 1000)} s${state}`,
        );
      }
    }
  }

  async function kill(program: Program): Promise<void> {
    programs.delete(program);
    program.child.kill('SIGKILL');
    await waitFor(program);
  }

  return {
    startCoordinator(flags: readonly string[]): Program {
      const places = flagsOf({ 'run-dir': runDirectory, bind: endpoint, 'metrics-port': 0 });
      startedMs = performance.now();
      return (coordinator = launch([bins.coordinator, ...flags, ...places]));
    },
    /** Workers have a GPU each, or share those that there are, which `--spawn` would refuse. */
    async startWorker(backend: string, index: number): Promise<Program> {
      const isOnNvidia = backend === 'cuda' || backend === 'jit';
      const gpus = isOnNvidia ? (await visibleGpus(process.env)).length : 0;
      const device = isOnNvidia && { gpu: index % Math.max(1, gpus) };
      const flags = flagsOf({ backend, ...device, connect: endpoint, 'metrics-port': 0 });
      return launch([bins.worker, ...flags]);
    },
    /** Waits until the run has completed so many steps. */
    reach: (step: number): Promise<Moment> =>
      poll(`step ${step}`, async () => {
        const text = url() && (await get('/status').catch(() => undefined));
        // While it plans, a coordinator answers only for its health.
        if (!text?.includes('"step"')) return undefined;
        last = { ...(JSON.parse(text) as Status), atMs: performance.now() - startedMs };
        return last.step >= step ? last : undefined;
      }),
    /** Reads a path of the coordinator's HTTP server, or the whole address of a worker's. */
    get,
    kill,
    async finish(): Promise<Trained> {
      await poll('its end', async () => (coordinator.child.exitCode === 0 ? true : undefined));
      return readTrained(runDirectory);
    },
    async end(): Promise<void> {
      for (const { child } of programs) child.kill('SIGTERM');
      await Promise.all([...programs].map(waitFor));
      // A worker that hangs on the GPU outlives its coordinator, and would slow down all that follows.
      const orphans = hasEnded(coordinator) ? [] : (last?.workers.each ?? []);
      for (const { pid } of orphans) killIfAlive(pid);
      await Promise.all([...programs].map(kill));
      await directory.remove();
    },
  };
}

/** A process that waits for a driver may outlive even SIGKILL. */
async function waitFor(program: Program): Promise<void> {
  const deadlineMs = performance.now() + stopMs;
  while (!hasEnded(program) && performance.now() < deadlineMs) await sleep(pollMs);
}

function killIfAlive(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // It has ended by itself.
  }
}
