/**
 * Flats whose first elements are rounded to a short format. In memory they stay float32; messages
 * carry only the format's bytes.
 */
import { inParts, type Chunked } from '../chunked.ts';
import { bytesIn, type Rounded, scaledBlock, type ShortFormat } from '../wire-format.ts';
import type { Kernels } from './module.ts';
import { blockLength, scratch } from './workspace.ts';

const kernelNames = {
  bf16: { round: 'roundToBfloat16', pack: 'packBfloat16', unpack: 'unpackBfloat16' },
  fp8: { round: 'roundToFp8', pack: 'packFp8', unpack: 'unpackFp8' },
  int8: { round: 'roundToInt8', pack: 'packInt8', unpack: 'unpackInt8' },
} as const;

/** The number of elements that the kernels of any format work on, for `count` that are wanted. */
const wholeBlocks = (count: number): number => Math.ceil(count / scaledBlock) * scaledBlock;

/**
 * Rounds `count` elements that lie in the kernels' memory, and overwrites the elements after them
 * up to `wholeBlocks(count)`.
 */
export function roundInPlace(
  kernels: Kernels,
  { buffer, byteOffset }: Float32Array,
  { format, count }: Rounded,
): void {
  // What is left there would change the last block's scale.
  new Float32Array(buffer, byteOffset, wholeBlocks(count)).fill(0, count);
  kernels[kernelNames[format].round](byteOffset, wholeBlocks(count));
}

/**
 * Rounds the first elements of an array (`assembly/bfloat16.ts`, `eight-bits.ts`). They are written
 * to `into`, by default the array itself.
 */
export function* roundFlat(
  flat: Float32Array,
  { format, count }: Rounded,
  into = flat,
): Chunked<void> {
  yield* inBlocks(count, (start, end) => {
    const { kernels, target } = scratch();
    target.set(flat.subarray(start, end));
    roundInPlace(kernels, target, { format, count: end - start });
    into.set(target.subarray(0, end - start), start);
  });
}

/** Bytes of a packed array of `length` elements. */
export function packedBytes(length: number, { format, count }: Rounded): number {
  return bytesIn(format, count) + 4 * (length - count);
}

/**
 * Packs an array for a message: its rounded elements in their format, then the others. `allocate`
 * gives the memory.
 */
export function* packFlat(
  flat: Float32Array,
  rounded: Rounded,
  allocate = (length: number): Float32Array => new Float32Array(length),
): Chunked<Buffer> {
  const { format, count } = rounded;
  const bytes = packedBytes(flat.length, rounded);
  const { buffer, byteOffset } = allocate(Math.ceil(bytes / 4));
  const packed = Buffer.from(buffer, byteOffset, bytes);
  yield* inBlocks(count, (start, end) => {
    const { kernels, target, source } = scratch();
    source.set(flat.subarray(start, end));
    source.fill(0, end - start, wholeBlocks(end - start));
    kernels[kernelNames[format].pack](
      target.byteOffset,
      source.byteOffset,
      wholeBlocks(end - start),
    );
    packed.set(packedView(target, format, 0, end - start), bytesIn(format, start));
  });
  const others = flat.subarray(count);
  packed.set(
    new Uint8Array(others.buffer, others.byteOffset, others.byteLength),
    bytesIn(format, count),
  );
  return packed;
}

/**
 * Unpacks an array in place. The packed bytes are its last ones, so that none is overwritten before
 * it is read.
 */
export function* unpackFlat(flat: Float32Array, rounded: Rounded): Chunked<void> {
  const { format, count } = rounded;
  const offset = flat.byteLength - packedBytes(flat.length, rounded);
  yield* inBlocks(count, (start, end) => {
    const { kernels, target, source } = scratch();
    packedView(source, format, 0, end - start).set(
      packedView(flat, format, offset + bytesIn(format, start), end - start),
    );
    kernels[kernelNames[format].unpack](
      target.byteOffset,
      source.byteOffset,
      wholeBlocks(end - start),
    );
    flat.set(target.subarray(0, end - start), start);
  });
}

/** The bytes of `count` packed elements, `offset` bytes into an array's memory. */
function packedView(
  { buffer, byteOffset }: Float32Array,
  format: ShortFormat,
  offset: number,
  count: number,
): Uint8Array {
  return new Uint8Array(buffer, byteOffset + offset, bytesIn(format, count));
}

function inBlocks(count: number, work: (start: number, end: number) => void): Chunked<void> {
  return inParts(count, (from, to) => {
    for (let start = from; start < to; start += blockLength)
      work(start, Math.min(to, start + blockLength));
  });
}
