/**
 * How a process of a team takes part in its worker's loan: it keeps a replica of its own
 * (`team-replica.ts`).
 */
import {
  atOnce,
  type Bounds,
  type Clock,
  overlaps,
  type RunSettings,
  type Packed,
} from '@lockstep/shared';
import type { Compute } from '../compute/compute-interface.ts';
import { checksumOfReplica, createReplica } from '../compute/replica/create-replica.ts';
import type { Replica, ReplicaRound } from '../compute/replica-interface.ts';
import { allReduce, type Round } from '../mesh/all-reduce.ts';
import type { Sums } from '../mesh/sums.ts';
import { createBuffers } from '../mesh/buffers.ts';
import { MissingSlices } from '../mesh/inbox.ts';
import type { Group } from '../mesh/group.ts';
import type { Mesh } from '../mesh/mesh.ts';
import { createExchangeTimeout } from '../mesh/exchange-timeout.ts';
import { tensorsOf } from '../wire/inbound.ts';
import type { MemorySharing } from '../wire/sharing.ts';
import { type Answers, flatsOf, type ReplicaQuestion, type RequestOfKind } from './messages.ts';

export interface ReplicaMeans {
  readonly sharing: MemorySharing;
  /** Opens the port at which the other processes of the team connect, under this name. */
  readonly openMesh: (peer: string) => Promise<Mesh>;
  readonly clock: Clock;
  readonly warn: (sentence: string) => void;
}

export function createReplicaAnswering({ sharing, openMesh, clock, warn }: ReplicaMeans) {
  let replica: Replica | undefined;
  let round: ReplicaRound | undefined;
  const exchange = createExchange(openMesh, clock);
  const reader = createSumReader();

  function endRound(isSending: boolean): void {
    round?.close(isSending);
    round = undefined;
  }

  async function gradient(
    { job, sampleBytes, addsUp, ...tensors }: RequestOfKind<'round'>,
    shardCount: number,
  ): Promise<Answers['round']> {
    const { samples } = tensorsOf(flatsOf(sharing.carrier(), tensors), { sends: [], sampleBytes })!;
    const startMs = clock.nowMs();
    const isIdle = job.shards.length === 0;
    // A process without shards computes one all the same: the total of the others takes the place
    // of its sum.
    const shards = isIdle ? job.sampled!.slice(0, 1) : job.shards;
    const inBuckets = addsUp ? exchange.hasBuckets(job.phase) : job.inBuckets === true;
    round = await replica!.gradient({ ...job, shards, samples, inBuckets });
    const { outcomes, copied, compileSeconds } = round;
    const sums = round.sums!;
    const bare = { isBroken: false, ...packed(sharing, 'sum', []) };
    if (isIdle) return { ...bare, nodes: [], outcomes: [] };
    const own = { nodes: [...sums.nodes], outcomes: [...outcomes], overlap: sums.overlap };
    const answer = { ...bare, ...own, compileSeconds, copied };
    if (addsUp)
      return {
        ...answer,
        ...(await exchange.reduce(sums, { ...job, shardCount, outcomes, startMs })),
      };
    const whole = { start: 0, end: sums.length };
    reader.begin(sums);
    return inBuckets
      ? { ...answer, order: sums.pending?.order ?? [whole] }
      : { ...answer, ...packed(sharing, 'sum', await reader.read(sums, whole)) };
  }

  async function answer(
    question: ReplicaQuestion,
    compute: Compute,
    run: RunSettings,
  ): Promise<Answers[ReplicaQuestion['ask']]> {
    if (question.ask !== 'update' && question.ask !== 'bucket') endRound(true);
    switch (question.ask) {
      case 'borrow':
        replica = await createReplica(compute, run, { ...question, warn }, clock, replica);
        return { contact: await exchange.open(question.peer) };
      case 'write':
        await replica!.write(question.segment, flatsOf(sharing.carrier(), question)[0]!);
        return {};
      case 'resume':
        await replica!.resume(question.loan);
        return { isBroken: !(await exchange.join(question.loan)) };
      case 'round':
        return gradient(question, run.shardCount);
      case 'bucket':
        return packed(sharing, 'sum', await reader.read(round!.sums!, question.bounds));
      case 'update': {
        const [total] = flatsOf(sharing.carrier(), question);
        if (total !== undefined) round!.sums!.write({ start: 0, end: total.length }, total);
        const updated = await round!.update(question.update);
        endRound(false);
        return { updated };
      }
      case 'checksum':
        return { checksum: await checksumOfReplica(replica!, question.segments) };
      case 'read':
        return packed(sharing, 'model segment', [await replica!.read(question.segment)]);
    }
  }

  function drop(): void {
    endRound(true);
    replica?.dispose();
    replica = undefined;
  }

  return { answer, drop };
}

/** Creates this process's side of the all-reduce among the processes of its team. */
function createExchange(openMesh: ReplicaMeans['openMesh'], clock: Clock) {
  let mesh: Mesh | undefined;
  let group: Group | undefined;
  let timeout = createExchangeTimeout(0);
  return {
    /** Opens the port, once. Returns how the other processes reach it. */
    open: async (peer: string) => (mesh ??= await openMesh(peer)).contact,
    /** Connects to the other members, if there are any. Resolves with false if that fails. */
    async join(loan: RequestOfKind<'resume'>['loan']): Promise<boolean> {
      const isAlone = loan.members.length <= 1;
      timeout = createExchangeTimeout(loan.timeoutMs);
      group = isAlone ? undefined : await mesh!.join(loan).catch(undefinedIfMissing);
      return isAlone || group !== undefined;
    },
    hasBuckets: (phase: number): boolean => group?.hasBuckets(phase) === true,
    /** Adds up the sums of a round, if there are other members. It is broken if slices are missing. */
    async reduce(sums: Sums, own: Omit<Round, 'nowMs' | 'timeout'>) {
      if (group === undefined) return undefined;
      const round = { ...own, nowMs: clock.nowMs, timeout };
      const reduced = await allReduce(group, sums, round).catch(undefinedIfMissing);
      timeout.note(clock.nowMs() - own.startMs);
      return { outcomes: [...(reduced?.outcomes ?? [])], isBroken: reduced === undefined };
    },
  };
}

/** Creates the functions that give the worker a round's sums, range by range. */
function createSumReader() {
  /** Into these a GPU downloads. */
  const buffers = createBuffers(false);
  /** The buckets of the round that are still to be computed. */
  let waiting: Bounds[] = [];
  return {
    begin: ({ pending }: Sums): void => void (waiting = [...(pending?.order ?? [])]),
    /** Completes a range, and returns it of each sum, in the host's memory. */
    async read(sums: Sums, bounds: Bounds): Promise<Float32Array[]> {
      const { nodes, length, pending } = sums;
      for (; waiting.some((each) => overlaps(each, bounds)); waiting.shift())
        await pending!.computeNext();
      const flats = nodes.map((_, index) =>
        sums.read(index, bounds, () =>
          buffers.buffer(`${index} of ${length}`, length).subarray(bounds.start, bounds.end),
        ),
      );
      await sums.copied();
      return flats;
    },
  };
}

function packed(sharing: MemorySharing, name: string, flats: readonly Float32Array[]): Packed {
  // A version of NaN equals none that shared memory holds, and a new view has no checksum
  // remembered.
  return atOnce(
    sharing.carrier().pack(
      flats.map((flat, index) => ({
        key: `${name} ${index}`,
        version: NaN,
        live: flat.subarray(),
      })),
    ),
  );
}

function undefinedIfMissing(error: unknown): undefined {
  if (!(error instanceof MissingSlices)) throw error;
}
