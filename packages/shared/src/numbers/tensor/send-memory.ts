/**
 * Reused memory for flats in messages. ZeroMQ reads them after `send` returns, and does not report
 * when it is done. Left to the garbage collector, a gradient in every round took a third of a
 * worker's time.
 */
import { createFlatPool } from './flat-pool.ts';

/**
 * Creates reusable memory for the arrays of outgoing messages. `maximumFlats`: most arrays whose
 * memory is kept for the next messages. The garbage collector frees any others.
 */
export function createSendMemory(maximumFlats = 16) {
  const pool = createFlatPool(maximumFlats);
  let current = '';
  let taken: Float32Array[] = [];
  return {
    /**
     * Returns memory for an array to send. A new `delivery` reuses the memory of the last one.
     * Begin it only when the receivers have that, or ignore it: bytes that are still on their way
     * would arrive changed.
     */
    take(length: number, delivery: string): Float32Array {
      if (delivery !== current) {
        taken.forEach(pool.give);
        taken = [];
        current = delivery;
      }
      const flat = pool.take(length);
      taken.push(flat);
      return flat;
    },
  };
}
