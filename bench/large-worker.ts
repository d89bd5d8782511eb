/**
 * A worker of a large network that computes nothing: Lockstep's own worker (runtime, core,
 * transport, carrier), whose gradient is always the same flat. So what is measured is the
 * coordinator and the way there and back, and the memory of both, not a backend's.
 */
import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import {
  connect,
  cover,
  createLogger,
  emptyFlat,
  type Manifests,
  notRounded,
  type RunSettings,
  type Stop,
  systemClock,
} from '@lockstep/shared';
import type { Compute } from '../packages/worker/src/compute/compute-interface.ts';
import { openListener } from '../packages/worker/src/mesh/listener.ts';
import { createMesh } from '../packages/worker/src/mesh/mesh.ts';
import { runWorker } from '../packages/worker/src/runtime.ts';
import { createSharing } from '../packages/worker/src/wire/sharing.ts';

const network = 'autoencoder';

function computeNothing({ shardCount }: RunSettings, length: number): Compute {
  const initializer = { kind: 'uniform', min: -0.1, max: 0.1 } as const;
  const manifests: Manifests = {
    [network]: {
      parameters: [{ name: 'all', shape: [length], offset: 0, initializer }],
      length,
      topology: {},
    },
  };
  const computed = new Float32Array(length);
  return {
    manifests,
    longestGradient: length,
    rounded: [notRounded],
    setWeights: (_network, _version, flat) => {
      if (!Number.isFinite(flat[0]! + flat.at(-1)!))
        throw new Error('the weights that arrived are wrong');
    },
    // As on the backend tensorflow: the gradient is written to memory that is used again, and
    // copied from there to what is offered.
    gradient: async ({ shards }, memory) => {
      const nodes = cover(shards, shardCount);
      const flats = nodes.map((_, sum) => {
        const flat = memory?.(sum, length) ?? emptyFlat(length);
        flat.set(computed.fill(1e-6));
        return flat;
      });
      return { nodes, flats, outcomes: shards.map((shard) => ({ shard, loss: 1, metrics: {} })) };
    },
    workAhead: () => {},
    generate: async () => {
      throw new Error('the recipe draws no pictures');
    },
    evaluate: async () => {
      throw new Error('the recipe has no evaluations');
    },
    replay: async () => {
      throw new Error('nothing is replayed');
    },
    fingerprint: async () => '0'.repeat(64),
    dispose: () => {},
  };
}

const [endpoint, name, length] = process.argv.slice(2) as [string, string, string];
const peer = randomBytes(8).toString('hex');
// However the benchmark ends, its channel closes.
const stop = new Promise<Stop>((resolve) =>
  process.once('disconnect', () => resolve({ reason: 'the benchmark is over' })),
);
const { code, reason } = await runWorker({
  endpoint,
  connect: (events) => connect(endpoint, peer, events),
  identity: {
    peer,
    name,
    host: hostname(),
    machine: 'here',
    pid: process.pid,
    startedMs: performance.timeOrigin,
    backend: 'none',
    device: 'none',
  },
  reconnectTimeoutMs: 60_000,
  stopTimeoutMs: 25_000,
  sharing: createSharing(),
  openMesh: async () => createMesh(await openListener(endpoint, peer, false), systemClock),
  createCompute: async (run) => computeNothing(run, Number(length)),
  clock: systemClock,
  log: createLogger({ level: 'error' }),
  stopRequested: stop,
});
if (code !== undefined) console.error(`${name}: ${reason}`);
process.exit(code === undefined ? 0 : 1);
