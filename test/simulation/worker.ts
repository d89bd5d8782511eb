/**
 * A simulated worker process, from start to end: the real runtime, shared memory, mesh, metrics and
 * computations. The world adds the time that these take, and their mistakes.
 */
import assert from 'node:assert/strict';
import { type RunSettings, silentLogger, type Stop } from '@lockstep/shared';
import type { Compute, LocalCompute } from '../../packages/worker/src/compute/compute-interface.ts';
import { readingSamples } from '../../packages/worker/src/compute/inputs/own-samples.ts';
import { createHostReplica } from '../../packages/worker/src/compute/replica/host-replica.ts';
import { createMesh } from '../../packages/worker/src/mesh/mesh.ts';
import { createMetrics } from '../../packages/worker/src/metrics/metrics.ts';
import { type Outcome, runWorker } from '../../packages/worker/src/runtime.ts';
import { createSharing } from '../../packages/worker/src/wire/sharing.ts';
import { checkWorkerMetrics, type WorkDone } from './check-metrics.ts';
import { metricsAddressOf } from './check-status.ts';
import { type Process, sleep } from './clock.ts';
import { stopTimeoutMs } from './coordinator.ts';
import { endpoint } from './network.ts';
import {
  ailmentOf,
  buildCompute,
  dataset,
  fingerprintOf,
  networks,
  usualBackend,
  withAilment,
} from './training.ts';
import type { Lie, WorkerSlot, World } from './world.ts';

/**
 * How long a worker looks for a lost coordinator, as `--reconnect-timeout` is when nothing else is
 * said.
 */
const reconnectTimeoutMs = 300_000;

const longestPieceMs = 10_000;

/** Votes for both phases from the start. */
const forBuckets = { votes: () => [0, 1], note() {} };

interface Life {
  readonly world: World;
  readonly slot: WorkerSlot;
  readonly process: Process;
  readonly workerName: string;
  readonly stopRequested: Promise<Stop>;
}

export async function startWorker(life: Life): Promise<Outcome> {
  const { world, slot, process, workerName: name, stopRequested } = life;
  const { network, isSpread, hasOwnComputes } = world;
  const { link, backends = [usualBackend] } = slot;
  const { clock, pid } = process;
  let backend = backends[0]!;
  const host = isSpread ? slot.name : 'host';
  const hasData = pid % 3 === 1;
  const done: WorkDone = { jobs: [], isConnected: false, hadReplica: false };
  const { registry, ...observer } = createMetrics({
    backend,
    device: 'none',
    gpuEnvironment: undefined,
    nowMs: clock.nowMs,
  });
  const outcome = await runWorker({
    endpoint,
    connect: (events) =>
      network.connect(process, process.name, link, {
        ...events,
        up: () => ((done.isConnected = true), events.up()),
        down: () => ((done.isConnected = false), events.down()),
      }),
    identity: {
      peer: process.name,
      name,
      metricsAddress: metricsAddressOf(name),
      host,
      machine: host,
      ...(backends.length > 1 && { followsRun: true }),
      pid,
      backend,
      device: 'none',
      // No two processes begin at the same moment.
      startedMs: world.clock.nowMs() + pid / 1e6,
    },
    reconnectTimeoutMs,
    stopTimeoutMs,
    sharing: createSharing(),
    // Every second life takes its answers for long ones.
    longAnswerBytes: pid % 2 === 0 ? Infinity : 1,
    openMesh: async () =>
      createMesh(await network.openListener(process, link), clock, {
        // Loans are too short here for most votes. Every fourth life votes as a real one.
        ...(hasOwnComputes && pid % 4 !== 3 && { newBallot: () => forBuckets }),
      }),
    dataSha256: () => (hasData ? world.coordinator.dataSha256 : undefined),
    identify: () => ({ backend, device: 'none' }),
    async createCompute(run) {
      backend = run.backends?.find((each) => backends.includes(each)) ?? backend;
      const compute = await createCompute(run, life, done);
      const { recipe } = world.reference;
      const reading = hasData ? readingSamples(compute, { dataset }, recipe, run) : compute;
      return {
        ...reading,
        fingerprint: async () => fingerprintOf(backend),
        async createReplica(lent) {
          const replica = await createHostReplica(reading, run, lent, clock);
          done.hadReplica = true;
          if (slot.process === process) slot.replica = replica;
          return replica;
        },
      };
    },
    clock,
    log: silentLogger,
    observer,
    stopRequested,
  });
  await checkWorkerMetrics(world, registry, done);
  return outcome;
}

/** Which bit of the gradient that a worker computes now must be wrong; undefined if none. */
function takeWrongBit({ world, slot }: Life): Lie['bit'] | undefined {
  const { lie } = slot;
  if (lie === undefined) return undefined;
  slot.hasLied = true;
  world.trace.note(`${slot.name} computes a wrong bit`);
  if (lie.isOnce) slot.lie = undefined;
  return lie.bit;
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
  words[bit % words.length]! ^= 1 << (wire?.includes('bf16') === true ? 16 + (bit % 4) : bit % 20);
}

/**
 * Lets a worker use networks that others use too. Its weights are read where they lie, when it
 * computes. It has no buckets, since others would compute between two of them.
 */
function takingTurns(shared: LocalCompute): LocalCompute {
  const weights = new Map<string, Float32Array>();
  function withWeights(): LocalCompute {
    for (const network of networks) shared.setWeights(network, 0, weights.get(network)!);
    return shared;
  }
  return {
    ...shared,
    setWeights: (network, _version, flat) => void weights.set(network, flat),
    async gradient(job, memory) {
      const answer = await withWeights().gradient({ ...job, inBuckets: false }, memory);
      return { ...answer, overlap: undefined };
    },
    generate: (job) => withWeights().generate(job),
    evaluate: (job) => withWeights().evaluate(job),
    dispose() {},
  };
}

async function createCompute(run: RunSettings, life: Life, { jobs }: WorkDone): Promise<Compute> {
  const { world, slot, process } = life;
  const { random, reference, settings, compileMs } = world;
  /**
   * Waits as long as the worker computes: in pieces, so that what was slow is fast again as soon as
   * it can be.
   */
  const busy = async (typicalMs: number): Promise<void> => {
    for (let left = random.below(typicalMs); left > 0;) {
      const factor = slot.slowness;
      const pieceMs = Math.min(left * factor, longestPieceMs);
      await sleep(process.clock, pieceMs);
      left -= pieceMs / factor;
    }
  };
  await busy(2000);
  const real = world.hasOwnComputes
    ? await buildCompute(reference.recipe, run)
    : takingTurns(reference.compute);
  world.computes.push(real);
  let isComputing = false;
  /** The work comes at the end of its time: whatever has overwritten its inputs by then shows. */
  async function compute<T>(
    task: WorkDone['jobs'][number]['task'],
    typicalMs: number,
    work: () => Promise<T>,
    compilingMs = 0,
  ): Promise<T> {
    assert.ok(!isComputing, 'two computations at once');
    isComputing = true;
    const startMs = world.clock.nowMs();
    if (compilingMs > 0) await sleep(process.clock, compilingMs);
    await busy(typicalMs);
    isComputing = false;
    jobs.push({ task, startMs, endMs: world.clock.nowMs() });
    slot.jobSeconds.add((world.clock.nowMs() - startMs) / 1000);
    return work();
  }
  const compiled = new Set<string>();
  return {
    ...real,
    gradient(job, memory) {
      const key = `${job.phase} ${job.shards.join()}`;
      const compilingMs = compiled.has(key) ? 0 : compileMs;
      compiled.add(key);
      const work: () => ReturnType<Compute['gradient']> = async () => {
        const bit = takeWrongBit(life);
        // A shard without samples is computed whole, whatever the others do. So is a mistake.
        const isWhole =
          bit !== undefined ||
          ailmentOf(settings.run, job.round) !== undefined ||
          random.chance(12);
        const answer = await real.gradient(isWhole ? { ...job, inBuckets: false } : job, memory);
        if (bit !== undefined) spoil(answer.flats[0]!, bit, run);
        const { pending } = answer;
        return {
          ...withAilment(answer, settings.run, job.round),
          pending: pending && {
            ...pending,
            computeNext: () => compute('bucket', 100, pending.computeNext),
          },
          compileSeconds: compilingMs > 0 ? compilingMs / 1000 : undefined,
        };
      };
      return compute(
        'gradient',
        world.hasShortRounds ? 3 : 100 * job.shards.length,
        work,
        compilingMs,
      );
    },
    generate: (job) => compute('generate', 200, () => real.generate(job)),
    evaluate: (job) => compute('evaluate', 50 * job.shards.length, () => real.evaluate(job)),
    dispose() {},
  };
}
