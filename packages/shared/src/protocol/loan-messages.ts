/**
 * The messages of a loan, in which workers keep replicas of the model and update it themselves.
 * LOAN begins it, each ROUND is answered by a REPORT, and a WORK with the task `return` fetches the
 * model back. RECALL and STOPPED end it before its time.
 */
import { z } from 'zod';
import type { OptimizerSpec } from '../recipe/optimizers.ts';
import { maximumNetworks } from '../recipe/recipe-rules.ts';
import { payload } from './carrier/payload.ts';
import { maximumMembers, member } from './mesh-messages.ts';
import {
  anyNumber,
  count,
  fence,
  flag,
  listOf,
  name,
  networkNames,
  whole,
} from './message-fields.ts';
import { maximumShards } from './run-settings.ts';
import { workTimes } from './work-messages.ts';

/**
 * Number of a loan. Loans and WORKs are numbered together, and a later one ends the loan before it.
 */
const loanId = count;

/**
 * An optimizer as the run has it: with the learning rate of `--learning-rate`, and a schedule that
 * knows the run's length.
 */
const optimizerSpec = z.looseObject({
  kind: name,
  learningRate: z.number(),
}) as unknown as z.ZodType<OptimizerSpec>;

/**
 * LOAN, from the coordinator: train with a replica of the model as it is before this round. The
 * payload holds, network by network, the weights, the optimizer's slots and the state. It is empty
 * for a worker whose replica from the last loan is that model.
 */
export const loan = z.object({
  type: z.literal('loan'),
  ...fence,
  loan: loanId,
  members: listOf(member, maximumMembers),
  networks: listOf(
    z.object({
      name,
      optimizer: optimizerSpec,
      slots: listOf(name, 8),
      scalars: z.record(name, z.number()),
    }),
    maximumNetworks,
  ),
  /** The longest that a member waits for another, beyond the time of its own computing. */
  timeoutMs: count,
  /** Least size of a segment: a message's part of a slice. */
  segmentBytes: whole,
  /** Whether members of one host may read each other's sums in shared memory. */
  sharesMemory: flag,
  isNormInBlocks: flag,
  payload,
});
export type Loan = z.infer<typeof loan>;

/**
 * ROUND, from the coordinator, a few rounds ahead: compute these shards, add up with the others,
 * update. The payload holds the samples.
 */
export const round = z.object({
  type: z.literal('round'),
  ...fence,
  loan: loanId,
  /** Completed steps, which the learning rate depends on. */
  step: count,
  phase: count,
  /** The networks that the phase updates. */
  updates: networkNames,
  shards: listOf(count, maximumShards),
  /** As in WORK. */
  sampleBytes: count,
  samplePosition: count.exactOptional(),
  /** Whether REPORT is to have the norms of the weights and of their change. */
  isMeasured: flag,
  timed: flag,
  payload,
});
export type RoundMessage = z.infer<typeof round>;

/**
 * RECALL, from the coordinator: train no further. Answered by STOPPED, unless that is on its way.
 */
export const recall = z.object({ type: z.literal('recall'), ...fence, loan: loanId });
export type Recall = z.infer<typeof recall>;

/**
 * A time that a member measured. The bound keeps sums finite, as the counters of metrics need them.
 */
const seconds = z.number().min(0).max(Number.MAX_SAFE_INTEGER);

/**
 * REPORT, from each member after each round: its replica is updated. Losses and norms are the whole
 * batch's, and equal for all members.
 */
export const report = z.object({
  type: z.literal('report'),
  ...fence,
  loan: loanId,
  loss: z.number(),
  metrics: z.record(name, anyNumber),
  networks: listOf(
    z.object({
      name,
      gradientNorm: z.number(),
      learningRate: z.number().exactOptional(),
      updateNorm: anyNumber.exactOptional(),
      weightNorm: anyNumber.exactOptional(),
    }),
    maximumNetworks,
  ),
  /** How many shards this member computed. */
  shards: whole.max(maximumShards),
  /**
   * Its time for the round. `exchange` includes waiting for the others, and `reduce`, the
   * additions.
   */
  seconds: z.object({
    idle: seconds,
    compute: seconds,
    exchange: seconds,
    reduce: seconds,
    apply: seconds,
  }),
  /** Bytes of tensors that it sent to other members in messages. */
  sentBytes: count,
  times: workTimes.exactOptional(),
});
export type RoundReport = z.infer<typeof report>;

/**
 * Why a member has stopped. `recalled`: it was told to, or has had to move its replica.
 * `not-finite`: the round's loss or gradient. `absent`: others sent nothing usable in time.
 * `damaged`: tensors from the coordinator were, or are no longer there.
 * `no-replica`: it cannot go on with the last loan's, and needs the model.
 */
export const stopCauses = ['recalled', 'not-finite', 'absent', 'damaged', 'no-replica'] as const;
export type StopCause = (typeof stopCauses)[number];

/**
 * STOPPED, from a member: it trains no further in this loan. With `hasReplica`, it holds the model
 * as it is before this round.
 */
export const stopped = z.object({
  type: z.literal('stopped'),
  ...fence,
  loan: loanId,
  cause: z.enum(stopCauses),
  hasReplica: z.boolean(),
  absent: listOf(name, maximumMembers).exactOptional(),
});
export type Stopped = z.infer<typeof stopped>;
