/**
 * The part of a message's header that describes its tensors, for each carrier. The list of
 * carriers: names, the protocol and options come from here.
 */
import { z } from 'zod';
import { notRounded, shortFormats } from '../../numbers/wire-format.ts';

const count = z.int().min(0);
/** Most arrays in one message: it holds one for each network or for each shard at most. */
const maximumFlats = 4096;
const ofFlats = <T extends z.ZodType>(item: T) => z.array(item).max(maximumFlats).readonly();

/** Where a flat array lies in the sender's shared memory. */
export const sharedSlot = z.object({ offset: count, sequence: count, length: count });
export type SharedSlot = z.infer<typeof sharedSlot>;

export const payload = z.discriminatedUnion('carrier', [
  /**
   * Tensors in the message itself: after the header, one frame of little-endian float32 for each
   * flat array.
   */
  z.object({
    carrier: z.literal('inline'),
    lengths: ofFlats(count),
    /** Checksum of each array's bytes in the message. */
    checksums: ofFlats(z.uint32()),
    /**
     * The elements at the beginning of each array that are packed in a short format. Absent: none.
     */
    rounded: ofFlats(z.object({ format: z.enum(shortFormats), count })).exactOptional(),
    /**
     * Whether the tensors are not in the message: the worker keeps them until the coordinator
     * fetches them. Only in RESULT.
     */
    isHeld: z.literal(true).exactOptional(),
  }),
  /** Tensors in the sender's shared memory: each flat array lies in a slot of its own. */
  z.object({
    carrier: z.literal('shm'),
    slots: ofFlats(sharedSlot),
  }),
]);
export type Payload = z.infer<typeof payload>;
export type CarrierName = Payload['carrier'];

export const carrierNames: readonly CarrierName[] = payload.options.map(
  (option) => option.shape.carrier.value,
);

export const carrierWords: Readonly<Record<CarrierName, string>> = {
  inline: 'in messages',
  shm: 'through shared memory',
};

/** Values of `--carrier`. `auto`: shared memory if both sides can use it; `inline`: in messages. */
export const carrierChoices = ['auto', 'inline'] as const;
export type CarrierChoice = (typeof carrierChoices)[number];

export function lengthsOf(payload: Payload): readonly number[] {
  return payload.carrier === 'shm' ? payload.slots.map(({ length }) => length) : payload.lengths;
}

/** Bytes of tensors that a message leaves in shared memory, instead of carrying them. */
export function sharedBytes(payload: Payload): number {
  return payload.carrier === 'shm'
    ? payload.slots.reduce((sum, { length }) => sum + length * Float32Array.BYTES_PER_ELEMENT, 0)
    : 0;
}

/** Whether a header's lists of lengths, checksums and rounded parts describe the same arrays. */
export function isConsistent(payload: Payload): boolean {
  if (payload.carrier !== 'inline') return true;
  const { lengths, checksums, rounded = lengths.map(() => notRounded) } = payload;
  return (
    checksums.length === lengths.length &&
    rounded.length === lengths.length &&
    lengths.every((length, at) => rounded[at]!.count <= length)
  );
}
