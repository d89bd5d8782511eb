/** What a session needs of its machine: ports, a clock, shared memory, threads and local workers. */
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  backgroundClock,
  type Carriers,
  type Clock,
  countMemoryKills,
  createCarriers,
  createThreads,
  exists,
  freeMemoryBytes,
  type ListenOptions,
  type Logger,
  type OwnThreads,
  readToken,
  removeDirectory,
  type ServerTransport,
  system,
  systemClock,
  threadsBeside,
} from '@lockstep/shared';
import { compileUpdates } from '@lockstep/tensorflow';
import type { Options } from '../options/option-table.ts';
import type { WorkerTimes } from '../reporting/worker-times.ts';
import { acquireLock } from '../storage/disk/lock.ts';
import type { RunDirectory } from '../storage/run/run-directory.ts';
import type { Runtime } from '../training/runtime.ts';
import type { Cleanups } from '../machine/cleanups.ts';
import type { Placement } from '../planning/placement/place-workers.ts';
import { openDefaultKeys } from '../machine/keys/default-keys.ts';
import { createToken, keyFilesIn, openRunKeys, type RunKeys } from '../machine/keys/run-keys.ts';
import { listenForWorkers } from './listen-for-workers.ts';
import type { LocalWorkers } from '../machine/local-workers/processes.ts';
import { spawnWorkers } from '../machine/local-workers/spawn-workers.ts';
import { adviseOnBind, onlyGivenPorts, openFirstFree, type PortChoices } from './ports.ts';
import type { Program } from './program.ts';
import { type ReportedRun, type Reporting, startReporting } from './start-reporting.ts';

/** Whatever a method opens, it has `cleanups` close. */
export interface Host {
  readonly clock: Clock;
  readonly log: Logger;
  /** Whether the runtime emits the times for the timeline of `--trace`. */
  readonly isTraced?: boolean;
  /** Opens the address at which workers connect. */
  listen(
    cleanups: Cleanups,
    refused: NonNullable<ListenOptions['refused']>,
  ): Promise<{ readonly transport: ServerTransport; readonly endpoint: string }>;
  /** Starts the metrics, the live page and the progress line. */
  report(
    run: ReportedRun,
    directory: RunDirectory,
    workerTimes: () => WorkerTimes | undefined,
    cleanups: Cleanups,
  ): Promise<Reporting>;
  /** Whether the kernel has killed a process of this container or job for memory, since the start. */
  hasLackedMemory?(): boolean;
  /** The free memory of this container or machine, where the kernel kills for a lack of it. */
  readonly freeBytes?: (() => number) | undefined;
  createCarriers(): Carriers;
  createThreads?(): OwnThreads;
  /** Starts the workers of `--spawn`. Without a run directory, their logs are temporary. */
  spawn?(
    endpoint: string,
    runtime: Runtime,
    runDirectory: string | undefined,
    cleanups: Cleanups,
  ): Promise<LocalWorkers | undefined>;
}

/** Who may connect to the two ports. Undefined: everybody. */
export interface Access {
  readonly keys: RunKeys | undefined;
  readonly metricsToken: string | undefined;
}

/**
 * Only its user can join a run, or read the pages of a private one, unless `--insecure` says
 * otherwise.
 */
export async function readAccess(options: Options, log: Logger): Promise<Access> {
  const keys = await openKeys(options, log);
  if (options.metricsToken !== undefined)
    return { keys, metricsToken: await readToken(options.metricsToken) };
  if (keys === undefined || options.epsilon === undefined) return { keys, metricsToken: undefined };
  const file = keys.directory && keyFilesIn(keys.directory).token;
  // Without a file, only the printed link opens the pages.
  return {
    keys,
    metricsToken: file && (await exists(file)) ? await readToken(file) : createToken(),
  };
}

async function openKeys(
  { keys, insecure, spawn }: Options,
  log: Logger,
): Promise<RunKeys | undefined> {
  if (keys !== undefined) return openRunKeys(keys, log);
  return insecure ? undefined : openDefaultKeys(spawn, log);
}

export function createHost(
  { options, devices, recipeFile }: Placement,
  { keys, metricsToken }: Access,
  program: Program,
  ports: PortChoices = onlyGivenPorts(options),
): Host {
  const { log, whenNeeded, onWorkersLost, listenForWorkers: listen = listenForWorkers } = program;
  const isInBackground = whenNeeded !== undefined;
  const clock = isInBackground ? backgroundClock : systemClock;
  compileUpdates(log.info);
  const earlierKills = countMemoryKills();
  return {
    clock,
    log,
    isTraced: options.trace,
    async listen(cleanups, refused) {
      const open = async (bind: string) => {
        const lock = await acquireLock('endpoint', bind);
        const listening = { options: { ...options, bind }, keys, whenNeeded, log };
        try {
          return { lock, transport: await listen(listening, refused) };
        } catch (error) {
          await lock.release();
          throw error;
        }
      };
      const { lock, transport } = await openFirstFree(ports.bind, open, async () => {
        // This process may hold the metrics port itself.
        await program.earlyHealth?.close();
        return adviseOnBind(options, recipeFile);
      });
      cleanups.defer(lock.release);
      cleanups.defer(
        () => transport.close(0),
        () => keys?.close(),
      );
      return { transport, endpoint: transport.endpoint };
    },
    report: (run, directory, workerTimes, cleanups) =>
      startReporting(
        { options, keys, metricsToken, program, ports },
        run,
        directory,
        workerTimes,
        cleanups,
      ),
    hasLackedMemory: () => countMemoryKills() > earlierKills,
    freeBytes: system.isLinux ? freeMemoryBytes : undefined,
    createCarriers: () => createCarriers(options.carrier),
    // All cores: local workers wait while the weights are updated.
    createThreads: () =>
      createThreads({ count: () => options.threads ?? threadsBeside(0), warn: log.warn }),
    async spawn(endpoint, runtime, runDirectory, cleanups) {
      const logDirectory =
        runDirectory === undefined
          ? await makeTemporaryDirectory(cleanups)
          : join(runDirectory, 'workers');
      const workers = await spawnWorkers(
        {
          options,
          recipeFile,
          devices,
          keys,
          logDirectory,
          clock,
          isInBackground,
          onWorkersLost,
          log,
        },
        endpoint,
        runtime,
      );
      cleanups.defer(() => workers?.stop(0));
      return workers;
    },
  };
}

async function makeTemporaryDirectory(cleanups: Cleanups): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 'lockstep-draw-'));
  cleanups.defer(() => removeDirectory(path));
  return path;
}
