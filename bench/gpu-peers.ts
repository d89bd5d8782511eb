/**
 * The other workers of a run on a timed stand-in, for a host that lacks a core for each. They are
 * Lockstep's own runtime, mailbox and mesh, in one process. In place of computing, each waits as
 * long for a shard as the one real worker took in a recent round of that phase, drawn at random: so
 * a round waits for the slowest of all, as it would for real ones, and all keep equal shares.
 *
 * Arguments: the endpoint, their number, the directory of the stand-in, the real worker's process
 * id, and a file with what `gpu-model.ts` prints.
 */
import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import {
  bucketsOf,
  connect,
  cover,
  createLogger,
  notRounded,
  type RunSettings,
  sequence,
  systemClock,
} from '@lockstep/shared';
import type { Compute } from '../packages/worker/src/compute/compute-interface.ts';
import type { Replica } from '../packages/worker/src/compute/replica-interface.ts';
import type { GradientJob } from '../packages/worker/src/compute/gradient-job.ts';
import type { PendingBuckets } from '../packages/worker/src/mesh/sums.ts';
import { openListener } from '../packages/worker/src/mesh/listener.ts';
import { createMesh } from '../packages/worker/src/mesh/mesh.ts';
import { runWorker } from '../packages/worker/src/runtime.ts';
import { createSharing } from '../packages/worker/src/wire/sharing.ts';
import { countsOf } from '../test/gpu/stand-in/stand-in.ts';
import type { Modelled } from './gpu-prediction.ts';

const [endpoint, count, directory, pid, file] = process.argv.slice(2) as [string, ...string[]];
const { manifests, phases } = JSON.parse(readFileSync(file!, 'utf8')) as Modelled;

/** By the clock of the stand-in. */
const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;
const realResultAtMs = (): number => countsOf(directory!, Number(pid)).resultAtNanoseconds / 1e6;

/**
 * How many times of the real worker are kept for a phase, and how many of its first are left out.
 */
const timesKept = 100;
const timesSkipped = 3;
/** For each phase: of rounds whose gradient is sent whole, and in buckets. */
const times = phases.map(() => [0, 1].map(() => ({ seen: 0, recentMs: [] as number[] })));
const timesOf = ({ phase, inBuckets }: GradientJob) => times[phase]![inBuckets === true ? 1 : 0]!;
const random = sequence(1, 0, 0, 0);
let latest:
  | { readonly job: GradientJob; readonly startMs: number; readonly formerAnswerMs: number }
  | undefined;
/** Of the latest round, those that no replayed worker has been given. */
let realShards = 0;
let answerMs = 0;

/** Notes what the real worker took for a shard of the last round, when the next begins. */
function beginRound(job: GradientJob, shardCount: number): void {
  if (job.round === latest?.job.round) return;
  if (latest !== undefined && (timesOf(latest.job).seen += 1) > timesSkipped) {
    const { recentMs } = timesOf(latest.job);
    recentMs.push(Math.max(0, realResultAtMs() - latest.startMs) / Math.max(1, realShards));
    if (recentMs.length > timesKept) recentMs.shift();
  }
  latest = { job, startMs: nowMs(), formerAnswerMs: answerMs };
  realShards = shardCount;
}

const dueMs = new Set<{ readonly atMs: number }>();
const idle = new Int32Array(new SharedArrayBuffer(4));

/** Timers are only good to a millisecond. So the thread sleeps, until the next of all is due. */
async function until(atMs: number): Promise<void> {
  const own = { atMs };
  dueMs.add(own);
  for (await nextTurn(); nowMs() < atMs; await nextTurn()) {
    const isNext = [...dueMs].every((other) => other.atMs >= atMs);
    // One that has not begun the round yet must hear of it soon.
    const longestMs = dueMs.size < expected ? 0.05 : Infinity;
    if (isNext) Atomics.wait(idle, 0, 0, Math.min(longestMs, atMs - nowMs()));
  }
  dueMs.delete(own);
  expected = dueMs.size === 0 ? Number(count) : dueMs.size;
}
let expected = Number(count);

/**
 * Waits as long as the real worker took for these shards in a recent round. Until its times are
 * known, waits for a result of it that is later than `sinceMs`.
 */
async function replay(job: GradientJob, sinceMs = latest!.startMs): Promise<void> {
  const { recentMs } = timesOf(job);
  if (recentMs.length > 0)
    await until(latest!.startMs + job.shards.length * recentMs[random() % recentMs.length]!);
  else while (realResultAtMs() <= sinceMs) await sleep(1);
  answerMs = nowMs();
}

function answerTo(job: GradientJob, { shardCount }: RunSettings) {
  beginRound(job, shardCount);
  realShards -= job.shards.length;
  const { length, outcome } = phases[job.phase]!;
  const outcomes = job.shards.map((shard) => ({ ...outcome, shard }));
  return { length, outcomes, nodes: cover(job.shards, shardCount) };
}

/**
 * Only the last bucket is waited for: a round ends no sooner for the others being early. Until the
 * real worker's times are known, it follows when that one's other buckets have been `added`.
 */
function pendingOf(job: GradientJob, length: number, added: () => number): PendingBuckets {
  const order = bucketsOf(length).toReversed();
  let left = order.length;
  async function computeNext(): Promise<void> {
    if ((left -= 1) > 0) return;
    if (timesOf(job).recentMs.length > 0) return replay(job);
    while (added() < order.length - 1) await sleep(1);
  }
  return { order, computeNext };
}

/** A replica whose arithmetic and copies are a GPU's, and cost the host nothing. All is zero. */
function replicaOf(run: RunSettings): Replica {
  const nothing = (): void => {};
  return {
    write: async () => {},
    read: async ({ start, end }) => new Float32Array(end - start),
    resume: async () => true,
    async gradient(job) {
      const { outcomes, ...shape } = answerTo(job, run);
      if (job.inBuckets !== true) await replay(job);
      let added = 0;
      const buckets = {
        overlap: { share: 1 / job.shards.length, hidesCopies: true },
        pending: job.inBuckets === true ? pendingOf(job, shape.length, () => added) : undefined,
      };
      const copies = { reduce: () => void (added += 1), write: nothing, copied: async () => {} };
      return {
        outcomes,
        sums: {
          ...shape,
          ...copies,
          ...buckets,
          rounded: notRounded,
          read: (_, __, buffer) => buffer(),
        },
        update: async ({ networks, isMeasured }) =>
          networks.map((name) => {
            const measured = isMeasured === true ? 0 : undefined;
            return { name, gradientNorm: 0, updateNorm: measured, weightNorm: measured };
          }),
        close: nothing,
      };
    },
    dispose: nothing,
  };
}

function computeOf(run: RunSettings): Compute {
  const unused = (): Promise<never> => Promise.reject(new Error('the benchmark only trains'));
  return {
    manifests,
    longestGradient: Math.max(...phases.map(({ length }) => length)),
    rounded: phases.map(() => notRounded),
    setWeights: () => {},
    async gradient(job, memory) {
      const { length, ...answer } = answerTo(job, run);
      // In a star, the real worker may have computed ahead.
      await replay(job, latest!.formerAnswerMs);
      return { ...answer, flats: answer.nodes.map((_, sum) => memory!(sum, length)!) };
    },
    checkReplica: async () => ({ hasDeviceReplica: true }),
    createReplica: async () => replicaOf(run),
    generate: unused,
    evaluate: unused,
    replay: unused,
    fingerprint: async () => '0'.repeat(64),
    dispose: () => {},
  };
}

const outcomes = Array.from({ length: Number(count) }, (_, index) => {
  const peer = `peer-${index}`;
  return runWorker({
    endpoint,
    connect: (events) => connect(endpoint, peer, events),
    identity: {
      peer,
      name: peer,
      host: hostname(),
      machine: 'here',
      pid: process.pid,
      startedMs: performance.timeOrigin,
      backend: 'cuda',
      isOnGpu: true,
      device: 'none',
    },
    reconnectTimeoutMs: 60_000,
    stopTimeoutMs: 25_000,
    sharing: createSharing(),
    openMesh: async () => createMesh(await openListener(endpoint, peer, false), systemClock),
    createCompute: async (run) => computeOf(run),
    clock: systemClock,
    log: createLogger({ level: 'error' }),
    stopRequested: new Promise(() => {}),
  });
});
console.error((await Promise.race(outcomes)).reason);
process.exit(1);
