/** What a session needs of its machine: ports, the keys to them, a clock and local workers. */
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  backgroundClock,
  countMemoryKills,
  exists,
  type ListenOptions,
  type Logger,
  readToken,
  removeDirectory,
  systemClock,
} from '@lockstep/shared';
import { compileUpdates } from '@lockstep/tensorflow';
import type { Options } from '../options/option-table.ts';
import { acquireLock } from '../storage/disk/lock.ts';
import type { Runtime } from '../training/runtime.ts';
import type { Cleanups } from '../machine/cleanups.ts';
import type { Placement } from '../planning/placement/place-workers.ts';
import { openDefaultKeys } from '../machine/keys/default-keys.ts';
import { createToken, keyFilesIn, openRunKeys, type RunKeys } from '../machine/keys/run-keys.ts';
import { listenForWorkers } from './listen-for-workers.ts';
import { spawnWorkers } from '../machine/local-workers/spawn-workers.ts';
import { adviseOnBind, onlyGivenPorts, openFirstFree, type PortChoices } from './ports.ts';
import type { Program } from './program.ts';

export type Host = ReturnType<typeof createHost>;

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

/** Whatever a method of the host opens, it has `cleanups` close. */
export function createHost(
  { options, devices, recipeFile }: Placement,
  access: Access,
  program: Program,
  ports: PortChoices = onlyGivenPorts(options),
) {
  const { keys } = access;
  const { log, whenNeeded, onWorkersLost, listenForWorkers: listen = listenForWorkers } = program;
  const isInBackground = whenNeeded !== undefined;
  const clock = isInBackground ? backgroundClock : systemClock;
  compileUpdates(log.info);
  const earlierKills = countMemoryKills();
  return {
    options,
    access,
    program,
    ports,
    clock,
    log,
    /** Opens the address at which workers connect. */
    async listen(cleanups: Cleanups, refused: NonNullable<ListenOptions['refused']>) {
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
      return transport;
    },
    /** Whether the kernel has killed a process of this container or job for memory, since the start. */
    hasLackedMemory: () => countMemoryKills() > earlierKills,
    /** Starts the workers of `--spawn`. Without a run directory, their logs are temporary. */
    async spawn(
      endpoint: string,
      runtime: Runtime,
      runPath: string | undefined,
      cleanups: Cleanups,
    ) {
      const logDirectory =
        runPath === undefined ? await makeTemporaryDirectory(cleanups) : join(runPath, 'workers');
      const spawning = { options, recipeFile, devices, keys, logDirectory, clock, log };
      const workers = await spawnWorkers(
        { ...spawning, isInBackground, onWorkersLost },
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
