/** The messages between the members of a loan, over connections of their own (a mesh). */
import { z } from 'zod';
import { payload } from './carrier/payload.ts';
import { count, fence, flag, listOf, name, nodes, region } from './message-fields.ts';
import { maximumShards } from './run-settings.ts';
import { shardOutcome } from './work-messages.ts';

/** The hosts of addresses that stand for all interfaces of a machine. */
export const wildcards = ['0.0.0.0', '[::]'] as const;
export type Wildcard = (typeof wildcards)[number];

/**
 * Address and public key with which the other workers of a mesh connect to a worker. A wildcard
 * stands for the coordinator's host, by whatever name each of them knows it.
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

/** Most members of a loan: the contacts of so many fit into a header. */
export const maximumMembers = 256;

/** A member of a loan. One that is alone needs no contact. */
export const member = z.object({ peer: name, contact: contact.exactOptional() });
export type Member = Readonly<z.infer<typeof member>>;

/**
 * The stages of an exchange between members, in order. Once a loan: `offer`, their shared memory,
 * and `accept`, whether they could open the receiver's. In each round, segment by segment:
 * `scatter`, the receiver's slice of their sums, and `gather`, their own slice of the total.
 */
export const exchangeStages = ['offer', 'accept', 'scatter', 'gather'] as const;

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
  /** Of the sender's shards, with the first segment of `scatter`. */
  outcomes: listOf(shardOutcome, maximumShards),
  /**
   * The phases whose gradients the sender would exchange in buckets, with `offer` and the first
   * segment of `scatter`. Those that all members name are, from the next round on.
   */
  bucketVotes: z.array(count).readonly().exactOptional(),
  region: region.exactOptional(),
  isAccepted: flag,
  /** When the message was sent, by the sender's clock. */
  sentMs: z.number().exactOptional(),
  /**
   * The least difference that the sender has seen between the `sentMs` of the receiver's messages
   * and their arrival (`worker/src/mesh/peer-clocks.ts`).
   */
  leastLagMs: z.number().exactOptional(),
  payload,
});
export type Slices = z.infer<typeof slices>;
