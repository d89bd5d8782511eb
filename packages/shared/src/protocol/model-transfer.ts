/**
 * How a model travels, to a replica and back: array by array, in segments (MODEL), each of which
 * the receiver copies to its place and acknowledges (RECEIVED). So neither side needs a second copy
 * to send it, no message is long, and both see progress on a slow link.
 */
import { type Chunked, ready } from '../numbers/chunked.ts';
import { type Manifest, movedLength } from '../numbers/tensor/manifest.ts';
import type { Carrier, LentFlat } from './carrier/carrier.ts';
import { lengthsOf } from './carrier/payload.ts';
import type { Draft } from './message-fields.ts';
import { encode } from './codec.ts';
import type { ModelMessage } from './loan-messages.ts';
import type { Frames, Pieces } from './transport/transport.ts';

/** The elements from `start` to before `end` of one of a model's arrays. */
export interface ModelSegment {
  readonly array: number;
  readonly start: number;
  readonly end: number;
}

/** A link of 2.5 Mbit/s carries a segment in under four seconds, and its pieces are the shortest. */
export const modelSegmentBytes = 1024 * 1024;

/** How many segments may be unacknowledged: what 10 Gbit/s carry in 7 ms, or 1 Gbit/s in 70 ms. */
export const modelSegmentsUnderWay = 8;

/**
 * Cuts a model into segments. Its arrays are, network by network, the weights, the optimizer's
 * slots and the state. Frozen weights, which end a state, are lent but not returned.
 */
export function modelSegments(
  networks: readonly { readonly manifest: Manifest; readonly slots: readonly string[] }[],
  direction: 'lend' | 'return',
  segmentBytes: number,
): ModelSegment[] {
  const lengths = networks.flatMap(({ manifest: { length, state }, slots }) => [
    length,
    ...slots.map(() => length),
    ...(state === undefined ? [] : [direction === 'lend' ? state.length : movedLength(state)]),
  ]);
  const step = Math.ceil(segmentBytes / Float32Array.BYTES_PER_ELEMENT);
  return lengths.flatMap((length, array) =>
    Array.from({ length: Math.ceil(length / step) }, (_, index) => ({
      array,
      start: index * step,
      end: Math.min(length, (index + 1) * step),
    })),
  );
}

/**
 * Encodes a MODEL message. `window` names the ring of shared-memory slots for the segments in
 * flight. `values` may change once this has returned.
 */
export function* frameModelSegment(
  header: Omit<Draft<ModelMessage>, 'payload'>,
  values: Float32Array,
  carrier: Carrier,
  window: string,
): Chunked<{ readonly frames: Frames; readonly payload: ModelMessage['payload'] }> {
  const flat = {
    key: `model segment ${header.segment % modelSegmentsUnderWay} of ${window}`,
    // NaN equals no stored version, so the slot is always rewritten.
    version: NaN,
    room: modelSegmentBytes / Float32Array.BYTES_PER_ELEMENT,
    live: values,
    snapshot: () => ready(values.slice()),
  };
  const { payload, frames } = yield* carrier.pack(isZero(values) ? [] : [flat]);
  return { frames: encode({ ...header, payload }, frames), payload };
}

/**
 * Reads the values of a MODEL message. In shared memory, they are valid until they are
 * acknowledged. Returns undefined if they are corrupt, overwritten, or of the wrong length.
 */
export function* readModelSegment(
  { payload }: ModelMessage,
  frames: readonly Pieces[],
  carrier: Carrier,
  { start, end }: ModelSegment,
): Chunked<LentFlat | undefined> {
  const lengths = lengthsOf(payload);
  if (lengths.length === 0) return new Float32Array(end - start);
  if (lengths.length > 1 || lengths[0] !== end - start) return undefined;
  const flats = yield* carrier.unpack(payload, frames);
  return flats === 'damaged' ? undefined : flats?.[0];
}

/** Whether all bits are zero, as those of an optimizer's moments are before its first update. */
function isZero({ buffer, byteOffset, length }: Float32Array): boolean {
  const words = new Uint32Array(buffer, byteOffset, length);
  // A plain loop, since `every` is several times slower.
  for (let index = 0; index < length; index += 1) if (words[index] !== 0) return false;
  return true;
}
