/** Flats whose first elements are bfloat16: float32 whose lower halves are zero. Messages leave those halves out. */
import { inParts, type Parts } from '../parts.ts';
import { wholeLanes } from './module.ts';
import { blockLength, scratch } from './workspace.ts';

/**
 * Rounds the first `count` elements of an array to the nearest bfloat16, ties to even. Beyond the largest one, they become infinite. They
 * are written to `into`, by default the array itself.
 */
export function* roundToBfloat16(flat: Float32Array, count: number, into = flat): Parts<void> {
  yield* inBlocks(count, (start, end) => {
    const { kernels, target } = scratch();
    target.set(flat.subarray(start, end));
    kernels.roundToBfloat16(target.byteOffset, wholeLanes(end - start));
    into.set(target.subarray(0, end - start), start);
  });
}

/** Bytes of an array whose first `rounded` elements are packed as bfloat16. */
export function packedBytes(length: number, rounded: number): number {
  return length * 4 - rounded * 2;
}

/**
 * Packs an array for a message: the upper halves of the first `rounded` elements, which are bfloat16, then the other elements. `allocate`
 * gives the memory.
 */
export function* packBfloat16(
  flat: Float32Array,
  rounded: number,
  allocate = (length: number): Float32Array => new Float32Array(length),
): Parts<Buffer> {
  const bytes = packedBytes(flat.length, rounded);
  const { buffer, byteOffset } = allocate(Math.ceil(bytes / 4));
  const packed = Buffer.from(buffer, byteOffset, bytes);
  const halves = new Uint16Array(buffer, byteOffset, rounded);
  yield* inBlocks(rounded, (start, end) => {
    const { kernels, target, source } = scratch();
    source.set(flat.subarray(start, end));
    kernels.packBfloat16(target.byteOffset, source.byteOffset, wholeLanes(end - start));
    halves.set(new Uint16Array(target.buffer, target.byteOffset, end - start), start);
  });
  const others = flat.subarray(rounded);
  packed.set(new Uint8Array(others.buffer, others.byteOffset, others.byteLength), rounded * 2);
  return packed;
}

/** Unpacks bfloat16 elements in place. Their bytes are the array's last ones, so that none is overwritten before it is read. */
export function* unpackBfloat16(flat: Float32Array, rounded: number): Parts<void> {
  const halves = new Uint16Array(flat.buffer, flat.byteOffset + rounded * 2, rounded);
  yield* inBlocks(rounded, (start, end) => {
    const { kernels, target, source } = scratch();
    new Uint16Array(source.buffer, source.byteOffset, end - start).set(halves.subarray(start, end));
    kernels.unpackBfloat16(target.byteOffset, source.byteOffset, wholeLanes(end - start));
    flat.set(target.subarray(0, end - start), start);
  });
}

function inBlocks(count: number, work: (start: number, end: number) => void): Parts<void> {
  return inParts(count, (from, to) => {
    for (let start = from; start < to; start += blockLength) work(start, Math.min(to, start + blockLength));
  });
}
