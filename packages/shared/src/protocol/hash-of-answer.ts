import { createHash } from 'node:crypto';
import { squaredNormInParts } from '../numbers/kernels/sums.ts';
import { inParts, type Chunked } from '../numbers/chunked.ts';
import type { ShardOutcome } from './work-messages.ts';

/**
 * The hash by which audits compare answers: SHA-256 of the arrays' bytes, then of the losses and
 * metrics. All non-finite arrays hash alike, since the bits of a NaN depend on the machine, and
 * such a gradient is never applied.
 */
export function* hashOfAnswer(
  flats: readonly Float32Array[],
  outcomes: readonly ShardOutcome[],
): Chunked<string> {
  const hash = createHash('sha256');
  for (const flat of flats) {
    if (!Number.isFinite(yield* squaredNormInParts(flat))) hash.update('not finite');
    else yield* inParts(flat.length, (start, end) => hash.update(flat.subarray(start, end)));
  }
  return hash.update(JSON.stringify(outcomes)).digest('hex');
}
