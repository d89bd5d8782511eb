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
   * The present version, if it has been rounded. Checksums and packed bytes are remembered by view,
   * so each version has its own.
   */
  let current: Float32Array | undefined;

  /**
   * Lends memory for the packed weights. What is packed a second time, after a fault, gets new
   * memory.
   */
  const allocate = (count: number): Float32Array =>
    usedLength + count > packedLength
      ? emptyFlat(count)
      : packed.subarray(usedLength, (usedLength += count));

  return {
    /**
     * Returns the rounded weights, as a carrier takes them. The next version overwrites them:
     * carriers copy them.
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
     * Notes that the weights change. `isBeingSent`: ZeroMQ may still read the packed ones, so their
     * memory is left to it.
     */
    changes(isBeingSent: boolean): void {
      if (isBeingSent && usedLength > 0) packed = emptyFlat(packedLength);
      usedLength = 0;
      current = undefined;
    },
  };
}
