/**
 * Memory for flats, reused in every round. New memory for each shard would make V8 collect garbage
 * about once a round ("external memory pressure"), and the operating system clear fresh pages: both
 * take longer than the arithmetic.
 */
export interface FlatPool {
  /** Lends memory for an array of `length` elements. The content is undefined. */
  take(length: number): Float32Array;
  /**
   * Returns an array to the pool. Arrays of other origin, and those that were returned already, are
   * ignored.
   */
  give(flat: Float32Array): void;
  lends(flat: Float32Array): boolean;
}

/**
 * Creates a pool that keeps at most `maximum` unused arrays, each of the greatest length that was
 * asked for so far, and at least `longest`. `allocate` makes the memory: `createArena` if the
 * arrays will be added.
 */
export function createFlatPool(
  maximum: number,
  allocate = (length: number): Float32Array => new Float32Array(length),
  longest = 0,
): FlatPool {
  const free: Float32Array[] = [];
  /**
   * The memory of each lent array. Each `take` makes a new object, so giving an old one again has
   * no effect.
   */
  const lent = new WeakMap<Float32Array, Float32Array>();
  let greatest = longest;
  return {
    take(length) {
      greatest = Math.max(greatest, length);
      // The memory returned last is most likely still in the processor's cache.
      let memory = free.pop();
      // Earlier flats may have been shorter.
      while (memory !== undefined && memory.length < greatest) memory = free.pop();
      memory ??= allocate(greatest);
      const flat = memory.subarray(0, length);
      lent.set(flat, memory);
      return flat;
    },
    give(flat) {
      const memory = lent.get(flat);
      if (lent.delete(flat) && free.length < maximum) free.push(memory!);
    },
    lends: (flat) => lent.has(flat),
  };
}
