/** The journals that `fit` of earlier releases has written. */
import { createHash } from 'node:crypto';

/**
 * Whether the hash of a call in a journal was made from another form of a model's copy than today's,
 * and so cannot be made again. Hashes begin with `2:` in 0.17.0, and have no prefix before.
 */
export const isFormerSetup = (hash: string): boolean =>
  !hash.includes(':') || hash.startsWith('2:');

/**
 * Whether an entry tells that its call had other tensors. Up to 0.18.0, it had `data` in place of the
 * hash of an epoch's samples: a hash of all tensors of `fit`, in their order.
 */
export function hasOtherTensors(
  entry: object,
  tensors: readonly (Float32Array | Int32Array)[],
): boolean {
  if (!('data' in entry)) return false;
  const hash = createHash('sha256');
  for (const values of tensors) hash.update(values);
  return entry.data !== hash.digest('hex').slice(0, 16);
}
