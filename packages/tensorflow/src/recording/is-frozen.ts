import type { Tensor } from '@lockstep/shared';

/** The `dataId` of every tensor that `frozenTensor` has made. */
export const frozen = new WeakSet<object>();

/**
 * Whether a tensor is a frozen weight: it never changes, may be large, and may hold other bits than
 * float32 numbers.
 */
export function isFrozen({ dataId }: Tensor): boolean {
  return frozen.has(dataId);
}
