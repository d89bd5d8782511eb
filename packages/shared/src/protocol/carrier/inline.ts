/**
 * The carrier that works everywhere: one ZeroMQ frame of little-endian float32 for each flat, after
 * the header. Rounded elements take fewer bytes. Each frame has a checksum, since TCP's lets one of
 * 65,536 damaged packets pass (docs/decisions/protocol.md).
 */
import { littleEndianBytes } from '../../disk/bytes.ts';
import { checksum, checksumOf, createChecksum } from '../../numbers/kernels/checksum.ts';
import { packedBytes, packFlat, unpackFlat } from '../../numbers/kernels/rounding.ts';
import type { Chunked } from '../../numbers/chunked.ts';
import { emptyFlat, free } from '../../numbers/tensor/free.ts';
import { notRounded, type Rounded } from '../../numbers/wire-format.ts';
import { byteLengthOf, copyTo } from '../transport/pieces.ts';
import type { Carrier, LentFlat } from './carrier.ts';
import { isConsistent, type Payload } from './payload.ts';

interface PackedFlat {
  readonly frame: Buffer;
  readonly checksum: number;
}

/** Frames of constant arrays with rounded elements, by view. */
const packedOnce = new WeakMap<LentFlat, PackedFlat>();

function* packWithChecksum(
  flat: Float32Array,
  rounded: Rounded,
  allocate: typeof emptyFlat,
): Chunked<PackedFlat> {
  const frame = yield* packFlat(flat, rounded, allocate);
  return { frame, checksum: yield* checksum(frame) };
}

export const inlineCarrier: Carrier = {
  name: 'inline',

  *pack(flats) {
    const rounded = flats.map((flat) => flat.rounded ?? notRounded);
    const checksums: number[] = [];
    const frames: Buffer[] = [];
    for (const [index, { live, snapshot, isConstant, allocate = emptyFlat }] of flats.entries()) {
      if (rounded[index]!.count > 0) {
        const packed =
          packedOnce.get(live) ?? (yield* packWithChecksum(live, rounded[index]!, allocate));
        if (isConstant === true) packedOnce.set(live, packed);
        checksums.push(packed.checksum);
        frames.push(packed.frame);
      } else {
        const flat = snapshot === undefined ? live : yield* snapshot();
        checksums.push(yield* checksumOf(flat));
        frames.push(littleEndianBytes(flat));
      }
    }
    const payload = {
      carrier: 'inline',
      lengths: flats.map(({ live }) => live.length),
      checksums,
    } as const;
    return {
      payload: rounded.some(({ count }) => count > 0) ? { ...payload, rounded } : payload,
      frames,
    };
  },

  *unpack(payload, frames, memory = { take: emptyFlat, give: free }) {
    if (payload.carrier !== 'inline' || !isConsistent(payload)) return undefined;
    const { lengths, checksums, rounded = lengths.map(() => notRounded) } = payload;
    const fits = (length: number, index: number): boolean =>
      byteLengthOf(frames[index]!) === packedBytes(length, rounded[index]!);
    if (frames.length !== lengths.length || !lengths.every(fits)) return undefined;
    const flats: Float32Array[] = [];
    for (const [index, pieces] of frames.entries()) {
      const flat = memory.take(lengths[index]!);
      flats.push(flat);
      const sum = createChecksum();
      yield* copyTo(packedPart(payload, flat, index), pieces, (target, piece) => {
        sum.copy(target, piece);
        free(piece);
      });
      if (sum.value() !== checksums[index]) {
        flats.forEach(memory.give);
        return 'damaged';
      }
      yield* unpackFlat(flat, rounded[index]!);
    }
    return flats;
  },
};

/**
 * The part of `flat` to which the `index`-th received frame is copied: its end, since rounded
 * elements arrive as fewer bytes.
 */
export function packedPart(payload: Payload, flat: Float32Array, index: number): Buffer {
  const rounded = (payload.carrier === 'inline' && payload.rounded?.[index]) || notRounded;
  return littleEndianBytes(flat).subarray(flat.byteLength - packedBytes(flat.length, rounded));
}

/** Checks and unpacks arrays whose bytes have been copied to where `packedPart` says. */
export function* unpackInPlace(
  payload: Payload,
  flats: readonly Float32Array[],
): Chunked<readonly Float32Array[] | 'damaged'> {
  if (payload.carrier !== 'inline') return flats;
  for (const [index, flat] of flats.entries())
    if ((yield* checksum(packedPart(payload, flat, index))) !== payload.checksums[index])
      return 'damaged';
  for (const [index, flat] of flats.entries())
    yield* unpackFlat(flat, payload.rounded?.[index] ?? notRounded);
  return flats;
}
