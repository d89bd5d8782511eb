/**
 * The messages of a loan, in which workers keep replicas of the model and update it themselves.
 * LOAN begins it, and MODEL brings the model. Each round is answered in a REPORT. After the last
 * one, or a RECALL, each member says STOPPED, and a WORK with the task `return` fetches the model.
 */
import { z } from 'zod';
import type { OptimizerSpec } from '../recipe/optimizers.ts';
import { maximumNetworks } from '../recipe/recipe-rules.ts';
import { payload } from './carrier/payload.ts';
import { contact, maximumMembers, member } from './mesh-messages.ts';
import {
  anyNumber,
  count,
  fence,
  flag,
  listOf,
  maximumRoundsAhead,
  name,
  networkNames,
  roundsAhead,
  whole,
} from './message-fields.ts';
import { maximumShards } from './setting-table.ts';
import { workTimes } from './work-messages.ts';

/** The id of a loan. Loans and WORKs share one counter, and any higher id ends the loan. */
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
 * PROBE, from the coordinator, while training goes on: accept connections from all these workers,
 * and try to connect to the `targets` among them. It replaces any earlier PROBE.
 */
export const probe = z.object({
  type: z.literal('probe'),
  ...fence,
  members: listOf(member, maximumMembers),
  targets: listOf(name, maximumMembers),
});
export type Probe = z.infer<typeof probe>;

/**
 * PROBED, the answer to PROBE once all targets are `reached`. If that takes too long, an earlier
 * one names a target that is `unreachable`, and the worker goes on trying.
 */
export const probed = z.object({
  type: z.literal('probed'),
  ...fence,
  reached: listOf(name, maximumMembers),
  unreachable: z.object({ peer: name, address: contact.shape.address }).exactOptional(),
});
export type Probed = z.infer<typeof probed>;

/** LOAN, from the coordinator: train with a replica of the model as it is before this round. */
export const loan = z.object({
  type: z.literal('loan'),
  ...fence,
  loan: loanId,
  /** As in WORK. */
  variant: whole.exactOptional(),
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
  /** By phase, the networks that it updates. */
  updates: z.array(networkNames).readonly(),
  /** The longest that a member waits for another, beyond the time of its own computing. */
  timeoutMs: count,
  /** Least size of a segment: a message's part of a slice. */
  segmentBytes: whole,
  /** Whether members of one host may read each other's sums in shared memory. */
  sharesMemory: flag,
  /** Whether a member is to send DELAY. */
  wantsDelays: flag,
  /** Whether the model follows. If not, it is the worker's replica from the last loan. */
  sendsModel: flag,
  /** Size of the segments in which the model is lent and returned. */
  modelSegmentBytes: whole.min(64),
});
export type Loan = z.infer<typeof loan>;

/** Number of the LOAN that a model is sent for, or of the WORK that asks for its return. */
const transfer = count;

/**
 * MODEL, in either direction: the segment with this index (`model-transfer.ts`). The payload holds
 * its values, or nothing if all are zero.
 */
export const model = z.object({
  type: z.literal('model'),
  ...fence,
  transfer,
  segment: count,
  payload,
});
export type ModelMessage = z.infer<typeof model>;

/** RECEIVED, which acknowledges each MODEL with the number of segments stored so far. */
export const received = z.object({
  type: z.literal('received'),
  ...fence,
  transfer,
  segments: count,
  /** From a member: whether it has the whole model now, and is ready for the first round. */
  isWhole: flag,
});
export type Received = z.infer<typeof received>;

/**
 * ROUND, which the coordinator sends a few rounds ahead: compute these shards, all-reduce, and
 * update. The payload holds the samples.
 */
export const round = z.object({
  type: z.literal('round'),
  ...fence,
  loan: loanId,
  /** Completed steps, which the learning rate depends on. */
  step: count,
  phase: count,
  shards: listOf(count, maximumShards),
  /** As in WORK. */
  sampleBytes: count,
  samplePosition: count.exactOptional(),
  /**
   * Further rounds. Their samples follow the first round's in the payload, each from a multiple of
   * four bytes on. `isMeasured` and `isLast` never apply to them.
   */
  ahead: roundsAhead.exactOptional(),
  /** Whether REPORT is to have the norms of the weights and of their change. */
  isMeasured: flag,
  /** Whether the loan ends with this round. */
  isLast: flag,
  timed: flag,
  payload,
});
export type RoundMessage = z.infer<typeof round>;

/**
 * RECALL, from the coordinator: begin no further round. The member answers with STOPPED, unless it
 * has already sent that. It completes its current round, so that all members stop at the same one
 * and can be compared. Rounds from `abandonsFrom` on are abandoned instead, since another member
 * will send nothing for them.
 */
export const recall = z.object({
  type: z.literal('recall'),
  ...fence,
  loan: loanId,
  abandonsFrom: count,
});
export type Recall = z.infer<typeof recall>;

/**
 * A time that a member measured. The bound keeps sums finite, as the counters of metrics need them.
 */
const seconds = z.number().min(0).max(Number.MAX_SAFE_INTEGER);

/** What a member says of a round. Losses and norms are the whole batch's, and equal for all members. */
const figures = z.object({
  loss: z.number(),
  metrics: z.record(name, anyNumber),
  /** Those of all shards. A REPORT that has them also has `later`, which is empty. */
  predictions: z.array(anyNumber).readonly().exactOptional(),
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
   * The member's timings for the round. `exchange` includes both the wait for others and `reduce`,
   * the time of the additions.
   */
  seconds: z.object({
    idle: seconds,
    compute: seconds,
    exchange: seconds,
    reduce: seconds,
    apply: seconds,
  }),
  /** The part of `seconds.compute` in which it compiled. Absent if it did not. */
  compileSeconds: seconds.exactOptional(),
  /** Bytes of the messages that it sent to other members. */
  sentBytes: count,
  /** By member, how long this one waited for slices that the other had sent. Empty if alone. */
  waitedSeconds: listOf(seconds, maximumMembers),
  times: workTimes.exactOptional(),
});

/** REPORT, from each member after a round: its replica is updated. */
export const report = z.object({
  type: z.literal('report'),
  ...fence,
  loan: loanId,
  ...figures.shape,
  /** The rounds that followed, in order. A sole member reports short rounds together. */
  later: listOf(figures, maximumRoundsAhead).exactOptional(),
});
export type RoundReport = z.infer<typeof report>;

/**
 * DELAY, from a member every few seconds while the all-reduce of a round lasts: the times that its
 * REPORT will have, as they are so far.
 */
export const delay = z.object({
  type: z.literal('delay'),
  ...fence,
  ...report.pick({ loan: true, shards: true, compileSeconds: true, waitedSeconds: true }).shape,
  seconds: z.object({ compute: seconds }),
});
export type Delay = z.infer<typeof delay>;

/**
 * Why a member has stopped:
 * - `complete`: the last round is done.
 * - `recalled`: it was told to stop, or had to move its replica off the GPU.
 * - `differs`: the replicas in its team's processes differ.
 * - `not-finite`: the round's loss or gradient is NaN or infinite.
 * - `absent`: other members sent nothing usable in time.
 * - `damaged`: tensors from the coordinator were corrupt, or no longer in shared memory.
 * - `no-replica`: it cannot reuse the last loan's replica, and needs the model again.
 */
export const stopCauses = [
  'complete',
  'recalled',
  'differs',
  'not-finite',
  'absent',
  'damaged',
  'no-replica',
] as const;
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
  /** The checksum of all arrays that the member would return, if it has trained in this loan. */
  checksum: z.uint32().exactOptional(),
  absent: listOf(name, maximumMembers).exactOptional(),
  /** The address of the first of `absent`, if connecting to it failed. */
  unreachableAt: contact.shape.address.exactOptional(),
});
export type Stopped = z.infer<typeof stopped>;
