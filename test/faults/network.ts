/**
 * What lies between the processes of a run that faults happen to. What it survives on one host, it
 * has to survive on any network.
 *
 * Not responsible for: the faults of a link (`actions.ts`).
 */
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import {
  type ClientKeys,
  readCoordinatorKey,
  readWorkerKey,
  type ServerKeys,
} from '@lockstep/shared';
import type { Faults } from '../support/proxy.ts';
import { makeKeys } from '../support/scenarios.ts';

/**
 * Properties of the network under a run, which can be combined. `mesh`: workers exchange tensors
 * among themselves. `slow`: 1 Gbit/s to the coordinator, and 20 ms there and back.
 */
export const networkTraits = ['mesh', 'keys', 'slow'] as const;
type NetworkTrait = (typeof networkTraits)[number];

export const networkVariable = 'LOCKSTEP_FAULTS_NETWORK';
/** Properties of the network that `npm run test:faults -- --network` asks for. */
export const traitsAsked = (process.env[networkVariable]?.split(',') ?? []) as NetworkTrait[];

export interface Network {
  /** Flags of the coordinator on this network, each time it is started. */
  readonly args: readonly string[];
  /** Speed and delay of a link that has no fault. */
  readonly link: Faults;
  readonly keys: LinkKeys | undefined;
}

/**
 * Keys of a link that reads messages: it is a coordinator to the worker, and a worker to the
 * coordinator.
 */
export interface LinkKeys {
  readonly server: ServerKeys;
  readonly client: ClientKeys;
  /** Path of the worker's key file. */
  readonly file: string;
}

export async function makeNetwork(t: TestContext): Promise<Network> {
  const directory = traitsAsked.includes('keys') ? await makeKeys(t, 'worker') : undefined;
  return {
    args: [
      ...(traitsAsked.includes('mesh') ? ['--topology', 'mesh'] : []),
      ...(directory === undefined ? ['--insecure'] : ['--keys', directory]),
    ],
    link: traitsAsked.includes('slow') ? { bytesPerSecond: 125_000_000, delayMs: 10 } : {},
    keys: directory === undefined ? undefined : await keysIn(directory),
  };
}

async function keysIn(directory: string): Promise<LinkKeys> {
  const file = join(directory, 'worker.key');
  const { secretKey } = await readCoordinatorKey(join(directory, 'coordinator.key'));
  return { server: { secretKey, allows: () => true }, client: await readWorkerKey(file), file };
}
