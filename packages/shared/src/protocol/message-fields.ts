/**
 * Fields that several messages of the protocol have. Everything is bounded, since a peer may send
 * anything.
 */
import { z } from 'zod';
import { maximumNetworks } from '../recipe/recipe-rules.ts';
import { maximumShards } from './setting-table.ts';

export const name = z.string().min(1).max(128);
/** The maximum length of human-readable text in a message. The sender truncates it. */
export const maximumSentence = 2000;
export const sentence = z.string().max(maximumSentence);

/** The losses and metrics of phases that add up their samples, as a sum divided by a constant does. */
export const sums = z.array(z.object({ phase: name, result: name })).readonly();
export const count = z.int().min(0);
export const whole = z.int().min(1);
export const sha256 = z.string().regex(/^[0-9a-f]{64}$/);
export const listOf = <T extends z.ZodType>(item: T, maximum: number) =>
  z.array(item).max(maximum).readonly();
export const networkNames = listOf(name, maximumNetworks);
/** Schema of a field that is true or absent. */
export const flag = z.literal(true).exactOptional();

/** Schema of any number, NaN and infinities included: the receiver judges them. */
export const anyNumber = z.custom<number>((value) => typeof value === 'number');

/**
 * The shared memory that a process writes, for a peer on the same host to open. `doorbell`: the
 * pipe that wakes the process for a message in its mailbox (`carrier/mailbox.ts`).
 */
export const region = z.object({
  pid: count,
  descriptor: count,
  token: z.string().length(32),
  doorbell: count.exactOptional(),
});

/** Most rounds that one message hands out beyond its own. */
export const maximumRoundsAhead = 255;

/**
 * The rounds that follow the one of a WORK or a ROUND, in order and with the same shards. They need
 * no further message over ZeroMQ.
 */
export const roundsAhead = listOf(
  z.object({
    step: count,
    phase: count,
    samplePosition: count.exactOptional(),
    /** In a ROUND that carries the samples of this round too: their length. */
    sampleBytes: count.exactOptional(),
  }),
  maximumRoundsAhead,
);
export type RoundAhead = z.infer<typeof roundsAhead>[number];

/** Nodes of the tree in which gradients are summed. */
export const nodes = listOf(
  z.object({ level: z.int().min(0).max(32), index: count }),
  maximumShards,
);

/**
 * Fields that say where a message belongs: its run, coordinator, worker and round. A receiver acts
 * on it only if they match what it knows.
 */
export const fence = {
  runId: name,
  /** Number of the coordinator's start: rises by one each time the run's coordinator starts. */
  term: count,
  /** Identifies one worker process, from its start to its end. */
  peer: name,
  /** Number of the training round that is being computed, or is next. */
  round: count,
};
const fenceSchema = z.object(fence);
export type Fence = Readonly<z.infer<typeof fenceSchema>>;

/** Splits a message into its fence (run, coordinator, worker and round) and the rest. */
export function splitFence<M extends Fence & { readonly type: string }>(
  message: M,
): { readonly fence: Fence; readonly rest: Omit<M, 'type' | keyof Fence> } {
  const { type: _, runId, term, peer, round, ...rest } = message;
  return { fence: { runId, term, peer, round }, rest };
}

/** A message to be encoded. Its optional fields may also be undefined: they are left out. */
export type Draft<M> = M extends unknown
  ? { readonly [K in keyof M]: object extends Pick<M, K> ? M[K] | undefined : M[K] }
  : never;
