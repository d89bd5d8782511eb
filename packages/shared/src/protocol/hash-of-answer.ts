import { createHash } from 'node:crypto';
import { squaredNormInParts } from '../numbers/kernels/sums.ts';
import { inParts, type Chunked } from '../numbers/chunked.ts';
import type { ShardOutcome } from './work-messages.ts';

/**
 * The hash by which answers to the same shards are compared: SHA-256 of the arrays' bytes and of
 * the losses and metrics, in order. Arrays that are not finite count as equal: which bits a NaN has
 * is left to the machine, and nothing is ever committed from one.
 */
export function* hashOfAnswer(
  flats: readonly Float32Array[],
  outcomes: readonly ShardOutcome[],
): Chunked<string> {
  const hash = createHash('sha256');
  for (const flat of flats) {
    if (!Number.isFinite(yield* squaredNormInParts(flat))) hash.update('not finite');
    else
      yield* inParts(flat.length, (start, end) => {
        const { buffer, byteOffset, byteLength } = flat.subarray(start, end);
        hash.update(new Uint8Array(buffer, byteOffset, byteLength));
      });
  }
  return hash.update(JSON.stringify(outcomes)).digest('hex');
}
