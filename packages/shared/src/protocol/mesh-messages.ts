/** Exchanges between workers that are connected to one another (a mesh), and SLICES, the message in which they send tensors. */
import { z } from 'zod';
import { payload } from './carrier/payload.ts';
import { count, fence, name, nodes, whole } from './message-fields.ts';

/** Address and public key with which the other workers of a mesh connect to a worker. */
export const contact = z.object({
  address: z
    .string()
    .max(300)
    .regex(/^(tcp|memory):\/\/[\w.:[\]%-]+$/),
  /** The worker's public key for connections from other workers, made anew each time it starts. Absent in a run without keys. */
  publicKey: z.string().length(40).exactOptional(),
});
export type Contact = Readonly<z.infer<typeof contact>>;

/** Most workers that may exchange slices in a mesh: the contacts of so many fit into a header. */
export const maximumMembers = 512;

/**
 * An exchange between workers: each member sends every other one slices of arrays, in a SLICES message for each segment (`segmentsOf`).
 * Slice k of an array belongs to member k (`sliceBounds`).
 */
export const exchange = z.object({
  /** Number of the exchange. It rises for as long as the coordinator lives. */
  id: count,
  members: z
    .array(contact.extend({ peer: name }))
    .min(1)
    .max(maximumMembers)
    .readonly(),
  /** How long a worker waits for the slices of the others. */
  timeoutMs: count,
  /** Into how many segments slices are cut, as far as their size allows (`segmentsOf`). */
  segments: whole.max(64),
  /** Least size of a segment. */
  segmentBytes: whole,
});
export type Exchange = Readonly<z.infer<typeof exchange>>;

/**
 * SLICES, between workers of an exchange, `peer` being the sender: the slices of arrays that the receiver needs. The payload holds one
 * array for each node of a `reduce`, or one for each network of `sends`. From the coordinator, after a WORK with an `exchange`: the slices
 * of the weights that you are to pass on.
 */
export const slices = z.object({ type: z.literal('slices'), ...fence, exchange: count, segment: count, nodes, payload });
export type Slices = z.infer<typeof slices>;
