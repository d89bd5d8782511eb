/**
 * A simulated worker process, from start to end: the real runtime, with arithmetic in place of a
 * backend.
 */
import assert from 'node:assert/strict';
import { bucketsOf, type RunSettings } from '@lockstep/shared';
import type { Compute } from '../../packages/worker/src/compute/compute-interface.ts';
import type { GradientAnswer } from '../../packages/worker/src/compute/gradient-job.ts';
import { readingSamples } from '../../packages/worker/src/compute/inputs/own-samples.ts';
import { createHostReplica } from '../../packages/worker/src/compute/replica/host-replica.ts';
import type { Replica } from '../../packages/worker/src/compute/replica/replica.ts';
import { createMesh } from '../../packages/worker/src/mesh/mesh.ts';
import { type Outcome, runWorker } from '../../packages/worker/src/runtime.ts';
import type { MemorySharing } from '../../packages/worker/src/wire/sharing.ts';
import { type Process, sleep } from './clock.ts';
import { silentLog, stopTimeoutMs } from './coordinator.ts';
import { endpoint, type Link, type SimulatedNetwork } from './network.ts';
import type { Random } from './random.ts';
import type { Lie } from './world.ts';
import {
  dataset,
  datasetInfo,
  recipe,
  fingerprintOf,
  usualBackend,
  gradientOfShards,
  longestGradient,
  manifests,
  imagesOf,
  phases,
  roundedIn,
  scoresOfShards,
} from './training.ts';

/**
 * How long a worker looks for a lost coordinator, as `--reconnect-timeout` is when nothing else is
 * said.
 */
export const reconnectTimeoutMs = 300_000;

const longestPieceMs = 10_000;

/** Votes for both phases from the start. */
const forBuckets = { votes: () => [0, 1], note() {} };

export interface WorkerOptions {
  readonly name: string;
  readonly backends: readonly string[] | undefined;
  /** Without a host of its own, it is a worker of a release that knows no probes. */
  readonly host: string | undefined;
  readonly process: Process;
  readonly startedMs: number;
  readonly link: Link;
  readonly network: SimulatedNetwork;
  readonly sharing: MemorySharing;
  readonly random: Random;
  /** Whether the worker can compute gradients in buckets. */
  readonly hasBuckets: boolean;
  /** How long it compiles for each set of shards that is new to it. */
  readonly compileMs: number;
  /** How many times longer than usual the worker computes. */
  readonly slowness: () => number;
  /** Which bit of the gradient that the worker computes now must be wrong; undefined if none. */
  readonly wrongBit: () => Lie['bit'] | undefined;
  /** Called with each replica that the worker creates. */
  readonly keeps: (replica: Replica) => void;
  readonly stopRequested: Promise<string>;
}

export function startWorker(options: WorkerOptions): Promise<Outcome> {
  const {
    name,
    process,
    startedMs,
    link,
    network,
    sharing,
    host,
    backends = [usualBackend],
  } = options;
  let backend = backends[0]!;
  const life = Number(process.name.split('.').at(-1));
  const hasData = life % 3 === 1;
  return runWorker({
    endpoint,
    connect: (events) => network.connect(process, process.name, link, events),
    identity: {
      peer: process.name,
      name,
      host: host ?? 'host',
      ...(host !== undefined && { version: '0' }),
      ...(backends.length > 1 && { followsRun: true }),
      pid: 1,
      backend,
      device: 'none',
      startedMs,
    },
    reconnectTimeoutMs,
    stopTimeoutMs,
    sharing,
    // Every second life takes its answers for long ones.
    longAnswerBytes: life % 2 === 0 ? Infinity : 1,
    openMesh: async () =>
      createMesh(await network.openListener(process, link), process.clock, {
        mayShare: false,
        // Loans are too short here for most votes. Every fourth life votes as a real one.
        ...(options.hasBuckets && life % 4 !== 3 && { newBallot: () => forBuckets }),
      }),
    dataSha256: () => (hasData ? datasetInfo.sha256 : undefined),
    identify: () => ({ backend, device: 'none' }),
    async createCompute(run) {
      backend = run.backends?.find((each) => backends.includes(each)) ?? backend;
      const compute = await createCompute(run, options);
      const reading = hasData ? readingSamples(compute, { dataset }, recipe, run) : compute;
      return {
        ...reading,
        fingerprint: async () => fingerprintOf(backend),
        async createReplica(networks) {
          const replica = await createHostReplica(reading, run, networks, process.clock);
          options.keeps(replica);
          return replica;
        },
      };
    },
    clock: process.clock,
    log: silentLog,
    stopRequested: options.stopRequested.then((reason) => ({ reason })),
  });
}

/**
 * Makes one element of a gradient wrong. Of a bfloat16, the lower half does not count; of a byte,
 * only the sign surely does.
 */
function spoil(flat: Float32Array, bit: Lie['bit'], { wire }: RunSettings): void {
  if (bit === 'NaN') return void (flat[0] = NaN);
  const words = new Uint32Array(flat.buffer, flat.byteOffset, flat.length);
  if (wire?.includes('int8') === true)
    return void (words[flat.findIndex((value) => value !== 0)]! ^= 1 << 31);
  words[bit % words.length]! ^= 1 << (wire !== undefined ? 16 + (bit % 4) : bit % 20);
}

/** Hands out an answer bucket by bucket, from its end on. What is not computed yet is wrong. */
function inBuckets(
  answer: GradientAnswer,
  compute: (work: () => void) => Promise<void>,
): GradientAnswer {
  const last = answer.flats.at(-1)!;
  const right = last.slice();
  last.fill(1);
  const order = bucketsOf(last.length).toReversed();
  const waiting = [...order];
  const computeNext = (): Promise<void> =>
    compute(() => {
      const { start, end } = waiting.shift()!;
      last.set(right.subarray(start, end), start);
    });
  return { ...answer, pending: { order, computeNext, close() {} } };
}

async function createCompute(
  run: RunSettings,
  { process, random, slowness, wrongBit, hasBuckets, compileMs }: WorkerOptions,
): Promise<Compute> {
  const weights = new Map<string, Float32Array>();
  /**
   * Waits as long as the worker computes: in pieces, so that what was slow is fast again as soon as
   * it can be.
   */
  const busy = async (typicalMs: number): Promise<void> => {
    for (let left = random.below(typicalMs); left > 0;) {
      const factor = slowness();
      const pieceMs = Math.min(left * factor, longestPieceMs);
      await sleep(process.clock, pieceMs);
      left -= pieceMs / factor;
    }
  };
  await busy(2000);
  let isComputing = false;
  const compute = async <T>(typicalMs: number, work: () => T): Promise<T> => {
    assert.ok(!isComputing, 'two computations at once');
    isComputing = true;
    await busy(typicalMs);
    isComputing = false;
    return work();
  };
  const compiled = new Set<string>();
  const compiling =
    (gradient: Compute['gradient']): Compute['gradient'] =>
    async (job) => {
      const key = `${job.phase} ${job.shards.join()}`;
      if (compileMs === 0 || compiled.has(key)) return gradient(job);
      compiled.add(key);
      await sleep(process.clock, compileMs);
      return { ...(await gradient(job)), compileSeconds: compileMs / 1000 };
    };
  return {
    manifests,
    longestGradient,
    rounded: phases.map((_, phase) => roundedIn(run, phase)),
    setWeights: (network, _version, flat) => void weights.set(network, flat),
    gradient: compiling((job) =>
      compute(100 * job.shards.length, () => {
        const answer = gradientOfShards(run, weights, job);
        const bit = wrongBit();
        if (bit !== undefined) spoil(answer.flats[0]!, bit, run);
        if (!hasBuckets) return answer;
        const overlap = { share: 1, hidesCopies: true };
        // A shard without samples is computed whole, whatever the others do.
        const isCut = job.inBuckets === true && random.below(8) > 0;
        return isCut ? inBuckets(answer, (work) => compute(100, work)) : { ...answer, overlap };
      }),
    ),
    workAhead() {},
    generate: ({ count }) => compute(200, () => imagesOf(weights, count)),
    evaluate: (job) => compute(50 * job.shards.length, () => scoresOfShards(run, weights, job)),
    describe: () => Promise.reject(new Error('nobody asks for it here')),
    fingerprint: async () => fingerprintOf(usualBackend),
    dispose() {},
  };
}
