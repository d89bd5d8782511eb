/** The messages between the members of a loan, over connections of their own (a mesh). */
import { z } from 'zod';
import { payload } from './carrier/payload.ts';
import { count, fence, flag, listOf, name, nodes, region } from './message-fields.ts';
import { maximumShards } from './setting-table.ts';
import { shardOutcome } from './work-messages.ts';

/** The hosts of addresses that stand for all interfaces of a machine. */
export const wildcards = ['0.0.0.0', '[::]'] as const;
export type Wildcard = (typeof wildcards)[number];

/**
 * The address and public key with which other workers connect to a worker. A wildcard address means
 * the coordinator's host, for which each worker substitutes the name that it uses itself.
 */
export const contact = z.object({
  address: z
    .string()
    .max(300)
    .regex(/^(tcp|memory):\/\/[\w.:[\]%-]+$/),
  /**
   * The worker's public key for connections from other workers, made anew each time it starts.
   * Absent in a run without keys.
   */
  publicKey: z.string().length(40).exactOptional(),
});
export type Contact = Readonly<z.infer<typeof contact>>;

/** The most members that a loan can have. All their contacts must fit into one header. */
export const maximumMembers = 256;

/** A member of a loan. One that is alone needs no contact. */
export const member = z.object({ peer: name, contact: contact.exactOptional() });
export type Member = Readonly<z.infer<typeof member>>;

/**
 * The messages between members, in order. The first two are sent once in a loan, and the others for
 * each segment of each round:
 * - `offer`: the sender's shared memory.
 * - `accept`: whether the sender could open the receiver's.
 * - `scatter`: the receiver's slice of the sender's sums.
 * - `gather`: the sender's slice of the total.
 */
const exchangeStages = ['offer', 'accept', 'scatter', 'gather'] as const;

/**
 * SLICES, from each member of a loan to every other, `peer` being the sender. For `scatter`, the
 * payload holds an array for each node.
 */
export const slices = z.object({
  type: z.literal('slices'),
  ...fence,
  loan: count,
  stage: z.enum(exchangeStages),
  segment: count,
  nodes,
  /** The losses and metrics of the sender's shards. Sent with the first segment of `scatter`. */
  outcomes: listOf(shardOutcome, maximumShards),
  /**
   * The phases for which the sender votes to use buckets. Sent with `offer`, and with the first
   * segment of `scatter`. A phase that all members name uses buckets from the next round on.
   */
  bucketVotes: z.array(count).readonly().exactOptional(),
  region: region.exactOptional(),
  isAccepted: flag,
  /** When the message was sent, by the sender's clock. */
  sentMs: z.number(),
  /**
   * The least difference that the sender has seen between the `sentMs` of the receiver's messages
   * and their arrival (`worker/src/mesh/peer-clocks.ts`).
   */
  leastLagMs: z.number().exactOptional(),
  payload,
});
export type Slices = z.infer<typeof slices>;
