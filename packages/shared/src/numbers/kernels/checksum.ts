/**
 * A checksum of 32 bits, for tensors in messages (docs/decisions/protocol.md).
 *
 * Sixteen sums after Fletcher (`assembly/kernels.ts`), folded into one. Bytes are read as
 * little-endian uint32. The last one is padded with zeros, so lengths have to be compared too. One
 * in four billion random changes is missed.
 */
import { inParts, type Chunked } from '../chunked.ts';
import { lanes } from './module.ts';
import { workspaceOf } from './workspace.ts';

const laneBytes = lanes * 4;
/** Bytes that `copy` copies and adds at a time. Shorter parts would spend more time in calls. */
const copiedBytes = 256 * 1024;
const sumCount = 2 * lanes;

/** Computes the checksum of consecutive bytes. How they are cut into calls makes no difference. */
export function createChecksum() {
  const sums = new Uint32Array(sumCount);
  /** The last bytes of the input, which wait until there are enough for a kernel. */
  const rest = new Uint8Array(laneBytes);
  let restBytes = 0;
  return {
    add(values: ArrayBufferView): void {
      const bytes = bytesOf(values);
      const start = restBytes === 0 ? 0 : Math.min(laneBytes - restBytes, bytes.length);
      rest.set(bytes.subarray(0, start), restBytes);
      restBytes += start;
      if (restBytes === laneBytes) {
        addTo(sums, rest);
        restBytes = 0;
      }
      const others = bytes.subarray(start);
      const whole = others.length - (others.length % laneBytes);
      if (whole > 0) addTo(sums, others.subarray(0, whole));
      if (whole === others.length) return;
      rest.set(others.subarray(whole));
      restBytes = others.length - whole;
    },
    value(): number {
      const all = sums.slice();
      if (restBytes > 0) addTo(all, rest.slice().fill(0, restBytes));
      return all.reduce(fold, 0);
    },
    /**
     * Copies bytes and adds them, part by part, so that each part is read from the processor's
     * cache.
     */
    copy(target: Uint8Array, source: Uint8Array): void {
      for (let start = 0; start < source.length; start += copiedBytes) {
        const part = source.subarray(start, start + copiedBytes);
        target.set(part, start);
        this.add(target.subarray(start, start + part.length));
      }
    },
  };
}

export function* checksum(bytes: Uint8Array): Chunked<number> {
  const sum = createChecksum();
  yield* inParts(Math.ceil(bytes.length / 4), (start, end) =>
    sum.add(bytes.subarray(start * 4, end * 4)),
  );
  return sum.value();
}

/** Checksums by array: an array is sent to many workers, and its checksum computed once. */
const known = new WeakMap<Float32Array, number>();

/** The checksum of an array, which must not change afterwards: it is computed once. */
export function* checksumOf(flat: Float32Array): Chunked<number> {
  const sum = known.get(flat) ?? (yield* checksum(bytesOf(flat)));
  known.set(flat, sum);
  return sum;
}

/** Copies an array and computes the checksum that `checksumOf` returns for the copy. */
export function* copyWithChecksum(target: Float32Array, source: Float32Array): Chunked<void> {
  const sum = createChecksum();
  yield* inParts(source.length, (start, end) =>
    sum.copy(bytesOf(target.subarray(start, end)), bytesOf(source.subarray(start, end))),
  );
  known.set(target, sum.value());
}

function bytesOf({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}

/** Adds bytes to a checksum's sums. Their number must be a multiple of `laneBytes`. */
function addTo(sums: Uint32Array, bytes: Uint8Array): void {
  const { kernels, buffer, source } = workspaceOf(bytes);
  const memory = new Uint32Array(buffer, 0, sumCount);
  memory.set(sums);
  if (bytes.buffer === buffer)
    kernels.checksum(memory.byteOffset, bytes.byteOffset, bytes.length / 4);
  else {
    const block = bytesOf(source);
    for (let start = 0; start < bytes.length; start += block.length) {
      const part = bytes.subarray(start, start + block.length);
      block.set(part);
      kernels.checksum(memory.byteOffset, block.byteOffset, part.length / 4);
    }
  }
  sums.set(memory);
}

/**
 * Mixes a word into a checksum, so that any other word gives another result. The shift lets high
 * bits change low ones.
 */
function fold(folded: number, word: number): number {
  const product = Math.imul(folded ^ word, 0x9e3779b1);
  return (product ^ (product >>> 15)) >>> 0;
}
