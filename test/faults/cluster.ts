/**
 * A run of real processes that faults can act on: a coordinator that can be killed and resumed at
 * the same address, and workers started by hand, each behind a link of its own.
 *
 * Not responsible for: which faults (`plan.ts`), or for starting anything again by itself
 * (`nemesis.ts`).
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import {
  type Program,
  type Run,
  start,
  startRun,
  temporaryDirectory,
  tinyRecipe,
} from '../support/harness.ts';
import { freePort, privateTemporary } from '../support/processes.ts';
import { type Proxy, startProxy } from '../support/proxy.ts';
import { type FrameLink, openFrameLink } from './frame-link.ts';
import { makeNetwork, type Network } from './network.ts';
import { shiftedBy } from './tools.ts';

export const shape = ['--shards', '4', '--batch-size', '16', '--grid-every', '0'];

/**
 * How tensors reach the workers. `mixed`: every second worker is as if on another host, and gets
 * its tensors in messages.
 */
export type CarrierMix = 'shm' | 'inline' | 'mixed';

export interface ClusterOptions {
  readonly steps: number;
  readonly workers: readonly string[];
  readonly carrier: CarrierMix;
  /** Further flags of the coordinator. */
  readonly args?: readonly string[];
  /** Environment variables of the workers; the next field has the coordinator's. */
  readonly environment?: NodeJS.ProcessEnv;
  readonly ofCoordinator?: NodeJS.ProcessEnv;
  /** Whether the clocks of the processes can be shifted (`tools.ts`). */
  readonly clock?: true | undefined;
  /** Where the run directory is made; a new temporary directory if undefined. */
  readonly place?: string;
}

/** A worker's name, its link to the coordinator, and a way to start it there. */
export interface Place {
  readonly name: string;
  /** The proxy that the worker connects to; it leads to `frames`, and that to the coordinator. */
  readonly bytes: Proxy;
  readonly frames: FrameLink;
  readonly environment: NodeJS.ProcessEnv;
  worker: Program | undefined;
  start(): void;
}

export interface Cluster {
  readonly directory: string;
  readonly temporary: string;
  readonly bind: string;
  readonly places: readonly Place[];
  readonly network: Network;
  /** The coordinator's newest process, which may have ended. */
  run: Run;
  /** Starts a new coordinator that resumes the run, after the last one has ended. */
  resume(args?: readonly string[]): Promise<void>;
}

export async function startCluster(t: TestContext, options: ClusterOptions): Promise<Cluster> {
  const { steps, workers, carrier, args = [], clock } = options;
  const network = await makeNetwork(t);
  const directory = join(options.place ?? (await temporaryDirectory(t)), 'run');
  const temporary = await privateTemporary(directory);
  const bind = `tcp://127.0.0.1:${await freePort()}`;
  const ofAll = {
    TMPDIR: temporary,
    ...(clock === undefined ? {} : shiftedBy(clockFileOf(directory))),
  };
  if (clock !== undefined) await writeFile(clockFileOf(directory), '+0');
  const common = {
    bind,
    directory,
    environment: { ...ofAll, ...options.ofCoordinator },
    timeoutMs: 240_000,
  };
  const length = ['--steps', String(steps), '--workers', String(workers.length)];
  const run = await startRun(t, {
    ...common,
    args: [
      ...shape,
      ...length,
      '--recipe',
      tinyRecipe,
      ...carrierArgs(carrier),
      ...network.args,
      ...args,
    ],
  });
  const places: Place[] = [];
  const cluster: Cluster = {
    directory,
    temporary,
    bind,
    places,
    network,
    run,
    async resume(args = []) {
      cluster.run = await startRun(t, { ...common, args: ['--resume', ...network.args, ...args] });
    },
  };
  for (const [index, name] of workers.entries()) {
    const hidesMemory = carrier === 'mixed' && index % 2 === 1;
    places.push(
      await makePlace(t, {
        name,
        bind,
        environment: { ...ofAll, ...options.environment },
        hidesMemory,
        network,
      }),
    );
  }
  return cluster;
}

/** Path of the file that says how far the clocks of a run's processes are from the truth. */
export function clockFileOf(directory: string): string {
  return join(directory, '..', 'clock');
}

export function carrierArgs(carrier: CarrierMix): string[] {
  return carrier === 'inline' ? ['--carrier', 'inline'] : [];
}

interface PlaceOptions {
  readonly name: string;
  readonly bind: string;
  readonly environment: NodeJS.ProcessEnv;
  readonly hidesMemory: boolean;
  readonly network: Network;
}

async function makePlace(
  t: TestContext,
  { name, bind, environment, hidesMemory, network }: PlaceOptions,
): Promise<Place> {
  const { keys, link } = network;
  const frames = await openFrameLink(bind, { hidesMemory, keys });
  t.after(() => frames.close());
  const bytes = await startProxy(t, frames.endpoint);
  bytes.set(link);
  frames.hangUp = () => bytes.cut();
  const place: Place = {
    name,
    bytes,
    frames,
    environment: { ...environment },
    worker: undefined,
    start() {
      const key = keys === undefined ? [] : ['--key', keys.file];
      const args = [
        '--connect',
        bytes.endpoint,
        '--name',
        name,
        '--backend',
        'jit',
        '--recipe',
        tinyRecipe,
        ...key,
      ];
      place.worker = start(t, 'worker', args, place.environment);
    },
  };
  return place;
}
