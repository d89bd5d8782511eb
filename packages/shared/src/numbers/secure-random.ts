/**
 * Cryptographic random numbers that repeat: the key stream of AES-256 in counter mode, under keys
 * that HMAC-SHA-256 derives.
 */
import { createCipheriv, createHmac } from 'node:crypto';
import { normalsOf } from './kernels/noise.ts';

/**
 * Derives a key for one purpose. It tells nothing of the key that it comes from, nor of those for
 * other purposes.
 */
export function deriveKey(key: Uint8Array, ...purpose: readonly unknown[]): Buffer {
  return createHmac('sha256', key).update(JSON.stringify(purpose)).digest();
}

export interface SecureRandom {
  words(count: number): Uint32Array;
  /** Standard normals, with the same bits on every system. */
  normals(count: number): Float64Array;
}

export function secureRandom(key: Uint8Array): SecureRandom {
  const cipher = createCipheriv('aes-256-ctr', key, Buffer.alloc(16));
  const words = (count: number): Uint32Array => {
    const drawn = new Uint32Array(count);
    const bytes = new Uint8Array(drawn.buffer);
    bytes.set(cipher.update(bytes));
    return drawn;
  };
  return {
    words,
    normals(count) {
      // One normal of Box & Muller has gaps among its values, and none beyond 5.8: from these,
      // noise can be told apart from what it hides. So each is the sum of four, from four different
      // pairs (Holohan & Braghin 2021, arXiv:2107.10138).
      const length = count + (count % 2);
      const terms = normalsOf(words(4 * length));
      const sums = new Float64Array(count);
      for (let index = 0; index < count; index += 1)
        sums[index] =
          (terms[index]! +
            terms[length + index]! +
            terms[2 * length + index]! +
            terms[3 * length + index]!) /
          2;
      return sums;
    },
  };
}
