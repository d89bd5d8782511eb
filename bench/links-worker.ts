/**
 * A worker of `links`: Lockstep's own runtime, transport and mesh, with networks of the seed GAN's
 * sizes. It sleeps instead of computing, which blocks its thread as a backend does, and loads no
 * TensorFlow.js. Like DDP's sleeping layers it stands for a GPU, which leaves the host's core free.
 */
import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import {
  bucketsOf,
  connect,
  cover,
  createLogger,
  type Manifest,
  roundedPart,
  type RunSettings,
  type Stop,
  systemClock,
} from '@lockstep/shared';
import type { Compute } from '../packages/worker/src/compute/compute-interface.ts';
import { openListener } from '../packages/worker/src/mesh/listener.ts';
import { createMesh } from '../packages/worker/src/mesh/mesh.ts';
import { runWorker } from '../packages/worker/src/runtime.ts';
import { noSharing } from '../packages/worker/src/wire/testing.ts';

function manifestOf(length: number): Manifest {
  const initializer = { kind: 'uniform', min: -0.1, max: 0.1 } as const;
  return {
    parameters: [{ name: 'all', shape: [length], offset: 0, initializer }],
    length,
    topology: {},
  };
}

/** Holds the thread, as computing does. */
function block(ms: number): void {
  if (ms > 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** As in `peers/gloo_all_reduce.py`, whose eight layers are DDP's buckets. */
const backwardShare = 2 / 3;

function sleeping({ shardCount, wire }: RunSettings, shardMs: number): Compute {
  const manifests = { generator: manifestOf(579_728), discriminator: manifestOf(566_273) };
  const byPhase = [manifests.discriminator, manifests.generator];
  const unused = () => Promise.reject(new Error('the benchmark only trains'));
  return {
    manifests,
    longestGradient: manifests.generator.length,
    rounded: byPhase.map((manifest) => roundedPart(wire, [manifest])),
    setWeights: () => {},
    async gradient({ phase, shards, inBuckets }) {
      const { length } = byPhase[phase]!;
      const order = inBuckets === true ? bucketsOf(length).toReversed() : [];
      const backwardMs = inBuckets === true ? backwardShare * shardMs : 0;
      const endMs = performance.now() + shardMs * shards.length - backwardMs;
      const nodes = cover(shards, shardCount);
      // New memory for every answer, as a backend has it. Every format holds the value.
      const flats = nodes.map(() => new Float32Array(length).fill(2 ** -10));
      block(endMs - performance.now());
      const pieceMs = backwardMs / order.length;
      let dueMs = performance.now() + pieceMs;
      // As on a GPU, which has been given the next piece when a bucket is handed on.
      async function computeNext(): Promise<void> {
        block(dueMs - performance.now());
        dueMs = performance.now() + pieceMs;
      }
      return {
        nodes,
        flats,
        outcomes: shards.map((shard) => ({ shard, loss: 1, metrics: {} })),
        overlap: { share: 1 / shards.length, hidesCopies: false },
        pending: inBuckets === true ? { order, computeNext, close() {} } : undefined,
      };
    },
    generate: async ({ count }) => new Float32Array(count * 784),
    evaluate: unused,
    replay: unused,
    fingerprint: async () => '0'.repeat(64),
    dispose: () => {},
  };
}

const [endpoint, name, milliseconds] = process.argv.slice(2) as [string, string, string];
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
  sharing: noSharing,
  openMesh: async () => createMesh(await openListener(endpoint, peer, false), systemClock),
  createCompute: async (run) => sleeping(run, Number(milliseconds)),
  clock: systemClock,
  log: createLogger({ level: 'error' }),
  stopRequested: stop,
});
if (code !== undefined) console.error(`${name}: ${reason}`);
process.exit(code === undefined ? 0 : 1);
