/**
 * The order in which a run reads its samples: a permutation for each epoch, which follows from the
 * seed, so that runs can resume.
 */
import { permutation, sequence, streams } from './rng.ts';

/**
 * The number of epochs whose order of samples is kept in memory: enough for a batch across the end
 * of an epoch.
 */
const cachedEpochs = 2;

export function createIdStream(seed: number, size: number) {
  if (!Number.isSafeInteger(size) || size < 1)
    throw new Error(
      `Cannot shuffle a data set of ${size} samples: the size must be a positive integer`,
    );
  const cache = new Map<number, Uint32Array>();

  const orderOf = (epoch: number): Uint32Array => {
    const order = cache.get(epoch) ?? permutation(seed, streams.permutation, epoch, size);
    cache.delete(epoch);
    cache.set(epoch, order);
    // Maps keep the order of insertion, so the first entry is the least recently used.
    if (cache.size > cachedEpochs) cache.delete(cache.keys().next().value!);
    return order;
  };

  return {
    /** The ids of the `count` samples that the run reads from `position` on, in its order. */
    idsAt(position: number, count: number): Uint32Array {
      if (!Number.isSafeInteger(position) || position < 0)
        throw new Error(
          `The position in the sample order must be a non-negative integer, not ${position}`,
        );
      const ids = new Uint32Array(count);
      for (let filled = 0; filled < count;) {
        const start = (position + filled) % size;
        const part = orderOf(Math.floor((position + filled) / size)).subarray(
          start,
          start + count - filled,
        );
        ids.set(part, filled);
        filled += part.length;
      }
      return ids;
    },
    /**
     * A random number for each sample of the batch that begins at `position`. It chooses among the
     * captions of an image.
     */
    randomAt: (position: number, count: number): Uint32Array =>
      Uint32Array.from(
        { length: count },
        sequence(seed, streams.captions, Math.floor(position / 2 ** 32), position % 2 ** 32),
      ),
  };
}
