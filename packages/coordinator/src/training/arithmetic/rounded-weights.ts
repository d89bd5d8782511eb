/**
 * The copy of a network's weights that `--wire` rounds, and the memory into which messages pack it.
 * All versions use the same memory.
 */
import {
  bytesIn,
  emptyFlat,
  type KeyedFlat,
  type Chunked,
  roundFlat,
  type ShortFormat,
} from '@lockstep/shared';

export type RoundedWeights = ReturnType<typeof createRoundedWeights>;

export function createRoundedWeights(length: number, format: ShortFormat) {
  const rounded = { format, count: length };
  const flat = new Float32Array(length);
  const packedLength = Math.ceil(bytesIn(format, length) / Float32Array.BYTES_PER_ELEMENT);
  let packed = emptyFlat(packedLength);
  let usedLength = 0;
  /**
   * The current version, once it is rounded. Checksums and packed bytes are cached by typed-array
   * view, so each version gets a new view.
   */
  let current: Float32Array | undefined;

  /**
   * Allocates from the buffer for packed weights. If they are packed a second time, after a fault,
   * they get new memory.
   */
  const allocate = (count: number): Float32Array =>
    usedLength + count > packedLength
      ? emptyFlat(count)
      : packed.subarray(usedLength, (usedLength += count));

  return {
    /**
     * Returns the rounded weights for a carrier. The carrier must copy them, since the next version
     * overwrites them.
     */
    *of(
      weights: Float32Array,
    ): Chunked<
      Required<Pick<KeyedFlat, 'rounded' | 'allocate'>> & { readonly live: Float32Array }
    > {
      if (current === undefined) yield* roundFlat(weights, rounded, flat);
      return { live: (current ??= flat.subarray()), rounded, allocate };
    },
    /**
     * Call this before the weights change. With `isBeingSent`, ZeroMQ may still be reading the
     * packed weights, so the next version gets a new buffer.
     */
    changes(isBeingSent: boolean): void {
      if (isBeingSent && usedLength > 0) packed = emptyFlat(packedLength);
      usedLength = 0;
      current = undefined;
    },
  };
}
