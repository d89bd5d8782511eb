/** For tests and benchmarks. */
import { inlineCarrier } from '@lockstep/shared';
import type { MemorySharing } from './sharing.ts';

/** Stands for shared memory in a worker that has none: tensors travel in messages. */
export const noSharing: MemorySharing = {
  offer: undefined,
  open: () => {},
  table: () => undefined,
  listen: () => {},
  hasMailbox: () => false,
  post: () => false,
  carrier: () => inlineCarrier,
  memoryFor: () => undefined,
  close: () => {},
};
